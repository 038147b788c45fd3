package join

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/executor/bucket"
	"github.com/dejaq/fasti/executor/exchange"
	"github.com/dejaq/fasti/executor/hash"
	"github.com/dejaq/fasti/executor/keyfilter"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/vector"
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

// bucketChoice decides whether a right side that fits in memory goes into buckets.
type bucketChoice struct {
	leftRows func() float64 // nil if it must not
	isForced bool
	minRows  float64 // 0 until leftRows has been asked
	lo, hi   int64   // the bounds of a sample of the keys, if they are single integers
}

// AllowBuckets lets a join without side effects use buckets for speed, and start workers for them. leftRows
// estimates the left side. isForced asks for buckets whatever the sizes are, for tests.
func (b *Build) AllowBuckets(isForced bool, leftRows func() float64) {
	// The other joins spend their time within a key, and may have too few keys for the workers.
	if n := b.node; n.Asof == physical.NotAsof && len(n.Inequalities) == 0 && n.Kind != physical.AntiNull {
		b.choice = bucketChoice{leftRows: leftRows, isForced: isForced, lo: math.MaxInt64, hi: math.MinInt64}
	}
}

// prefersBuckets is asked after each batch of the right side, which had these keys.
func (b *Build) prefersBuckets(q *op.Context, keys []*vector.Vector, sel []uint16) bool {
	c := &b.choice
	if c.leftRows == nil || b.keys == nil || b.parts != nil {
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
	case c.minRows == 0:
		c.minRows = c.leftRows() / maxLeftRatio
	}
	return float64(rows) >= c.minRows && b.spills()
}

// newStore returns empty buckets for the rows of one side.
func (b *Build) newStore(q *op.Context, side physical.Node) *bucket.Store {
	if b.level > 0 { // the buckets of the first level have the memory
		return bucket.NewStore(q, fieldTypes(side), 0)
	}
	return bucket.NewStore(q, fieldTypes(side), sideShare)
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
	b.parts = b.newStore(q, n.Right)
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
}

// enterRound adds a writer to the current round.
func (b *Build) enterRound(q *op.Context) *round {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := len(b.rounds); n == 0 || b.rounds[n-1].writers == 0 {
		b.rounds = append(b.rounds, &round{left: b.newStore(q, b.node.Left), done: make(chan struct{})})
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
	err := op.Drain(q, j.left, func() (op.Sink, error) {
		// A NULL key finds no partner, and for NOT IN it is not certain to have none.
		w := b.newWriter(r.left, j.kind == physical.Left || j.kind == physical.Full || j.kind == physical.Anti)
		return bucket.WithKeys(b.node.LeftKeys, fieldTypes(b.node.Left), w.add)
	})
	if b.leaveRound(r, err) {
		if r.err == nil {
			r.err = r.left.Finish(q)
		}
		if r.err == nil {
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
	joins := bucketJoins{b, r, b.inBuckets()}
	if j.parted = r.tasks.Worker(joins.join); j.owned && b.choice.leftRows != nil {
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
