package tso

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// ahead is how far the bound is put above the timestamps in use.
	ahead = 3 * time.Second
	// low is how much of that must be left; below it the bound is raised in the
	// background, so that nobody has to wait.
	low = time.Second
	// raiseTimeout bounds one raise in the background.
	raiseTimeout = 10 * time.Second
)

// MaxBatch is the most timestamps of one Now. Before cluster level 12 it was 1 << 20.
const MaxBatch = 1 << 29

// Oracle hands out timestamps. It may be used by any number of goroutines.
type Oracle struct {
	group *replica.Group
	now   func() time.Time
	line  timeline
	// metaRev is the newest metadata revision that was announced.
	metaRev atomic.Int64
	// revision returns the metadata revision from which a new term starts; nil for none.
	revision func(context.Context) (int64, error)
	// isAlive is the argument of WatchFencing, or nil.
	isAlive func(context.Context, int64, replica.TxnID) bool
	// lease is what the present term may hand out, nil before the first.
	lease atomic.Pointer[lease]

	turn    chan struct{} // holds a token while somebody makes or raises a lease
	raising atomic.Bool
	wg      sync.WaitGroup
	ctx     context.Context
	cancel  context.CancelFunc
}

// lease is the right of one term to hand out timestamps.
type lease struct {
	term uint64
	// next is the first timestamp not handed out.
	next atomic.Uint64
	// bound is the first one that may not be: it is in the group's state.
	bound atomic.Uint64

	// While hasBookings is set, next changes only under mu. The bookings ascend, and are at or above next.
	hasBookings atomic.Bool
	mu          sync.Mutex
	bookings    []*booking
	// lags ascend in both fields, and are guarded by mu.
	lags []lagMark
}

var _ replica.Oracle = (*Oracle)(nil)

// New returns an oracle over the system group; now is the wall clock, which
// timestamps follow as long as it does not run backwards. The caller closes it
// before the Host of the group.
func New(group *replica.Group, now func() time.Time) *Oracle {
	o := &Oracle{group: group, now: now, turn: make(chan struct{}, 1)}
	o.line.base = time.Now()
	o.ctx, o.cancel = context.WithCancel(context.Background())
	return o
}

// Close ends work in the background and waits for it. Now must not be called any
// more.
func (o *Oracle) Close() {
	o.cancel()
	o.wg.Wait()
}

// AdvanceMeta announces that a change of the metadata with this revision is done:
// every Now that begins later returns a revision at or above it.
func (o *Oracle) AdvanceMeta(rev int64) {
	for {
		old := o.metaRev.Load()
		if rev <= old || o.metaRev.CompareAndSwap(old, rev) {
			return
		}
	}
}

// Announce is AdvanceMeta in the form that an oracle on another node has too.
func (o *Oracle) Announce(_ context.Context, rev int64) error {
	o.AdvanceMeta(rev)
	return nil
}

// StartFrom makes each term announce the newest revision of the metadata before it hands out a
// timestamp, because announcements to earlier leaders are lost. Call it before the first Now.
func (o *Oracle) StartFrom(revision func(context.Context) (int64, error)) { o.revision = revision }

// Last returns a timestamp below all that will be handed out later, or 0 if it knows none.
func (o *Oracle) Last() schema.Timestamp {
	if l := o.lease.Load(); l != nil {
		return schema.Timestamp(max(l.next.Load(), 1) - 1)
	}
	return 0
}

// MetaRev returns the newest revision announced.
func (o *Oracle) MetaRev() int64 { return o.metaRev.Load() }

// Now reserves n timestamps (1 … MaxBatch), which are consecutive, above all that
// were handed out before the call, and never handed out again. It returns the first
// of them and the metadata revision. It returns replica.ErrNotLeader when this node
// does not lead the system group, and replica.ErrClosed after the Host's end.
func (o *Oracle) Now(ctx context.Context, n int) (first schema.Timestamp, metaRev int64, err error) {
	return o.NowWith(ctx, n, nil)
}

// NowWith is Now for a caller that has its own way to ask a follower of the system group. ask, unless
// it is nil, is called when the timestamps are reserved. It returns the zero Witness if it fails.
func (o *Oracle) NowWith(ctx context.Context, n int, ask func() replica.Witness) (schema.Timestamp, int64, error) {
	if n < 1 || n > MaxBatch {
		panic("tso: number of timestamps out of range")
	}
	l, first, err := o.reserve(ctx, uint64(n))
	if err != nil {
		return 0, 0, err
	}
	if ask != nil {
		ctx = replica.WithWitness(ctx, schema.SystemGroup, ask())
	}
	// Reserve first, then confirm: if nobody else led by now, nobody else had
	// begun to hand out timestamps when these were reserved.
	if err := o.group.Confirm(ctx, l.term); err != nil {
		return 0, 0, err
	}
	o.keepAhead(l, first+uint64(n))
	// The revision is read after the reservation: a change announced before a
	// timestamp below ours was reserved is in it (I11).
	return schema.Timestamp(first), o.metaRev.Load(), nil
}

// Reserve is Now without the confirmation. The timestamps are never handed out again, but a successor may have
// handed out higher ones already. The caller must confirm the returned term before it relies on their order.
func (o *Oracle) Reserve(ctx context.Context, n int) (first schema.Timestamp, metaRev int64, term uint64, err error) {
	l, reserved, err := o.reserve(ctx, uint64(n))
	if err != nil {
		return 0, 0, 0, err
	}
	o.keepAhead(l, reserved+uint64(n))
	return schema.Timestamp(reserved), o.metaRev.Load(), l.term, nil
}

// keepAhead raises the bound in the background if little is left above the timestamps in use.
func (o *Oracle) keepAhead(l *lease, used uint64) {
	if l.bound.Load()-used < uint64(low.Milliseconds())<<schema.LogicalBits {
		o.raiseAhead(l)
	}
}

// reserve takes n timestamps from the lease of the present term, and raises its bound if it has to.
func (o *Oracle) reserve(ctx context.Context, n uint64) (l *lease, first uint64, err error) {
	for {
		if l = o.lease.Load(); l == nil || l.term != o.group.Serving() {
			if l, err = o.begin(ctx); err != nil {
				return nil, 0, err
			}
		}
		if l.hasBookings.Load() && o.isAlive != nil {
			o.endFencedBookings(ctx, l)
		}
		if first, ok := l.reserve(n, o.wall()); ok {
			return l, first, nil
		}
		if err := o.raise(ctx, l, n); err != nil {
			return nil, 0, err
		}
	}
}

func stamp(t time.Time) uint64 { return uint64(max(0, t.UnixMilli())) << schema.LogicalBits }

// reserve takes n timestamps at or above wall; it fails when the bound is too near.
func (l *lease) reserve(n, wall uint64) (uint64, bool) {
	for {
		next := l.next.Load()
		if l.hasBookings.Load() { // read after next; see book
			return l.reserveAroundBookings(n, wall)
		}
		first := max(next, wall)
		if first+n > l.bound.Load() {
			return 0, false
		}
		if l.next.CompareAndSwap(next, first+n) {
			return first, true
		}
	}
}

// begin returns the lease of the present term, making it if need be: above all that
// earlier terms may have handed out.
func (o *Oracle) begin(ctx context.Context) (*lease, error) {
	term, err := o.group.Lead(ctx)
	if err != nil {
		return nil, err
	}
	if err := o.enter(ctx); err != nil {
		return nil, err
	}
	defer o.leave()
	if l := o.lease.Load(); l != nil && l.term >= term {
		return l, nil
	}
	if o.revision != nil {
		rev, err := o.revision(ctx)
		if err != nil {
			return nil, err
		}
		o.AdvanceMeta(rev)
	}
	// The state of the term: all entries of earlier ones are applied.
	l := &lease{term: term}
	bound := uint64(o.group.Bound())
	if err := o.resumeTimeline(ctx, bound); err != nil {
		return nil, err
	}
	l.next.Store(bound)
	l.bound.Store(bound)
	o.lease.Store(l)
	return l, nil
}

func (o *Oracle) enter(ctx context.Context) error {
	select {
	case o.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (o *Oracle) leave() { <-o.turn }

// raiseAhead raises the bound in the background, once at a time. If that fails, a
// later Now will try, and then the caller hears of it.
func (o *Oracle) raiseAhead(l *lease) {
	if !o.raising.CompareAndSwap(false, true) {
		return
	}
	o.wg.Go(func() {
		defer o.raising.Store(false)
		ctx, cancel := context.WithTimeout(o.ctx, raiseTimeout)
		defer cancel()
		_ = o.raise(ctx, l, uint64(ahead.Milliseconds()-low.Milliseconds())<<schema.LogicalBits)
	})
}

// raise puts the bound so high that n more timestamps fit.
func (o *Oracle) raise(ctx context.Context, l *lease, n uint64) error {
	if err := o.enter(ctx); err != nil {
		return err
	}
	defer o.leave()
	from := max(l.next.Load(), o.wall())
	if from+n <= l.bound.Load() {
		return nil // another caller has raised it
	}
	bound := from + n + uint64(ahead.Milliseconds())<<schema.LogicalBits
	if err := o.group.RaiseBound(ctx, l.term, schema.Timestamp(bound)); err != nil {
		return err
	}
	l.bound.Store(max(bound, l.bound.Load()))
	return nil
}
