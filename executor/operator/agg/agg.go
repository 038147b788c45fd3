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
	"github.com/dejaq/fasti/sql/sqlerr"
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

// call is one aggregate call and its states.
type call struct {
	state  state
	one    oneState    // state, if it is one
	kind   vector.Kind // of the result
	sorted *sorted     // the state of a call with an order, else nil
	first  int         // its arguments in the common program, without FILTER
	args   int         // columns that it takes: inputs
	must   int         // leading ones that must not be NULL
	scaled bool        // the state takes vector.Scaled too, and vector.Packed of floats
	zeros  bool        // it is a sum, to which the zeros that stand under NULL make no difference

	filter *compute.Program // nil without FILTER
	own    *compute.Program // arguments of a call with FILTER; nil for none
	sel    []uint16         // rows that pass it
	cache  arguments

	// These are for DISTINCT. pending replaces seen when that has become too large.
	seen    *seen
	pending *pendingRows
	dense   *denseSeen // takes some rows before either of them; may be nil
	inputs  []types.Type

	agg physical.Agg
	// step is the mode in which a call works by runs. It is Single for all other calls.
	step physical.AggMode
	// quantile is the state of a percentile that selects, if the call gives results.
	quantile *quantile
	// follows says that the call takes no rows, because it shares the values of an earlier percentile.
	follows bool
	// collects says that the partial state is that of a collected.
	collects bool
	unpacker *unpacker
}

// newCall returns the call of g, after some earlier calls. mode and gives are as in Aggregate.
func newCall(g physical.Agg, in []types.Type, mode, gives physical.AggMode, earlier []*call) (*call, error) {
	all := inputs(g)
	c := &call{agg: g, kind: vector.KindOf(g.T), args: len(all), collects: g.CollectsValues()}
	if g.NeedsAllRows() {
		if mode != physical.Single && g.ByRuns() {
			c.step = gives
		} else if !c.collects && mode != physical.Single {
			return nil, sqlerr.New(sqlerr.InternalError, "partial aggregate %s with DISTINCT or an order", g.Func)
		}
		c.inputs = expr.Types(all)
	}
	err := c.begin(gives, earlier)
	if err != nil || mode == physical.Final || c.follows {
		return c, err
	}
	if g.Filter == nil {
		return c, nil
	}
	if c.filter, err = compute.Compile([]expr.Expr{g.Filter}, in); err != nil || len(all) == 0 {
		return c, err
	}
	c.own, err = compute.Compile(all, in)
	return c, err
}

// begin gives a call all that one run changes: its state, and the values that DISTINCT has seen.
func (c *call) begin(gives physical.AggMode, earlier []*call) error {
	c.cache, c.unpacker = arguments{}, nil
	if c.agg.Distinct {
		c.seen, c.dense = newSeen(c.inputs[:len(c.agg.Args)]), newDenseSeen(c.agg)
	}
	leader := slices.IndexFunc(earlier, func(e *call) bool { return c.collects && sharesValues(e.agg, c.agg) })
	switch c.follows = leader >= 0; {
	case c.collects && gives == physical.Partial:
		c.state, c.must = new(collected), 1
	case c.follows:
		c.quantile = newQuantile(c.agg, earlier[leader].quantile.selection)
		c.state = c.quantile
	case c.agg.Selects():
		c.quantile = newQuantile(c.agg, nil)
		c.state, c.must = c.quantile, 1
	default:
		return c.renew()
	}
	return nil
}

// renew gives c states of no groups.
func (c *call) renew() (err error) {
	if s, ok := c.state.(*collected); ok {
		s.values.reset()
		return nil
	}
	g := c.agg
	ts := expr.Types(g.Args)
	strict := false
	newInner := func(q *op.Context) (state, bool, error) { return newStateOf(q, g, ts) }
	switch {
	case c.step == physical.Partial:
		c.state, strict, err = newRuns(g, ts)
	case c.step == physical.Final:
		c.sorted, err = newSortedRuns(g, ts)
		c.state = sortedRuns{c.sorted}
	case len(g.Order) > 0:
		c.sorted, strict, err = newSorted(g, ts, newInner)
		c.state = c.sorted
	default:
		c.state, strict, err = newInner(nil)
	}
	if err != nil {
		return err
	}
	if strict {
		c.must = len(g.Args)
	}
	switch c.state.(type) {
	case *numericSum, *floatSum:
		c.scaled, c.zeros = true, true
	case *intSum:
		c.zeros = true
	}
	c.one, _ = c.state.(oneState)
	return nil
}

// outputs returns the kinds of the columns that the call gives.
func (c *call) outputs(mode physical.AggMode) []vector.Kind {
	switch {
	case mode != physical.Partial:
		return []vector.Kind{c.kind}
	case c.follows:
		return nil
	case c.collects:
		return []vector.Kind{vector.Bytes}
	}
	return c.state.partials()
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

// addFiltered adds the rows of b that pass the call's FILTER; on others its
// arguments are not evaluated.
func (c *call) addFiltered(q *op.Context, gids []uint32, runs hash.Runs, b *vector.Batch) (err error) {
	if c.sel, err = c.filter.Filter(q, b, c.sel[:0]); err != nil || len(c.sel) == 0 {
		return err
	}
	narrow := vector.Batch{Len: b.Len, Sel: c.sel, Cols: b.Cols}
	if c.own == nil {
		c.cache.reset()
		return c.add(gids, runs, nil, narrow.Rows(), &c.cache)
	}
	c.own.Feed(&narrow)
	for {
		part, args, err := c.own.Next(q)
		if part == nil || err != nil {
			return err
		}
		c.cache.reset()
		if err := c.add(gids, runs, args, part.Rows(), &c.cache); err != nil {
			return err
		}
	}
}

func (c *call) add(gids []uint32, runs hash.Runs, args []*vector.Vector, rows vector.Rows, cache *arguments) error {
	sel, given := rows.Selection(), args
	var nulls []uint64 // of rows in sel that do not count
	if w, ok := c.state.(*weights); ok {
		args = w.withoutMethod(args)
	}
	if len(args) > 0 {
		must := c.must
		if c.addsRuns(gids, runs) && c.zeros && c.seen == nil && c.pending == nil && integers(args[0]) {
			must = 0
		}
		args, sel = cache.flat(args, rows, must, c.scaled)
		if must < c.must {
			nulls = args[0].Nulls
		}
	}
	if c.dense != nil && len(sel) > 0 {
		var fresh []uint16
		fresh, sel = c.dense.sieve(gids, args[0], sel)
		if err := c.update(gids, runs, args, fresh, nil); err != nil {
			return err
		}
	}
	if c.seen != nil && len(sel) > 0 {
		var err error
		if sel, err = c.seen.sieve(gids, given, args, vector.Rows{N: rows.N, Sel: sel}); err != nil {
			return err
		}
	}
	if c.pending != nil && len(sel) > 0 {
		return c.pending.add(gids, args, vector.Rows{N: rows.N, Sel: sel}, false)
	}
	return c.update(gids, runs, args, sel, nulls)
}

// addsRuns reports whether the state takes the rows of one group at a time.
func (c *call) addsRuns(gids []uint32, runs hash.Runs) bool {
	return c.one != nil && (gids == nil || runs.Ends != nil)
}

// update passes the rows in sel to the state. nulls marks those of them that do not count.
func (c *call) update(gids []uint32, runs hash.Runs, args []*vector.Vector, sel []uint16, nulls []uint64) error {
	switch {
	case len(sel) == 0:
		return nil
	case !c.addsRuns(gids, runs):
		return c.state.update(gids, args, sel)
	case gids == nil:
		return c.one.updateOne(0, args, sel, valued(nulls, sel))
	}
	for from, i, start := 0, 0, 0; from < len(sel); i++ {
		end := int(runs.Ends[i])
		to := min(from+end-start, len(sel)) // less the rows that do not count
		for start = end; to > from && int(sel[to-1]) >= end; {
			to--
		}
		if from < to {
			if err := c.one.updateOne(runs.IDs[i], args, sel[from:to], valued(nulls, sel[from:to])); err != nil {
				return err
			}
		}
		from = to
	}
	return nil
}

// integers reports whether the values of v are integers in memory, which are 0 under NULL.
func integers(v *vector.Vector) bool {
	return v.Form == vector.Scaled || v.Kind == vector.Int32 || v.Kind == vector.Int64
}

// valued returns how many of the rows in sel, one at least, are not NULL.
func valued(nulls []uint64, sel []uint16) int {
	if nulls == nil {
		return len(sel)
	}
	first, last := int(sel[0]), int(sel[len(sel)-1])
	if last-first == len(sel)-1 {
		return len(sel) - vector.CountBits(nulls, first, last+1)
	}
	n := 0
	for _, r := range sel {
		n += int(^nulls[r>>6] >> (r & 63) & 1)
	}
	return n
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

// arguments prepares argument columns for states: flat, and the rows without
// NULL. Calls over the same columns share the work.
type arguments struct {
	entries []*argument
	used    int
	list    []*vector.Vector
	sel     []uint16
}

type argument struct {
	src     *vector.Vector
	flat    *vector.Vector     // nil when not asked for
	ints    *vector.Vector     // numerics in Form Scaled; nil when they have none, or not asked for
	asked   bool               // for ints
	scratch [2]*vector.Scratch // for flat and ints; nil until a vector must be converted
	some    []uint16           // rows without NULL; valid when counted
	counted bool
}

// form returns the argument Flat, or Scaled where that is possible and wanted.
func (e *argument) form(rows vector.Rows, scaled bool) *vector.Vector {
	if scaled && (e.src.Form == vector.Scaled || e.src.Form == vector.Packed) {
		return e.src
	}
	if scaled && !e.asked && e.src.Kind == vector.Bytes {
		e.asked = true
		if e.ints = e.memory(1).Scale(e.src, rows); e.ints != nil && e.ints.Form != vector.Scaled {
			e.ints = nil
		}
	}
	if scaled && e.ints != nil {
		return e.ints
	}
	if e.src.Form == vector.Flat {
		return e.src
	}
	if e.flat == nil {
		e.flat = e.memory(0).Flatten(e.src, rows)
	}
	return e.flat
}

func (e *argument) memory(i int) *vector.Scratch {
	if e.scratch[i] == nil {
		e.scratch[i] = new(vector.Scratch)
	}
	return e.scratch[i]
}

func (a *arguments) reset() { a.used = 0 }

func (a *arguments) entry(v *vector.Vector) *argument {
	for _, e := range a.entries[:a.used] {
		if e.src == v {
			return e
		}
	}
	if a.used == len(a.entries) {
		a.entries = append(a.entries, new(argument))
	}
	e := a.entries[a.used]
	a.used++
	e.src, e.flat, e.ints, e.asked, e.counted = v, nil, nil, false, false
	return e
}

// flat returns args flat, numerics scaled if that is possible and wanted, and the rows that
// count: those in which none of the first must arguments is NULL. Both are valid until the
// next call.
func (a *arguments) flat(args []*vector.Vector, rows vector.Rows, must int, scaled bool) ([]*vector.Vector, []uint16) {
	a.list = a.list[:0]
	sel := rows.Selection()
	for i, v := range args {
		e := a.entry(v)
		f := e.form(rows, scaled)
		a.list = append(a.list, f)
		switch {
		case i >= must || f.Nulls == nil:
		case i == 0:
			if !e.counted {
				e.some, e.counted = notNull(e.some[:0], f.Nulls, sel), true
			}
			sel = e.some
		default:
			a.sel = notNull(a.sel[:0], f.Nulls, sel)
			sel = a.sel
		}
	}
	return a.list, sel
}

// notNull appends the rows in sel that are not NULL.
func notNull(dst []uint16, nulls []uint64, sel []uint16) []uint16 {
	if cap(dst) < len(sel) {
		dst = make([]uint16, 0, max(len(sel), min(2*len(sel), vector.MaxRows)))
	}
	dst = dst[:len(sel)]
	n := 0
	for _, r := range sel {
		dst[n] = r
		n += int(^nulls[r>>6] >> (r & 63) & 1)
	}
	return dst[:n]
}
