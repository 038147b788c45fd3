package agg

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Aggregate is the operator. It reads all of its input in the first Next.
type Aggregate struct {
	input op.Operator
	mode  physical.AggMode // Final if the input has states, and not rows
	gives physical.AggMode // Partial if the output has states, and not results
	keys  int              // number of key columns
	exprs *compute.Program // keys, then arguments of calls without FILTER; nil for none
	calls []*call
	table *hash.Table // nil without keys: there is one group
	in    []types.Type
	node  *physical.Aggregate
	level uint64 // how many aggregations have passed the rows on in files

	q       *op.Context
	account *op.Account
	gids    []uint32
	runs    hash.Runs // of rows of one group, if they came in long ones
	args    arguments
	groups  int
	built   bool
	more    bool    // a Partial gives its groups before the end of the input
	frozen  *frozen // nil while there is memory
	spilled int64   // bytes that DISTINCT calls have written to files

	expected int // the argument of ExpectGroups
	// splitter is nil unless this is a partial step by runs.
	splitter *runSplitter
	// isFull says that a Partial gives its groups early for lack of memory, and not to send collected values.
	isFull        bool
	bypass        *bypass     // nil if all rows go into the table
	passedAccount *op.Account // of the states of rows that have bypassed it

	// isReusable says that Close has prepared the operator for another run, and isSpent that it has not.
	isReusable, isSpent bool
	widest              int // the length of the longest batch of the input

	given  int // groups
	slices []vector.Scratch
	cols   []column
	out    vector.Batch
}

// New returns the operator of n over input, whose columns have the types in.
func New(input op.Operator, in []types.Type, n *physical.Aggregate) (*Aggregate, error) {
	return newAggregate(input, in, n, n.Mode, 0)
}

// NewFinal returns the operator that computes the results of n from the states that a Partial with
// the same keys and calls returns. The mode of n does not matter.
func NewFinal(input op.Operator, n *physical.Aggregate) (*Aggregate, error) {
	return newMerging(input, n, physical.Final)
}

// NewCombine is like NewFinal, but returns the merged states instead of results. A node uses it to
// send one state per group, however many workers it has.
func NewCombine(input op.Operator, n *physical.Aggregate) (*Aggregate, error) {
	return newMerging(input, n, physical.Partial)
}

func newMerging(input op.Operator, n *physical.Aggregate, gives physical.AggMode) (*Aggregate, error) {
	final := *n
	final.Mode = physical.Final
	return newAggregate(input, PartialTypes(n), &final, gives, 0)
}

func newAggregate(input op.Operator, in []types.Type, n *physical.Aggregate, gives physical.AggMode, level uint64) (*Aggregate, error) {
	a := &Aggregate{input: input, mode: n.Mode, gives: gives, keys: len(n.Keys), in: in, node: n, level: level}
	exprs := append([]expr.Expr(nil), n.Keys...)
	columns := 0
	for _, g := range n.Aggs {
		c, err := newCall(g, in, n.Mode, gives, a.calls)
		if err != nil {
			return nil, err
		}
		if c.filter == nil && !c.follows {
			c.first = len(exprs)
			exprs = append(exprs, inputs(g)...)
		}
		if c.step == physical.Partial {
			a.splitter = new(runSplitter)
		}
		a.calls = append(a.calls, c)
		columns += len(c.outputs(gives))
	}
	if n.Mode != physical.Final && len(exprs) > 0 {
		var err error
		if a.exprs, err = compute.Compile(exprs, in); err != nil {
			return nil, err
		}
	}
	if len(n.Keys) > 0 {
		a.table = hash.New(a.keyTypes())
		a.table.ByRuns = n.Mode != physical.Final && !slices.ContainsFunc(a.calls, func(c *call) bool { return c.one == nil || c.seen != nil })
	} else {
		a.groups = 1
		a.resize()
	}
	a.slices = make([]vector.Scratch, len(n.Keys))
	a.cols = make([]column, columns)
	a.out.Cols = make([]*vector.Vector, len(n.Keys)+columns)
	return a, nil
}

func (a *Aggregate) keyTypes() []types.Type {
	ts := expr.Types(a.node.Keys)
	if a.splitter != nil {
		ts = append(ts, types.Of(types.Int4))
	}
	return ts
}

// PartialTypes returns the types of the columns of a Partial: the keys', and for
// the columns of states a type of their kind.
func PartialTypes(n *physical.Aggregate) []types.Type {
	ts := expr.Types(n.Keys)
	var calls []*call
	for _, g := range n.Aggs {
		c, err := newCall(g, nil, physical.Final, physical.Partial, calls)
		if err != nil {
			return nil // New reports it
		}
		calls = append(calls, c)
		for _, k := range c.outputs(physical.Partial) {
			ts = append(ts, typeOf[k])
		}
	}
	return ts
}

// typeOf has a type of each kind.
var typeOf = [...]types.Type{
	vector.Bool: types.Of(types.Bool), vector.Int32: types.Of(types.Int4), vector.Int64: types.Of(types.Int8),
	vector.Float64: types.Of(types.Float8), vector.Word128: types.Of(types.UUID), vector.Bytes: types.Of(types.Bytea),
}

// Open opens the input.
func (a *Aggregate) Open(q *op.Context) error {
	a.isReusable = false
	a.prepare(q)
	// A table that is too large from the start would make the aggregation spill.
	const bytesPerGroup = 128
	if a.expected > 0 && int64(a.expected)*bytesPerGroup <= q.WorkMem {
		a.table.Reserve(a.expected)
	}
	return a.input.Open(q)
}

// prepare connects the table and the states with a statement.
func (a *Aggregate) prepare(q *op.Context) {
	a.q, a.account = q, q.Memory.Child("aggregation")
	if a.table != nil {
		a.table.Watch(q.Check)
	}
	for _, c := range a.calls {
		a.watch(c)
	}
	for i := range a.cols {
		a.cols[i].q, a.cols[i].mayScale = q, a.keys > 0
	}
}

// watch makes the states of c, which are new, ask grown, and whether the statement is over.
func (a *Aggregate) watch(c *call) {
	s := c.state
	if c.seen != nil {
		c.seen.watch(a.q.Check)
	}
	if c.dense != nil {
		c.dense.maxBytes = min(2*int64(a.q.TextBudget), cmp.Or(a.q.WorkMem, math.MaxInt64)/8)
	}
	if c.quantile != nil {
		c.quantile.q = a.q
	}
	if c.sorted != nil {
		c.sorted.q, c.sorted.grown = a.q, a.grown
		s = c.sorted.inner
	}
	if s, ok := s.(*fold); ok {
		s.q = a.q
	}
	if s, ok := s.(interface{ keeps() *texts }); ok {
		s.keeps().grown = a.grown
	}
}

// grown is asked while a batch of rows is added, whose texts may be one long one many times:
// keep, which decides on what a holds, comes after the batch.
func (a *Aggregate) grown() error {
	if err := a.q.Check(); err != nil {
		return err
	}
	n := a.bytes()
	if a.frozen != nil {
		n -= a.frozen.over
	}
	if n-a.account.Used() < 4*int64(a.q.TextBudget) {
		return nil
	}
	return a.account.Set(n)
}

// Next returns the next groups, in order of first sight.
func (a *Aggregate) Next() (*vector.Batch, error) {
	if a.given == a.groups && a.more {
		if err := a.restart(); err != nil {
			return nil, a.q.Explain(err)
		}
	}
	if !a.built {
		if passed, err := a.build(); passed != nil || err != nil {
			return passed, a.q.Explain(err)
		}
		a.built = true
	}
	if err := a.q.Check(); err != nil {
		return nil, err
	}
	from := a.given
	if from == a.groups {
		if a.frozen == nil {
			return nil, nil
		}
		return a.nextFrozen()
	}
	a.given = min(from+a.rows(), a.groups)
	b, err := a.results(from, a.given)
	return b, a.q.Explain(err)
}

// build reads the input until there are groups to return. It stops early with a batch that has bypassed the table.
func (a *Aggregate) build() (passed *vector.Batch, _ error) {
	for {
		if err := a.q.Check(); err != nil {
			return nil, err
		}
		b, cols, err := a.next()
		if err != nil {
			return nil, err
		}
		if b == nil {
			if err := a.addPending(); err != nil || a.frozen == nil {
				return nil, err
			}
			return nil, a.frozen.parts.Finish()
		}
		a.widest = max(a.widest, b.Len)
		switch bypasses, err := a.bypasses(cols, b.Rows()); {
		case err != nil:
			return nil, err
		case bypasses:
			return a.pass(b, cols)
		}
		if a.mode == physical.Final {
			err = a.merge(b)
		} else {
			err = a.addAll(b, cols)
		}
		if err != nil {
			return nil, err
		}
		endsRuns, err := a.endsRuns(b.Count())
		if err != nil {
			return nil, err
		}
		a.isFull, err = a.keep()
		if a.more = a.isFull || endsRuns || a.hasCollectedEnough(); err != nil || a.more {
			return nil, err
		}
	}
}

// next returns the next rows to aggregate, nil at the end, and the keys and arguments on
// them. Rows whose keys and arguments have much text come in parts.
func (a *Aggregate) next() (b *vector.Batch, cols []*vector.Vector, err error) {
	if a.exprs == nil {
		b, err = a.input.Next()
		return b, nil, err
	}
	for {
		if b, cols, err = a.exprs.Next(a.q); b != nil || err != nil {
			return b, cols, err
		}
		if b, err = a.input.Next(); b == nil || err != nil {
			return nil, nil, err
		}
		a.exprs.Feed(b)
	}
}

// group numbers the keys of the rows that count; nil without keys.
func (a *Aggregate) group(keys []*vector.Vector, rows vector.Rows) ([]uint32, error) {
	if a.table == nil {
		return nil, nil
	}
	if a.frozen != nil {
		a.runs = hash.Runs{}
		return a.gids, nil // sieve has set them
	}
	if a.splitter != nil {
		keys = a.splitter.withBatchNumber(keys, rows.N)
	}
	a.sizeGroups(rows.N)
	if err := a.table.Map(a.gids, keys, rows); err != nil {
		return nil, err
	}
	a.runs = a.table.Runs()
	if n := a.table.Len(); n > a.groups {
		a.groups = n
		a.resize()
	}
	return a.gids, nil
}

// sizeGroups makes room for the group numbers of so many rows.
func (a *Aggregate) sizeGroups(rows int) {
	if cap(a.gids) < rows {
		a.q.Pool.Put(a.gids)
		a.gids = a.q.Pool.Get(rows)
	}
	a.gids = a.gids[:rows]
}

func (a *Aggregate) resize() {
	for _, c := range a.calls {
		c.state.resize(a.groups)
	}
}

// addAll is add in parts when a constant of much text is work for each row.
func (a *Aggregate) addAll(b *vector.Batch, cols []*vector.Vector) error {
	size := 1
	for _, v := range cols {
		if v.Kind == vector.Bytes && v.Form == vector.Const {
			size += int(v.Spans[0].Len)
		}
	}
	n := max(1, a.q.TextBudget/size)
	if b.Count() <= n {
		return a.add(b, cols)
	}
	for sel := range slices.Chunk(b.Rows().Selection(), n) {
		if err := a.grown(); err != nil {
			return err
		}
		if err := a.add(&vector.Batch{Len: b.Len, Sel: sel, Cols: b.Cols, Seq: b.Seq}, cols); err != nil {
			return err
		}
	}
	return nil
}

// add adds the rows of b, on which cols are the keys and arguments.
func (a *Aggregate) add(b *vector.Batch, cols []*vector.Vector) (err error) {
	if a.frozen != nil {
		if b, err = a.sieve(b, cols[:a.keys]); err != nil || len(b.Sel) == 0 {
			return err
		}
	}
	gids, err := a.group(cols[:a.keys], b.Rows())
	if err != nil {
		return err
	}
	return a.update(gids, b, cols)
}

// update adds the rows of b to the states of their groups.
func (a *Aggregate) update(gids []uint32, b *vector.Batch, cols []*vector.Vector) (err error) {
	a.args.reset()
	for _, c := range a.calls {
		if c.follows {
			continue
		}
		if c.filter != nil {
			err = c.addFiltered(a.q, gids, a.runs, b)
		} else {
			err = c.add(gids, a.runs, cols[c.first:c.first+c.args], b.Rows(), &a.args)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// merge adds a batch of partial states.
func (a *Aggregate) merge(b *vector.Batch) (err error) {
	if a.frozen != nil {
		if b, err = a.sieve(b, b.Cols[:a.keys]); err != nil || len(b.Sel) == 0 {
			return err
		}
	}
	gids, err := a.group(b.Cols[:a.keys], b.Rows())
	if err != nil {
		return err
	}
	a.args.reset()
	at := a.keys
	for _, c := range a.calls {
		n := len(c.outputs(physical.Partial))
		_, isNumeric := c.state.(*numericSum)
		in, sel := a.args.flat(b.Cols[at:at+n], b.Rows(), 0, isNumeric && gids != nil && !c.collects)
		switch {
		case c.follows:
		case c.collects:
			err = c.mergeValues(gids, in[0], sel)
		default:
			err = c.state.merge(gids, in, sel)
		}
		if err != nil {
			return err
		}
		at += n
	}
	return nil
}

// results returns groups [from, to) as a batch.
func (a *Aggregate) results(from, to int) (*vector.Batch, error) {
	for i := range a.slices {
		a.out.Cols[i] = a.slices[i].Slice(a.table.Keys()[i], from, to)
	}
	return a.withCalls(from, to)
}

// withCalls completes the batch of groups [from, to), which has their keys already.
func (a *Aggregate) withCalls(from, to int) (_ *vector.Batch, err error) {
	n := to - from
	a.out.Len = n
	at := 0
	for _, c := range a.calls {
		kinds := c.outputs(a.gives)
		if len(kinds) == 0 {
			continue
		}
		cols := a.cols[at : at+len(kinds)]
		for i, k := range kinds {
			cols[i].reset(k, n)
			a.out.Cols[a.keys+at+i] = &cols[i].v
		}
		if a.gives == physical.Partial {
			c.state.partial(from, to, cols)
		} else {
			err = c.state.final(from, to, &cols[0])
		}
		for i := range cols {
			err = cmp.Or(cols[i].done(), err)
		}
		if err != nil {
			return nil, err
		}
		at += len(kinds)
	}
	if err := a.charge(); err != nil {
		return nil, err
	}
	return &a.out, nil
}

// charge accounts for the text of the results, beside what a holds.
func (a *Aggregate) charge() error {
	text := 0
	for i := range a.cols {
		text += cap(a.cols[i].v.Arena)
	}
	if text <= a.q.TextBudget {
		return nil
	}
	return a.account.Set(a.bytes() + int64(text))
}

// rows is how many groups a batch of results has: fewer when their states are large,
// for then the results may be.
func (a *Aggregate) rows() int {
	width := a.bytes()
	for _, c := range a.calls {
		if c.sorted != nil && c.sorted.outside.file != nil {
			width += c.sorted.outside.file.Size()
		}
		if c.quantile != nil {
			width += 16 * int64(len(c.quantile.list)) * int64(a.groups)
		}
	}
	width /= int64(a.groups)
	return max(1, min(a.q.BatchRows, int(int64(a.q.TextBudget)/(width+1))))
}

func (a *Aggregate) bytes() int64 {
	var n int64
	if a.table != nil {
		n = a.table.Bytes()
	}
	for _, c := range a.calls {
		n += c.state.bytes()
		if c.seen != nil {
			n += c.seen.bytes()
		}
		if c.dense != nil {
			n += size(c.dense.bits, 8)
		}
		if c.pending != nil {
			n += c.pending.parts.Memory()
		}
	}
	return n
}

// Figures returns the memory that the groups took, and the disk that rows of
// others did.
func (a *Aggregate) Figures() []op.Figure {
	disk := a.spilled
	if a.frozen != nil {
		disk += a.frozen.parts.Written()
	}
	return op.MemoryFigures(a.account, disk)
}

// Close closes the input and forgets the groups.
func (a *Aggregate) Close() error {
	a.passedAccount.Close()
	a.account.Close()
	if a.gids != nil {
		a.q.Pool.Put(a.gids)
		a.gids = nil
	}
	if a.rewind() {
		return a.input.Close()
	}
	err := a.closeFiles()
	a.table, a.calls, a.bypass = nil, nil, nil
	a.given, a.groups = 0, 0
	return errors.Join(err, a.frozen.close(), a.input.Close())
}
