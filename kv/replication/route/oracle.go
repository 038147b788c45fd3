package route

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/batch"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/meta/schema"
)

const methodStamp = "oracle.stamp"

// maxShared is the most timestamps that a caller takes through a shared call. That call is full once
// another such caller would not fit.
const maxShared = 1 << 19

// OracleOptions configures an Oracle. All fields are required.
type OracleOptions struct {
	// Clock is the wall clock that timestamps follow.
	Clock func() time.Time
	// Timeline is the argument of tso.Oracle.KeepTimeline. It may be zero.
	Timeline tso.Timeline
	// Revision returns the newest revision of the metadata store. A new leader starts from it,
	// because it does not know what was announced to earlier ones.
	Revision func(context.Context) (int64, error)
	// Seen returns the revision of the newest change of the catalog or of the coordinators that
	// this node has seen. Every call announces it, so that nothing this node does because of such
	// a change can be ordered before the change.
	Seen func() int64
	// IsAlive is the argument of tso.Oracle.WatchFencing.
	IsAlive func(ctx context.Context, rev int64, txn replica.TxnID) bool
}

// Oracle is the timestamp oracle, wherever the system group is led. It runs the real one when this
// node is the leader. It is safe for concurrent use.
//
// A node has one call in flight. Callers that arrive meanwhile share the next call, so the load on
// the leader depends on the number of nodes and not on the number of statements.
type Oracle struct {
	opts   OracleOptions
	group  *Group
	remove []func()

	local atomic.Pointer[localOracle]
	// wanted is the highest revision that a caller of Announce has asked for, and announced the
	// highest that the leader has confirmed.
	wanted, announced atomic.Int64

	batches, markedBatches batch.Queue[stampBatch]
	// follower selects the voter that askFollower asks.
	follower atomic.Uint32
	mu       sync.Mutex // guards changes of local
}

// localOracle is the real oracle over this node's replica of the system group.
type localOracle struct {
	*tso.Oracle
	replica *replica.Group
}

// stampBatch has the arguments and the results of one call.
type stampBatch struct {
	count int
	// wantsVouched is set if a caller of NowVouched has joined, and vouched is the result for those.
	wantsVouched bool
	vouched      *replica.Vouched
	// followers and placement are the arguments of NowMarked.
	followers []*replica.Group
	placement int64

	first schema.Timestamp
	rev   int64
	err   error
	// abandoned means that the caller who ran the call gave up, which is no answer for the others.
	abandoned bool
}

// NewOracle returns the oracle of a node. The caller closes it before the Host.
func (r *Router) NewOracle(o OracleOptions) *Oracle {
	oracle := &Oracle{opts: o, group: r.Group(schema.SystemGroup)}
	oracle.remove = []func(){
		r.Handle(Reading(methodStamp), oracle.serve),
		r.Handle(Reading(methodStampWitnessed), oracle.serveWitnessed),
		r.Handle(Reading(methodStampMarked), oracle.serveMarked),
		r.Handle(repeatable(methodBook), oracle.serveBook),
		r.Handle(Reading(methodUpdateBooking), oracle.serveUpdateBooking),
		r.Handle(Reading(methodBefore), oracle.serveBefore),
		r.opts.Mux.Handle(methodWitnesses, oracle.serveWitnesses),
	}
	return oracle
}

// Close stops serving timestamps.
func (o *Oracle) Close() {
	for _, remove := range o.remove {
		remove()
	}
	if l := o.local.Load(); l != nil {
		l.Close()
	}
}

// On returns the real oracle over this node's replica of the system group. A replica that was
// removed and added again gets a new one.
func (o *Oracle) On(g *replica.Group) *tso.Oracle {
	if l := o.local.Load(); l != nil && l.replica == g {
		return l.Oracle
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	old := o.local.Load()
	if old != nil && old.replica == g {
		return old.Oracle
	}
	if old != nil {
		old.Close()
	}
	l := &localOracle{tso.New(g, o.opts.Clock), g}
	l.StartFrom(o.opts.Revision)
	l.KeepTimeline(o.opts.Timeline)
	l.WatchFencing(o.opts.IsAlive)
	o.local.Store(l)
	return l.Oracle
}

func (o *Oracle) stamp(ctx context.Context, g *replica.Group, n int, seen int64) (schema.Timestamp, int64, error) {
	oracle := o.On(g)
	oracle.AdvanceMeta(seen)
	return oracle.Now(ctx, n)
}

func (o *Oracle) serve(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	_, err := o.answer(ctx, g, in, out)
	return err
}

// answer serves the end of a request for timestamps, and returns the last of them.
func (o *Oracle) answer(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (last schema.Timestamp, err error) {
	n, seen := int(in.UintMax(tso.MaxBatch)), int64(in.UintMax(math.MaxInt64))
	if n == 0 || g.ID() != schema.SystemGroup {
		in.Fail("invalid request for timestamps")
	}
	if err := in.Done(); err != nil {
		return 0, err
	}
	first, rev, err := o.stamp(ctx, g, n, seen)
	out.Uint(uint64(first))
	out.Int(rev)
	return first + schema.Timestamp(n-1), err
}

func (o *Oracle) seen() int64 { return max(o.opts.Seen(), o.wanted.Load()) }

// Now implements replica.Oracle.
func (o *Oracle) Now(ctx context.Context, n int) (schema.Timestamp, int64, error) {
	first, rev, _, err := o.now(ctx, n, false)
	return first, rev, err
}

// NowVouched is Now for a reader. It also returns the leaders on this node that the same round trip has
// confirmed, or nil.
func (o *Oracle) NowVouched(ctx context.Context, n int) (schema.Timestamp, int64, *replica.Vouched, error) {
	return o.now(ctx, n, true)
}

func (o *Oracle) now(ctx context.Context, n int, wantsVouched bool) (schema.Timestamp, int64, *replica.Vouched, error) {
	if g := o.group.Local(); g != nil && g.Sole() {
		// Nobody has to be asked, so sharing a call would only add waiting.
		if first, rev, err := o.stamp(ctx, g, n, o.seen()); !o.group.Moved(err) {
			return first, rev, nil, err
		}
	}
	if n > maxShared {
		b := stampBatch{count: n, wantsVouched: wantsVouched}
		o.run(ctx, &b)
		return b.first, b.rev, b.vouched, b.err
	}
	return o.share(ctx, &o.batches, n, func(b *stampBatch) { b.wantsVouched = b.wantsVouched || wantsVouched })
}

// share gets n timestamps from the next call of a queue. join adds the caller's other wishes to that call.
func (o *Oracle) share(ctx context.Context, queue *batch.Queue[stampBatch], n int, join func(*stampBatch)) (schema.Timestamp, int64, *replica.Vouched, error) {
	for {
		var offset int
		b, err := queue.Do(ctx, func(b *stampBatch) (isFull bool) {
			offset = b.count
			b.count += n
			join(b)
			return b.count > maxShared
		}, func(b *stampBatch) { o.run(ctx, b) })
		if err != nil {
			return 0, 0, nil, err
		}
		if !b.abandoned || ctx.Err() != nil {
			return b.first + schema.Timestamp(offset), b.rev, b.vouched, b.err
		}
	}
}

// run makes the call of b. No caller can join b by now. That matters, because the timestamps could be
// older than a commit that a later caller has seen.
func (o *Oracle) run(ctx context.Context, b *stampBatch) {
	defer func() { b.abandoned = b.err != nil && ctx.Err() != nil }()
	seen := o.seen()
	if b.wantsVouched {
		if led := o.ledGroups(); len(led)+len(b.followers) > 0 {
			o.runVouched(ctx, b, seen, led)
			return
		}
	}
	if g := o.group.Local(); g != nil {
		if b.first, b.rev, b.err = o.stamp(ctx, g, b.count, seen); !o.group.Moved(b.err) {
			return
		}
	}
	b.err = o.group.Call(ctx, Reading(methodStamp), func(w *wire.Writer) {
		w.Len(b.count)
		w.Uint(uint64(seen))
	}, func(r *wire.Reader) { b.first, b.rev = ReadTimestamp(r), r.Int() })
}

// Announce returns when every timestamp that is handed out later comes with a revision of at least rev.
func (o *Oracle) Announce(ctx context.Context, rev int64) error {
	if rev <= o.announced.Load() {
		return nil
	}
	raise(&o.wanted, rev)
	if g := o.group.Local(); g != nil && g.Sole() {
		// Taking a timestamp would make an idle node write. The next call brings wanted along,
		// and a call from another node finds it here.
		o.On(g).AdvanceMeta(rev)
		if g.Sole() {
			return nil
		}
	}
	_, confirmed, err := o.Now(ctx, 1)
	if err == nil {
		raise(&o.announced, confirmed)
	}
	return err
}

func raise(v *atomic.Int64, to int64) {
	for old := v.Load(); old < to && !v.CompareAndSwap(old, to); old = v.Load() {
	}
}
