package feed

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	slotPrefix = "/slot/"
	// MaxSlots bounds the slots of a cluster.
	MaxSlots = 64
	// releaseTimeout bounds one attempt to release a slot.
	releaseTimeout = 2 * time.Second
)

// The errors of slots. ErrNotHeld means that a Handle has been released, or that its coordinator was fenced.
var (
	ErrNoSlot       = errors.New("feed: no such slot")
	ErrSlotExists   = errors.New("feed: the slot exists")
	ErrTooManySlots = errors.New("feed: too many slots")
	ErrNotHeld      = errors.New("feed: the slot is no longer held by this session")
)

// ActiveError says that another session holds a slot.
type ActiveError struct{ PID uint32 }

func (e *ActiveError) Error() string {
	return fmt.Sprintf("feed: the slot is active for PID %d", e.PID)
}

// LostError says that a slot cannot deliver all changes any more.
type LostError struct{ Because string }

func (e *LostError) Error() string { return "feed: the slot is lost because " + e.Because }

// Holder is the session that uses a slot. The zero value stands for none.
type Holder struct {
	Node  schema.NodeID `json:"node"`
	Epoch uint64        `json:"epoch"` // of the node's coordinator
	PID   uint32        `json:"pid"`
	// Serial tells the uses of one session apart. The Service sets it.
	Serial uint64 `json:"serial"`
}

// Slot remembers how far a consumer has got.
type Slot struct {
	Name     string          `json:"-"`
	Database schema.ObjectID `json:"database"`
	// Position says that the consumer has confirmed all commits up to this timestamp.
	Position schema.Timestamp `json:"position"`
	// IsTemporary makes the slot end with its Holder.
	IsTemporary bool   `json:"temporary,omitempty"`
	Holder      Holder `json:"holder,omitzero"`
	// LostBecause completes the sentence "The slot is lost because", or is empty.
	LostBecause string `json:"lost,omitempty"`
}

// RestartPosition returns a position before every change that the slot will still deliver. Position may lie
// inside a transaction, which is then delivered whole.
func (s *Slot) RestartPosition() schema.Timestamp {
	return s.Position - min(s.Position, mvcc.MaxChanges+replica.FeedFrame)
}

// IsActive reports whether a session holds the slot.
func (s *Slot) IsActive() bool { return s.Holder != Holder{} }

// decode returns nil for a temporary slot whose coordinator has died, and for a slot of a dropped database.
func (s *Service) decode(ctx context.Context, kv etcd.KV) (*Slot, error) {
	slot := &Slot{Name: strings.TrimPrefix(kv.Key, slotPrefix)}
	coordinators, err := s.opts.Registry.WaitRev(ctx, kv.ModRev)
	if err = errors.Join(err, json.Unmarshal(kv.Value, slot)); err != nil {
		return nil, err
	}
	if exists, err := s.opts.HasDatabase(ctx, slot.Database, kv.ModRev); err != nil || !exists {
		return nil, err
	}
	if h := slot.Holder; slot.IsActive() && coordinators.Dead(live.Coordinator{Node: h.Node, Epoch: h.Epoch}) {
		if slot.Holder = (Holder{}); slot.IsTemporary {
			slot = nil
		}
	}
	return slot, nil
}

// List returns all slots in the order of their names.
func (s *Service) List(ctx context.Context) (slots []Slot, err error) {
	kvs, _, err := s.opts.Meta.List(ctx, slotPrefix)
	for _, kv := range kvs {
		switch slot, err := s.decode(ctx, kv); {
		case err != nil:
			return nil, err
		case slot != nil:
			slots = append(slots, *slot)
		default: // if this fails, the next List tries again
			_, _ = s.opts.Meta.Txn(ctx, etcd.Txn{If: []etcd.Cond{{Key: kv.Key, ModRev: kv.ModRev}}, Then: []etcd.Op{etcd.Delete(kv.Key)}})
		}
	}
	if err == nil {
		s.listed.Store(&slots)
	}
	return slots, err
}

// Known returns the slots as this node has last seen them, without waiting. The result is shared.
func (s *Service) Known() []Slot { return *cmp.Or(s.listed.Load(), new([]Slot)) }

// update changes a slot atomically, and returns the result. The zero Slot stands for none. change may run
// again after its own write has taken effect.
func (s *Service) update(ctx context.Context, name string, change func(*Slot) error) (slot Slot, err error) {
	key := slotPrefix + name
	err = s.opts.Meta.Retry(ctx, func(ctx context.Context) error {
		kv, exists, _, err := s.opts.Meta.Get(ctx, key)
		var before *Slot
		if exists && err == nil {
			before, err = s.decode(ctx, kv)
		}
		if before = cmp.Or(before, new(Slot)); err != nil {
			return err
		}
		slot = *before
		if err := change(&slot); err != nil || slot == *before {
			return err
		}
		value, err := json.Marshal(slot)
		if err != nil {
			return err
		}
		op := etcd.Put(key, value)
		if slot == (Slot{}) {
			op = etcd.Delete(key)
		}
		res, err := s.opts.Meta.Txn(ctx, etcd.Txn{If: []etcd.Cond{{Key: key, ModRev: kv.ModRev}}, Then: []etcd.Op{op}})
		if err == nil && !res.OK {
			return etcd.ErrConflict
		}
		return err
	})
	return slot, err
}

// Invalidate makes the matching slots lost, and so frees their records.
func (s *Service) Invalidate(ctx context.Context, because string, matches func(Slot) bool) error {
	slots, err := s.List(ctx)
	for _, listed := range slots {
		if listed.LostBecause != "" || !matches(listed) {
			continue
		}
		s.opts.Logger.Warn("invalidating a replication slot", slog.String("slot", listed.Name), slog.String("reason", because))
		_, failure := s.update(ctx, listed.Name, func(slot *Slot) error {
			if slot.Name != "" && matches(*slot) {
				slot.LostBecause = because
			}
			return nil
		})
		err = errors.Join(err, failure)
	}
	return err
}

// AnySlot lets Invalidate match all slots.
func AnySlot(Slot) bool { return true }

// Handle is a slot that a session holds, until Release. It is safe for concurrent use.
type Handle struct {
	s      *Service
	name   string
	holder Holder
	slot   atomic.Pointer[Slot]
}

// take returns a Handle after claim has entered its holder in the slot.
func (s *Service) take(ctx context.Context, name string, holder Holder, claim func(*Slot) error) (*Handle, error) {
	holder.Serial = s.serial.Add(1)
	h := &Handle{s: s, name: name, holder: holder}
	slot, err := s.update(ctx, name, func(slot *Slot) (err error) {
		if slot.Holder != holder {
			err = claim(slot)
		}
		slot.Holder = holder
		return err
	})
	if h.slot.Store(&slot); err != nil {
		h.Release(ctx) // the write may have taken effect
		return nil, err
	}
	return h, nil
}

// Create creates a slot with the given Name, Database, IsTemporary and Holder. It calls snapshot, which must
// take a new timestamp, and the slot delivers the commits after that.
func (s *Service) Create(ctx context.Context, wanted Slot, snapshot func(context.Context) (schema.Timestamp, error)) (*Handle, error) {
	now, err := s.Now(ctx)
	if err != nil {
		return nil, err
	}
	h, err := s.take(ctx, wanted.Name, wanted.Holder, func(slot *Slot) error {
		if slot.Name != "" {
			return ErrSlotExists
		}
		*slot = Slot{Name: wanted.Name, Database: wanted.Database, Position: now, IsTemporary: true} // until it is complete
		return nil
	})
	if err != nil {
		return nil, err
	}
	all, err := s.List(ctx)
	if len(all) > MaxSlots {
		err = ErrTooManySlots
	}
	if err == nil {
		now, err = snapshot(ctx)
	}
	if err == nil {
		err = h.change(ctx, func(slot *Slot) { slot.Position, slot.IsTemporary = now, wanted.IsTemporary })
	}
	if err != nil {
		h.Release(ctx)
		return nil, err
	}
	return h, nil
}

// Acquire takes a slot, even a lost one. It may return ErrNoSlot or an *ActiveError.
func (s *Service) Acquire(ctx context.Context, name string, holder Holder) (*Handle, error) {
	return s.take(ctx, name, holder, func(slot *Slot) error {
		switch {
		case slot.Name == "":
			return ErrNoSlot
		case slot.IsActive():
			return &ActiveError{slot.Holder.PID}
		}
		return nil
	})
}

// Slot returns the slot as of the Handle's last call.
func (h *Handle) Slot() Slot { return *h.slot.Load() }

// change updates the slot, unless it is lost or no longer held.
func (h *Handle) change(ctx context.Context, f func(*Slot)) error {
	slot, err := h.s.update(ctx, h.name, func(slot *Slot) error {
		switch {
		case slot.Holder != h.holder:
			return ErrNotHeld
		case slot.LostBecause != "":
			return &LostError{slot.LostBecause}
		}
		f(slot)
		return nil
	})
	if err == nil {
		h.slot.Store(&slot)
	}
	return err
}

// Confirm moves the slot forward, but not beyond Reader.Position or Service.Now, which the caller ensures. It
// may return ErrNotHeld or a *LostError. It asks etcd, so a stream calls it about once a second.
func (h *Handle) Confirm(ctx context.Context, position schema.Timestamp) error {
	return h.change(ctx, func(slot *Slot) { slot.Position = max(slot.Position, position) })
}

// Drop deletes the slot. The caller calls Release all the same.
func (h *Handle) Drop(ctx context.Context) error { return h.end(ctx, true) }

// Release lets others take the slot, or deletes it if it is temporary. It does so even if ctx has ended,
// and in the background if the metadata is unavailable.
func (h *Handle) Release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if h.s.unreleased.Delete(h); h.end(ctx, false) != nil {
		h.s.unreleased.Store(h, nil)
	}
}

func (h *Handle) end(ctx context.Context, drop bool) error {
	_, err := h.s.update(ctx, h.name, func(slot *Slot) error {
		if slot.Holder == h.holder {
			if slot.Holder = (Holder{}); drop || slot.IsTemporary {
				*slot = Slot{}
			}
		}
		return nil
	})
	return err
}
