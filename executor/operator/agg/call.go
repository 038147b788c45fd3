package agg

import (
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

// This file has one aggregate call: which state it gets, and which rows reach that state.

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
