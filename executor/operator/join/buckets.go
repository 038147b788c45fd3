package join

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/keyfilter"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/bucket"
	"github.com/dejaq/fasti/executor/operator/exchange"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file joins large inputs in buckets: both sides are divided by the hash of their keys, and each
// worker joins some buckets by itself; see package bucket.

const (
	// minBucketRows is the number of right rows from which one hash table is far larger than the processor's cache.
	minBucketRows = 128 << 10
	// maxLeftRatio is how many left rows are worth copying into buckets for each right row. With more, it is
	// also likely that the key filters of one table drop most of them.
	maxLeftRatio = 8
	// denseSpread bounds the average distance between integer keys that are better served by one array.
	denseSpread = 64
	// sideShare is the part of work_mem that the buckets of each side may fill.
	sideShare = 0.375
	// pairShare is that part for both sides together.
	pairShare = 2 * sideShare
)

// levelMax is how often rows are spread over files: a join whose right side still
// does not fit then has one key with very many rows, and fails.
const levelMax = 4

// spills reports whether the right side may go to files by the hash of its keys. These are computed again for the
// rows of a file, and volatile ones would then belong into another.
func (b *Build) spills() bool {
	volatile := func(e expr.Expr) bool { return expr.VolatilityOf(e) == function.Volatile }
	return b.keys != nil && b.wild == nil && b.level < levelMax &&
		!slices.ContainsFunc(b.node.LeftKeys, volatile) && !slices.ContainsFunc(b.node.RightKeys, volatile)
}

// inBuckets returns the join of the rows in buckets: b.node, but for a right side of
// which only the keys are needed, which are its columns then.
func (b *Build) inBuckets() *physical.Join {
	n := *b.node
	if n.Feed = nil; b.keep {
		return &n
	}
	right := &physical.Input{}
	n.RightKeys = nil
	for i, t := range b.types {
		right.Out = append(right.Out, physical.Field{Type: t})
		n.RightKeys = append(n.RightKeys, expr.Column{Index: i, T: t})
	}
	n.Right = right
	return &n
}

// Forecast is what the plan expects of a join.
type Forecast struct {
	LeftRows, LeftBytes, RightRows float64
	// MayEndEarly says that a LIMIT or a cursor may want only the first rows, which buckets would delay.
	MayEndEarly bool
}

// bucketChoice decides whether a right side that fits in memory goes into buckets.
type bucketChoice struct {
	forecast func() Forecast // nil if it must not
	expected *Forecast       // nil until forecast has been called
	isForced bool
	// isTaken says that the buckets are for speed, not for lack of memory.
	isTaken bool
	lo, hi  int64 // the bounds of a sample of the keys, if they are single integers
}

// AllowBuckets lets a join without side effects use buckets for speed, and start workers for them. It calls forecast
// only for a large right side. isForced asks for buckets whatever the sizes are, for tests.
func (b *Build) AllowBuckets(isForced bool, forecast func() Forecast) {
	// The other joins spend their time within a key, and may have too few keys for the workers.
	if n := b.node; n.Asof == physical.NotAsof && len(n.Inequalities) == 0 && n.Kind != physical.AntiNull {
		b.choice = bucketChoice{forecast: forecast, isForced: isForced, lo: math.MaxInt64, hi: math.MinInt64}
	}
}

// prefersBuckets is asked after each batch of the right side, which had these keys.
func (b *Build) prefersBuckets(q *op.Context, keys []*vector.Vector, sel []uint16) bool {
	c := &b.choice
	if c.forecast == nil || b.keys == nil || b.parts != nil {
		return false
	}
	isInteger := len(keys) == 1 && keyfilter.IsInteger(b.types[0])
	if isInteger && len(sel) > 0 && keys[0].Form == vector.Flat && !keys[0].IsNull(int(sel[0])) {
		key := keys[0].Int(int(sel[0]))
		c.lo, c.hi = min(c.lo, key), max(c.hi, key)
	}
	rows := max(b.rows.Len(), b.table.Len())
	switch {
	case rows <= 1 || b.node.Feed != nil && rows <= b.node.Feed.Most:
		return false
	case c.isForced:
		return b.spills()
	case rows < minBucketRows || q.Workers == 1 || isInteger && uint64(c.hi-c.lo)/denseSpread < uint64(rows):
		return false
	case c.expected == nil:
		c.expected = new(c.forecast())
	}
	if c.expected.MayEndEarly || float64(rows) < c.expected.LeftRows/maxLeftRatio || !b.spills() {
		return false
	}
	// Buckets pay if both sides stay in memory, or if the right side is going to need files anyway.
	memory, rightBytes := float64(q.OperatorMemory()), float64(b.bytes())*max(1, c.expected.RightRows/float64(rows))
	return rightBytes+c.expected.LeftBytes <= pairShare*memory || rightBytes > 2*memory
}

// newRightStore returns empty buckets for the right rows.
func (b *Build) newRightStore(q *op.Context, side physical.Node) *bucket.Store {
	share := sideShare
	switch {
	case b.level > 0: // the buckets of the first level have the memory
		share = 0
	case b.choice.isTaken:
		share = pairShare
	}
	return bucket.NewStore(q, fieldTypes(side), share)
}

// sideWriter writes the rows of one worker to the buckets of one side.
type sideWriter struct {
	*bucket.Writer
	hasher *hash.Hasher
	// keepsNulls says that the join returns rows of this side that have no partner.
	keepsNulls bool
	valued     []uint16
}

func (b *Build) newWriter(s *bucket.Store, keepsNulls bool) *sideWriter {
	return &sideWriter{Writer: s.Writer(), hasher: hash.NewHasher(b.types, uint64(b.level+1)), keepsNulls: keepsNulls}
}

func (w *sideWriter) add(q *op.Context, b *vector.Batch, keys []*vector.Vector) error {
	if !w.keepsNulls {
		if some := notNull(keys, b.Rows(), &w.valued); len(some) < b.Count() {
			b = &vector.Batch{Len: b.Len, Sel: some, Cols: b.Cols}
		}
	}
	if b.Count() == 0 {
		return nil
	}
	return w.Add(q, b, w.hasher.Bytes(keys, b.Rows()))
}

func (b *Build) keepsUnmatched() bool { return b.kind == physical.Right || b.kind == physical.Full }

// spill moves what has been read so far to buckets.
func (b *Build) spill(q *op.Context) error {
	n, cols := b.inBuckets(), b.rows.Columns()
	if !b.keep {
		cols = b.table.Keys()
	}
	b.parts = b.newRightStore(q, n.Right)
	sink, err := bucket.WithKeys(n.RightKeys, fieldTypes(n.Right), b.newWriter(b.parts, b.keepsUnmatched()).add)
	var w vector.Window
	for at := 0; at < cols[0].Len && err == nil; at += vector.MaxRows {
		err = sink(q, w.Slice(cols, at, min(at+vector.MaxRows, cols[0].Len)))
	}
	if err != nil {
		return err
	}
	b.table, b.numbers = b.newTable(), nil
	if b.times != nil {
		b.times.reset()
	}
	return cmp.Or(b.rows.Keep(nil), b.account.Set(0))
}

// spillRest adds the remaining rows of the right side to its buckets.
func (b *Build) spillRest(q *op.Context) error {
	var hasNull atomic.Bool
	err := op.Drain(q, b.input, func() (op.Sink, error) {
		w := b.newWriter(b.parts, b.keepsUnmatched())
		return bucket.WithKeys(b.node.RightKeys, fieldTypes(b.node.Right), func(q *op.Context, in *vector.Batch, keys []*vector.Vector) error {
			if b.kind == physical.AntiNull && len(notNull(keys, in.Rows(), &w.valued)) < in.Count() {
				hasNull.Store(true)
			}
			if !b.keep {
				in = &vector.Batch{Len: in.Len, Sel: in.Sel, Cols: keys}
			}
			return w.add(q, in, keys)
		})
	})
	if err != nil {
		return err
	}
	b.null = b.null || hasNull.Load()
	return b.parts.Finish(q)
}

// round has the left rows of the workers that have read the left side at the same time. It ends when the
// last of them is done. Nobody may wait for a worker that has not started, so a latecomer begins
// another round, which normally stays empty.
type round struct {
	left    *bucket.Store
	writers int // guarded by Build.mu, like err
	err     error
	done    chan struct{}
	tasks   bucket.Queue
	// room is how many bytes of left rows the round takes, if the right side does not need buckets. Otherwise it is
	// negative. isFull says that further left rows remain. All left rows then stream past Build.united instead.
	room   int64
	isFull atomic.Bool
}

// newRound returns an empty round. The caller holds b.mu.
func (b *Build) newRound(q *op.Context) *round {
	r := &round{room: -1, done: make(chan struct{})}
	memory := float64(q.OperatorMemory())
	share := max(0, pairShare-float64(b.parts.InMemory())/memory)
	switch {
	case b.level > 0:
		share = 0
	case b.choice.isTaken && !b.parts.HasFiles():
		r.room, share = min(int64(share*memory), q.Memory.Room()/4), math.Inf(1)
		r.isFull.Store(b.united != nil)
	default:
		share = min(share, sideShare)
	}
	r.left = bucket.NewStore(q, fieldTypes(b.node.Left), share)
	return r
}

// fill passes the rows of an open operator to a sink of r.left. isDrained is false if the round is full before they end.
func (r *round) fill(q *op.Context, left op.Operator, to op.Sinks) (isDrained bool, err error) {
	if r.room < 0 {
		return true, op.Drain(q, left, to)
	}
	sink, err := to()
	for err == nil && !r.isFull.Load() {
		var b *vector.Batch
		if b, err = left.Next(); b == nil || err != nil {
			return true, err
		}
		if err = sink(q, b); r.left.Written() > r.room {
			r.isFull.Store(true)
		}
	}
	return false, err
}

// enterRound adds a writer to the current round.
func (b *Build) enterRound(q *op.Context) *round {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := len(b.rounds); n == 0 || b.rounds[n-1].writers == 0 {
		b.rounds = append(b.rounds, b.newRound(q))
	}
	r := b.rounds[len(b.rounds)-1]
	r.writers++
	return r
}

// leaveRound notes that a writer has ended, perhaps with an error, and reports whether it was the last.
func (b *Build) leaveRound(r *round, err error) (isLast bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r.writers, r.err = r.writers-1, cmp.Or(r.err, err)
	return r.writers == 0
}

// divide writes the left side to buckets, waits for the other workers that do so, and opens j.parted.
func (j *Join) divide() error {
	b, q := j.build, j.q
	if j.ended = true; j.kind == physical.AntiNull && b.null {
		return nil
	}
	r := b.enterRound(q)
	isDrained, err := r.fill(q, j.left, func() (op.Sink, error) {
		// A NULL key finds no partner, and for NOT IN it is not certain to have none.
		w := b.newWriter(r.left, j.kind == physical.Left || j.kind == physical.Full || j.kind == physical.Anti)
		return bucket.WithKeys(b.node.LeftKeys, fieldTypes(b.node.Left), w.add)
	})
	if b.leaveRound(r, err) {
		if r.err == nil {
			r.err = r.left.Finish(q)
		}
		switch {
		case r.err != nil:
		case r.isFull.Load():
			r.tasks.Init(q, r.left, bucket.Options{})
			r.err = b.unite(q)
		default:
			r.tasks.Init(q, b.parts, bucket.Options{IsForced: b.choice.isForced, Streamed: r.left})
			j.leftFigures = r.left.Figures()
		}
		close(r.done)
	}
	if err != nil {
		return err
	}
	select {
	case <-r.done:
	case <-q.Go.Done():
		return q.Cause()
	}
	if r.err != nil {
		return r.err
	}
	if r.isFull.Load() {
		return j.stream(r, isDrained)
	}
	joins := bucketJoins{b, r, b.inBuckets()}
	if j.parted = r.tasks.Worker(joins.join); j.owned && b.choice.forecast != nil {
		j.parted = exchange.New(joins, j.parted) // no Gather above provides the workers
	}
	return j.parted.Open(q)
}

// bucketJoins joins the buckets of a round. It is an exchange.Chain.
type bucketJoins struct {
	build *Build
	round *round
	node  *physical.Join
}

func (p bucketJoins) Open(*op.Context) (workers int, err error) { return p.round.tasks.Workers(), nil }

func (p bucketJoins) Make() (op.Operator, error) { return p.round.tasks.Worker(p.join), nil }

func (p bucketJoins) Close() error { return nil }

// join returns the join of one task's rows.
func (p bucketJoins) join(t bucket.Task) (op.Operator, error) {
	if p.round.left.Count(t) == 0 && !p.build.keepsUnmatched() {
		return nil, nil
	}
	if p.build.level > 0 && CanSearch(p.node) { // a bucket has overflowed again, so one key may have too many rows
		s, err := NewSearch(p.round.left.Rows(t), func() (op.Operator, error) { return p.build.parts.Rows(t), nil }, &physical.AsofSearch{Join: *p.node})
		return op.Cut(s, nil), err
	}
	build, err := NewBuild(p.build.parts.Rows(t), p.node)
	if err != nil {
		return nil, err
	}
	build.level = p.build.level + 1
	j, err := New(p.round.left.Rows(t), build, true, p.node)
	if err != nil {
		return nil, err
	}
	return op.Cut(j, nil), nil // a Gather may copy its batches
}
