package replica

import (
	"context"
	"encoding/binary"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// Fence lets the leader repack a range of row IDs while the rest of the shard is being written. It
// notices every transaction that writes the range. Writers take precedence: the first one breaks
// the fence, and Repack does nothing from then on. A writer waits only while a Repack is being applied.
type Fence struct {
	// From and To bound the row IDs; To is exclusive.
	From, To uint64

	l       *leader
	shard   schema.ShardID
	openRev int64
	// Guarded by the machine's mu:
	broken   bool
	applying chan struct{} // not nil during a Repack, and closed when that ends
}

// Fence guards the row IDs [from, to) of a shard whose table has no primary key. It lowers To below
// the writes that are not applied yet, so a snapshot that is taken afterwards has all writes of the
// range. It returns nil if no range is left, or if the group has a fence already. The caller calls Lift.
func (l Local) Fence(id schema.ShardID, from, to uint64) *Fence {
	if l.leader == nil {
		return nil
	}
	l.g.m.mu.Lock()
	defer l.g.m.mu.Unlock()
	s := l.g.m.shards.use(id)
	if s == nil || l.fence != nil || !l.alive() {
		return nil
	}
	f := &Fence{From: from, To: to, l: l.leader, shard: id, openRev: s.openRev}
	for _, shards := range l.writing {
		if u := f.overlap(shards); u != nil {
			f.To = u.ids.first
		}
	}
	if f.To <= f.From {
		return nil
	}
	l.fence = f
	return f
}

// Lift removes the fence.
func (f *Fence) Lift() {
	f.l.g.m.mu.Lock()
	defer f.l.g.m.mu.Unlock()
	f.broken, f.l.fence = true, nil
}

// Repack replaces the versions and parts in the half-open key range [from, to), which lies inside
// the fence, with parts that have the commit timestamp asOf. No transaction may read below asOf any
// more. ok is false, and nothing is done, if the range was written or the shard was dropped.
//
// The range must begin at the start of the shard or directly after a part. Anywhere else it could cut
// through a part that only this replica has garbage-collected, and remove the tombstones of its rows.
func (f *Fence) Repack(ctx context.Context, asOf schema.Timestamp, from, to []byte, parts []Repacked) (ok bool, err error) {
	mu := &f.l.g.m.mu
	mu.Lock()
	if f.broken {
		mu.Unlock()
		return false, nil
	}
	f.applying = make(chan struct{})
	mu.Unlock()
	defer func() {
		mu.Lock()
		defer mu.Unlock()
		close(f.applying)
		f.applying = nil
	}()
	err = Local{leader: f.l}.rewrite(ctx, &rewrite{
		fenced: true, openRev: f.openRev,
		shards: []reshaped{{id: f.shard, last: asOf, from: from, to: to, parts: parts, done: &ok}},
	})
	return ok, err
}

// Bound returns the store key at which the rows from an ID on begin in the fence's shard.
func (f *Fence) Bound(id uint64) []byte {
	return keys.AppendEnd(binary.BigEndian.AppendUint64(keys.AppendRowPrefix(nil, f.l.g.id, f.shard), id))
}

// overlap returns a transaction's use of the fence's shard if it may write the range, or else nil.
func (f *Fence) overlap(shards []shardUse) *shardUse {
	i, ok := slices.BinarySearchFunc(shards, f.shard, func(u shardUse, id schema.ShardID) int { return u.id.Compare(id) })
	if !ok {
		return nil
	}
	if ids := shards[i].ids; ids.writes == 0 || ids.last < f.From || ids.first >= f.To {
		return nil
	}
	return &shards[i]
}

// passFence breaks the fence if a transaction writes its range. It first waits for a Repack that has
// begun, which would otherwise delete the new versions. mu is held, but released during the wait.
func (l *leader) passFence(ctx context.Context, shards []shardUse) error {
	for f := l.fence; f != nil && f.overlap(shards) != nil; f = l.fence {
		f.broken = true
		applying := f.applying
		if applying == nil {
			return nil
		}
		l.g.m.mu.Unlock()
		err := l.waitFor(ctx, applying)
		l.g.m.mu.Lock()
		if err != nil {
			return err
		}
	}
	return nil
}

// refuseLateParts returns ErrTooOld if a part could overlap rows that were packed (M4 of package mvcc);
// mu is held. Packed rows have IDs below the horizon, because row IDs are timestamps. An open
// transaction holds the horizon below the IDs that it takes, so this refuses only a request whose
// coordinator has given up on it or was declared dead.
func (l *leader) refuseLateParts(shards []shardUse) error {
	packed := uint64(max(l.g.Horizon(), l.repacked))
	for i := range shards {
		if id := shards[i].ids.firstPart; id != 0 && id < packed {
			return ErrTooOld
		}
	}
	return nil
}

// idSpan bounds the row IDs that some writes touch, including both ends.
type idSpan struct {
	first, last   uint64
	writes, parts int64 // parts are among the writes
	// firstPart is the lowest row ID in the parts among the writes; 0 if there are none.
	firstPart uint64
}

// add includes a write if its key can be a row ID.
func (s *idSpan) add(w *mvcc.Write) {
	if w.Index || len(w.Key) != mvcc.RowIDLen {
		return
	}
	id := binary.BigEndian.Uint64(w.Key)
	one := idSpan{first: id, last: id, writes: 1}
	if w.Kind == mvcc.Pack {
		one.parts, one.firstPart, one.last = 1, id, math.MaxUint64 // the key is only that of the part's first row
	}
	s.merge(one)
}

func (s *idSpan) merge(o idSpan) {
	switch {
	case s.writes == 0:
		*s = o
	case o.writes > 0:
		s.first, s.last, s.writes = min(s.first, o.first), max(s.last, o.last), s.writes+o.writes
		s.parts += o.parts
		if s.firstPart == 0 || o.firstPart != 0 && o.firstPart < s.firstPart {
			s.firstPart = o.firstPart
		}
	}
}

// PartWrites is how many versions a scan reads in the time that it takes to open a part.
const PartWrites = 16

// RowWrites returns a counter of the versions and parts that this replica, as the leader, has
// admitted for a shard whose table has no primary key. A part counts PartWrites times. The counter
// is not stored.
func (g *Group) RowWrites(id schema.ShardID) int64 {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	if s := g.m.shards.inUse[id]; s != nil {
		return s.rowWrites
	}
	return 0
}
