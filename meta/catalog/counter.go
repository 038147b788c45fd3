package catalog

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// countersPrefix is what the keys of all counters of a sequence begin with: each RESTART
// begins a new one, which a rollback leaves for the old one.
func countersPrefix(id schema.ObjectID) string {
	return counterPrefix + strconv.FormatUint(uint64(id), 10) + "/"
}

func counterKey(o *schema.Object) string {
	return countersPrefix(o.ID) + strconv.FormatUint(uint64(o.Sequence.Epoch), 10)
}

// Counter is where a sequence stands. Last is the last value handed out, and Used
// false before there is one: then Last is the value that comes next.
type Counter struct {
	Last int64
	Used bool
}

// Object returns the newest descriptor of an object, or nil.
func (c *Catalog) Object(id schema.ObjectID) *schema.Object { return c.View().ObjectByID(id) }

// Counter returns where a sequence stands: what has been taken from the store,
// which sessions may hold in their caches. ok is false when nothing was written.
func (c *Catalog) Counter(ctx context.Context, o *schema.Object) (n Counter, ok bool, err error) {
	err = c.store.Retry(ctx, func(ctx context.Context) error {
		n, ok, _, err = c.readCounter(ctx, o)
		return err
	})
	return n, ok, err
}

func (c *Catalog) readCounter(ctx context.Context, o *schema.Object) (n Counter, ok bool, modRev int64, err error) {
	kv, ok, rev, err := c.store.Get(ctx, counterKey(o))
	if err != nil {
		return Counter{}, false, 0, err
	}
	if !ok {
		// A committed RESTART deletes the old counter. Taking that for an unused sequence would hand
		// out its first values a second time.
		view, err := c.mirror.Settle(ctx, rev)
		if now := view.ObjectByID(o.ID); err == nil && now != nil && now.Version > o.Version && now.Sequence.Epoch != o.Sequence.Epoch {
			err = fmt.Errorf("sequence %q: %w", o.Name, ErrChanged)
		}
		return Counter{}, false, 0, err
	}
	n, err = parseCounter(string(kv.Value))
	if err != nil {
		return n, false, 0, fmt.Errorf("catalog: %s: %w: %q", kv.Key, schema.ErrCorrupt, kv.Value)
	}
	return n, true, kv.ModRev, nil
}

// MoveCounter changes where a sequence stands to what next says of it, in one
// step; next may run several times and returns its own errors. A value whose
// outcome is unknown is lost, never handed out twice. The sequence may be a draft.
// It returns ErrChanged if a RESTART has been committed since o.
func (c *Catalog) MoveCounter(ctx context.Context, o *schema.Object, next func(now Counter, ok bool) (Counter, error)) error {
	return c.store.Retry(ctx, func(ctx context.Context) error {
		now, ok, modRev, err := c.readCounter(ctx, o)
		if err != nil {
			return err
		}
		n, err := next(now, ok)
		if err != nil {
			return err
		}
		descriptor := objectKey(o.ID)
		if c.View().ObjectByID(o.ID) == nil {
			descriptor = DraftKey(schema.TableID(o.ID))
		}
		res, err := c.send(ctx, c.store.Txn, etcd.Txn{
			If:   []etcd.Cond{{Key: counterKey(o), ModRev: modRev}, {Key: descriptor, ModRev: etcd.Exists}},
			Then: []etcd.Op{etcd.Put(counterKey(o), []byte(n.String()))},
		})
		if err != nil || res.OK {
			return err
		}
		if _, err := c.mirror.Settle(ctx, res.Rev); err != nil {
			return err
		}
		if c.View().ObjectByID(o.ID) != nil {
			return etcd.ErrConflict
		}
		if _, draft, _, err := c.store.Get(ctx, DraftKey(schema.TableID(o.ID))); draft || err != nil {
			return cmp.Or(err, etcd.ErrConflict)
		}
		return fmt.Errorf("sequence %d: %w", o.ID, ErrNoObject)
	})
}

// SequenceEndError is returned by Counter.Advance when a sequence that does not cycle has
// given its last value.
type SequenceEndError struct {
	Sequence string
	Up       bool
	Limit    int64
}

func (e *SequenceEndError) Error() string {
	limit := "minimum"
	if e.Up {
		limit = "maximum"
	}
	return fmt.Sprintf("nextval: reached %s value of sequence \"%s\" (%d)", limit, e.Sequence, e.Limit)
}

// Advance returns the next run of at least one and at most want values of the sequence o
// behind n; ok false stands for a counter that was never written.
func (n Counter) Advance(o *schema.Object, ok bool, want int64) (first, count int64, err error) {
	s := o.Sequence
	if !ok {
		n = Counter{Last: s.Restart}
	}
	first = n.Last
	up := s.Increment > 0
	end := &SequenceEndError{o.Name, up, s.Max}
	if !up {
		end.Limit = s.Min
	}
	if n.Used || first > s.Max || first < s.Min { // Restart may lie behind the last value
		switch {
		case n.Used && (up && n.Last <= s.Max-s.Increment || !up && n.Last >= s.Min-s.Increment):
			first = n.Last + s.Increment
		case !s.Cycle:
			return 0, 0, end
		case up:
			first = s.Min
		default:
			first = s.Max
		}
	}
	// What fits behind first; the differences are counted unsigned, they may not
	// fit int64.
	room := (uint64(s.Max) - uint64(first)) / uint64(max(s.Increment, 1))
	if !up {
		room = (uint64(first) - uint64(s.Min)) / -uint64(s.Increment)
	}
	return first, int64(min(uint64(want-1), room)) + 1, nil
}

// String writes "last used", as it is stored.
func (n Counter) String() string { return fmt.Sprintf("%d %t", n.Last, n.Used) }

func parseCounter(s string) (n Counter, err error) {
	last, used, _ := strings.Cut(s, " ")
	if n.Last, err = strconv.ParseInt(last, 10, 64); err != nil {
		return n, err
	}
	n.Used, err = strconv.ParseBool(used)
	return n, err
}
