package sequence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// minBlock and maxBlock bound how many values are reserved ahead, and so lost in a crash.
	minBlock, maxBlock = 32, 8192
	// blocksInRange keeps blocks small for a sequence with few values, such as a smallserial.
	blocksInRange = 4096
	// A block that is used up within busyBlock is followed by one of twice the size. After one that
	// lasted longer than idleBlock, the size falls back to minBlock. Each block costs a write on every node, and a
	// broker may have a sequence for each of thousands of topics, so even a few values a second count as busy.
	busyBlock, idleBlock = 20 * time.Second, 2 * time.Minute
	// minPrune is the number of counters from which those of dropped sequences are forgotten.
	minPrune = 1024
)

// Store keeps counters durably. *catalog.Catalog implements it.
type Store interface {
	// Object returns the committed descriptor of a sequence, or nil.
	Object(schema.ObjectID) *schema.Object
	Counter(ctx context.Context, o *schema.Object) (n catalog.Counter, ok bool, err error)
	MoveCounter(ctx context.Context, o *schema.Object, next func(now catalog.Counter, ok bool) (catalog.Counter, error)) error
}

// run is count values of a sequence: first, first + step, and so on.
type run struct {
	first, step, count int64
	// version is that of the descriptor by which the manager has handed them out, or 0 if it has not said.
	version uint32
}

// take removes at most n values from the start of r and returns them.
func (r *run) take(n int64) run {
	taken := run{r.first, r.step, min(n, r.count), r.version}
	r.first += taken.count * r.step // it can overflow only when no value is left
	r.count -= taken.count
	return taken
}

func (r run) last() int64 { return r.first + (r.count-1)*r.step }

// counterID names a counter. ALTER SEQUENCE RESTART begins a new epoch, so that a rollback
// finds the old one unchanged.
type counterID struct {
	sequence schema.ObjectID
	epoch    uint32
}

// counter is the state of one sequence at the manager.
type counter struct {
	// lock holds a token during each use, and guards the other fields. It is a channel so that a
	// statement can be canceled while another one waits for the metadata store.
	lock chan struct{}
	// object is the descriptor with which the block was reserved. It is nil while the position is
	// known only to the metadata store.
	object *schema.Object
	// position is exact. stored is what the metadata store has: the end of the block.
	position, stored catalog.Counter
	unused           run
	blockSize        int64
	reservedAt       time.Time
	// altered is the version of an uncommitted ALTER SEQUENCE under which the counter has moved, or 0. unaltered is
	// the position before that.
	altered   uint32
	unaltered catalog.Counter
}

// allocator hands out values during one term of the manager. It is safe for concurrent use.
type allocator struct {
	store  Store
	now    func() time.Time
	closed atomic.Bool

	mu       sync.Mutex
	counters map[counterID]*counter
	pruneAt  int
}

func newAllocator(store Store, now func() time.Time) *allocator {
	return &allocator{store: store, now: now, counters: map[counterID]*counter{}, pruneAt: minPrune}
}

var errClosed = fmt.Errorf("%w: this node no longer hands out the values of sequences", replica.ErrNotLeader)

// use calls f with the locked counter of a sequence. The caller's node may not have seen the last
// ALTER SEQUENCE, so f gets the committed descriptor if that is newer than o.
func (a *allocator) use(ctx context.Context, o *schema.Object, f func(*counter, *schema.Object) error) error {
	for outdated := error(nil); ; {
		if committed := a.store.Object(o.ID); committed != nil && committed.Sequence != nil && committed.Version > o.Version {
			o = committed
		} else if outdated != nil {
			return outdated
		}
		c := a.counter(counterID{o.ID, o.Sequence.Epoch})
		select {
		case c.lock <- struct{}{}:
		default: // the case above is the usual one, and cheaper on its own
			select {
			case c.lock <- struct{}{}:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		err := errClosed
		if !a.closed.Load() {
			if err = a.followAlter(ctx, c, o); err == nil {
				err = f(c, o)
			}
		}
		<-c.lock
		if !errors.Is(err, catalog.ErrChanged) {
			return err
		}
		outdated = err
	}
}

// followAlter keeps an ALTER SEQUENCE that is rolled back from making the sequence repeat values. Its transaction may
// have moved the counter backwards, for example with a negative INCREMENT. Other sessions wait for that transaction, so
// a request with an earlier version shows that it has been rolled back.
func (a *allocator) followAlter(ctx context.Context, c *counter, o *schema.Object) error {
	committed := a.store.Object(o.ID)
	if committed == nil || committed.Sequence == nil {
		return nil
	}
	if c.altered <= committed.Version {
		c.altered = 0
	}
	was, s := committed.Sequence, o.Sequence
	begins := c.altered == 0 && o.Version > committed.Version && (!sameValues(was, s) || was.Cycle != s.Cycle)
	if !begins && o.Version >= c.altered {
		return nil
	}
	at, err := a.positionOf(ctx, c, o)
	if err != nil {
		return err
	}
	if begins {
		c.altered, c.unaltered = o.Version, at
		return nil
	}
	// The counter only ever goes forward here, so a request of a node that is merely behind cannot cause duplicates.
	if ahead := cmp.Compare(at.Last, c.unaltered.Last) * cmp.Compare(s.Increment, 0); ahead < 0 || ahead == 0 && !at.Used {
		c.forget()
		if err := a.store.MoveCounter(ctx, o, func(catalog.Counter, bool) (catalog.Counter, error) { return c.unaltered, nil }); err != nil {
			return err
		}
	}
	c.altered = 0
	return nil
}

func (a *allocator) counter(id counterID) *counter {
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.counters[id]
	if c == nil {
		if len(a.counters) >= a.pruneAt {
			a.prune()
		}
		c = &counter{lock: make(chan struct{}, 1)}
		a.counters[id] = c
	}
	return c
}

// prune forgets the counters that no committed sequence uses. A sequence of an open transaction may
// lose its block that way, which only leaves a gap. The caller holds mu.
func (a *allocator) prune() {
	for id := range a.counters {
		if o := a.store.Object(id.sequence); o == nil || o.Sequence == nil || o.Sequence.Epoch != id.epoch {
			delete(a.counters, id)
		}
	}
	a.pruneAt = max(minPrune, 2*len(a.counters))
}

// next returns at least one and at most n values.
func (a *allocator) next(ctx context.Context, o *schema.Object, n int64) (values run, err error) {
	err = a.use(ctx, o, func(c *counter, o *schema.Object) error {
		if c.unused.count == 0 || !sameValues(c.object.Sequence, o.Sequence) {
			if err := a.reserve(ctx, c, o, n); err != nil {
				return err
			}
		}
		values = c.unused.take(n)
		values.version = o.Version
		c.position = catalog.Counter{Last: values.last(), Used: true}
		return nil
	})
	return values, err
}

// sameValues reports whether two versions of a sequence continue with the same values.
func sameValues(a, b *schema.Sequence) bool {
	return a.Increment == b.Increment && a.Min == b.Min && a.Max == b.Max
}

// reserve replaces the counter's block by one of at least n values, if the sequence has that many.
func (a *allocator) reserve(ctx context.Context, c *counter, o *schema.Object, n int64) error {
	now, s := a.now(), o.Sequence
	switch lasted := now.Sub(c.reservedAt); {
	case lasted < busyBlock:
		c.blockSize *= 2
	case lasted > idleBlock:
		c.blockSize = minBlock
	}
	step := uint64(max(s.Increment, -s.Increment))
	c.blockSize = max(minBlock, min(c.blockSize, maxBlock, int64((uint64(s.Max)-uint64(s.Min))/step/blocksInRange)))
	c.reservedAt = now

	block := run{step: s.Increment}
	err := a.store.MoveCounter(ctx, o, func(from catalog.Counter, ok bool) (_ catalog.Counter, err error) {
		if ok && c.object != nil && from == c.stored {
			from = c.position // ALTER SEQUENCE has ended the block early, and must leave no gap
		}
		block.first, block.count, err = from.Advance(o, ok, max(c.blockSize, s.Cache, n))
		return catalog.Counter{Last: block.last(), Used: true}, err
	})
	if err != nil {
		if _, ended := errors.AsType[*catalog.SequenceEndError](err); !ended {
			c.forget()
		}
		return err
	}
	c.object, c.unused, c.stored = o, block, catalog.Counter{Last: block.last(), Used: true}
	return nil
}

// forget gives up the block, after which the metadata store has the position.
func (c *counter) forget() { c.object, c.unused = nil, run{} }

// set moves a sequence to a position.
func (a *allocator) set(ctx context.Context, o *schema.Object, to catalog.Counter) error {
	return a.use(ctx, o, func(c *counter, o *schema.Object) error {
		c.forget()
		return a.store.MoveCounter(ctx, o, func(catalog.Counter, bool) (catalog.Counter, error) { return to, nil })
	})
}

// position returns where a sequence stands. The block of a manager that crashed counts as used.
func (a *allocator) position(ctx context.Context, o *schema.Object) (at catalog.Counter, err error) {
	err = a.use(ctx, o, func(c *counter, o *schema.Object) error {
		at, err = a.positionOf(ctx, c, o)
		return err
	})
	return at, err
}

func (a *allocator) positionOf(ctx context.Context, c *counter, o *schema.Object) (catalog.Counter, error) {
	if c.object != nil {
		return c.position, nil
	}
	stored, ok, err := a.store.Counter(ctx, o)
	if !ok {
		stored = catalog.Counter{Last: o.Sequence.Restart}
	}
	return stored, err
}

// close refuses further requests, and returns unused values to the metadata store until ctx ends.
// Values that it cannot return are only a gap.
func (a *allocator) close(ctx context.Context) {
	a.closed.Store(true)
	a.mu.Lock()
	counters := a.counters
	a.counters = map[counterID]*counter{}
	a.mu.Unlock()
	for _, c := range counters {
		select {
		case c.lock <- struct{}{}:
		case <-ctx.Done():
			return
		}
		if c.unused.count > 0 {
			_ = a.store.MoveCounter(ctx, c.object, func(now catalog.Counter, ok bool) (catalog.Counter, error) {
				if !ok || now != c.stored {
					return now, errClosed
				}
				return c.position, nil
			})
		}
		<-c.lock
	}
}
