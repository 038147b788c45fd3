package lower

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// limitSerial is up to how many rows are worth reading in the order of keys, by one
// worker and from row versions. A guess.
const limitSerial = 10000

// given is how the rows of a rel stand in the order that a Sort above it wants: in
// slices, in the order of the first key, or ordered by the first so many keys.
type given struct {
	slices bool
	keys   int
}

// access chooses how s finds its rows, and in which order it gives them: that of an
// index or the primary key where it spares more than it costs. Costs are numbers of rows
// that a scan of the whole table reads in the same time.
func access(n *logical.Scan, s *physical.Scan) given {
	part := chooseIndex(n, s)
	if len(n.Order) == 0 || part == 0 || len(s.Key) > 0 && len(s.Key) == len(n.Table.Key) {
		return given{}
	}
	if !slices.ContainsFunc(n.Order, func(k physical.SortKey) bool { return !expr.IsConstant(k.Expr) }) {
		return given{keys: len(n.Order)} // any order will do
	}
	cost := n.Rows * math.Pow(equalShare, float64(len(s.Key)))
	if s.Index != 0 {
		cost = n.Rows * part / indexShare
	}
	var g given
	read := n.Wanted / kept(n.Filter, nil) // rows until there are enough
	first := n.Order[0]
	switch c, column := first.Expr.(expr.Column); {
	case s.Index != 0:
	case n.Table.Sliced():
		if column && c.Index == columnID(n, n.Table.Time) {
			s.Order = physical.ScanOrder{By: physical.SliceOrder, Desc: first.Desc, NullsFirst: first.NullsFirst}
			g.slices, cost = true, min(cost, read)
		}
	case len(n.Table.Key) == 0:
	case n.Wanted <= limitSerial, n.Groups > 0 && len(n.Filter) == 0:
		o := byKey(n, len(s.Key)).serve(n.Order, n.Groups)
		if n.Groups > 0 {
			if o.groups == 0 || o.keys < len(n.Order) {
				break
			}
			read = distinct(n.Rows)
		}
		if o.keys > 0 {
			s.Order = physical.ScanOrder{By: physical.KeyOrder, Desc: o.desc, Groups: o.groups, Wanted: few(read)}
			g.keys, cost = o.keys, min(cost, read)
		}
	}
	for i := range n.Table.Indexes {
		if x := &n.Table.Indexes[i]; x.State == schema.IndexReady && (s.Index == x.ID || !n.Table.RepeatsOrder(x)) {
			if p, ok := orderBy(n, s, x); ok && p.cost <= cost {
				s.Index, s.IndexConds, s.Key, s.KeyBounds = x.ID, p.conds, nil, nil
				s.Order, g, cost = p.order, given{keys: p.keys}, p.cost
			}
		}
	}
	return g
}

// path is a way to the rows of a scan in an order that serves the first so many of the
// wanted keys.
type path struct {
	conds []physical.KeyCond
	order physical.ScanOrder
	keys  int
	cost  float64
}

// orderBy returns the path through an index; ok is false when its order is of no use.
func orderBy(n *logical.Scan, s *physical.Scan, x *schema.Index) (p path, ok bool) {
	keys, ok := indexKeys(n, x)
	if !ok {
		return p, false
	}
	conds, part := indexConds(n, x, keys)
	o := byIndex(n, x, keys, conds).serve(n.Order, n.Groups)
	entries := n.Rows * part
	read := min(entries, n.Wanted/kept(n.Filter, conds))
	if o.groups > 0 {
		if o.keys == len(n.Order) && o.skip == 0 && o.groups <= len(x.Keys) && decides(conds, n.Filter) {
			read = distinct(entries)
		} else {
			o.groups = 0
		}
	}
	if o.keys == 0 || read > limitSerial {
		return p, false
	}
	p = path{conds: conds, keys: o.keys, cost: read / indexShare}
	p.order = physical.ScanOrder{By: physical.IndexOrder, Desc: o.desc, Skip: o.skip, Groups: o.groups, Wanted: few(read)}
	if only := (&physical.Scan{Table: s.Table, Columns: s.Columns, Index: x.ID}); only.IndexOnly() {
		p.cost = read * entryCost
	}
	if n.Table.Sliced() && !o.timed {
		if o.skip > 0 || o.groups > 0 {
			return p, false // keys times shards are too many to look for
		}
		p.cost += n.Rows * shardShare
	}
	return p, true
}

// entryCost is what reading an entry costs when its row is not needed.
const entryCost = 3

// distinct guesses how many different keys so many rows have: looking for each costs
// little when they are few, and some times as much as reading all when they are not.
func distinct(rows float64) float64 { return 2 * math.Sqrt(rows) }

// few returns a guess of a number of rows to a reader that may stop early.
func few(rows float64) int { return int(min(math.Ceil(rows), vector.MaxRows)) }

// decides reports whether an index's conditions let exactly the rows through that the
// conjuncts do, whatever the values are.
func decides(conds []physical.KeyCond, filter []expr.Expr) bool {
	exact := make(map[int]bool, len(conds))
	for _, c := range conds {
		if c.Op != physical.KeyIn && c.Op != physical.KeyAny && certain(c.Values) {
			exact[c.Cond] = true
		}
	}
	for i := range filter {
		if !exact[i] {
			return false
		}
	}
	return true
}

// firstOf tells the scan below d, which gives rows in slices, whose first rows are wanted
// of those that it gives.
func firstOf(d *physical.DistinctOn) {
	sort, ok := d.Input.(*physical.Sort)
	if !ok || !sort.Slices || sort.Limit >= 0 || sort.Count != nil {
		return
	}
	columns := make([]int, len(d.Keys))
	for i, k := range d.Keys {
		c, ok := k.(expr.Column)
		if !ok {
			return
		}
		columns[i] = c.Index
	}
	in := sort.Input
	for {
		switch n := in.(type) {
		case *physical.Project:
			for i, at := range columns {
				c, ok := n.Exprs[at].(expr.Column)
				if !ok {
					return
				}
				columns[i] = c.Index
			}
			in = n.Input
			continue
		case *physical.Scan:
			slices.Sort(columns)
			columns = slices.Compact(columns)
			if !slices.ContainsFunc(columns, func(c int) bool { return n.Columns[c] == n.Table.Time }) {
				n.FirstOf = columns
				by := n.Table.SortedBy()
				n.OnePerRun = len(columns) == 1 && len(sort.Keys) == 1 && len(by) > 1 && by[0] == n.Columns[columns[0]] && by[1] == n.Table.Time
			}
		}
		return
	}
}

// shardShare is what looking into each shard costs, by the rows of the table: a guess.
const shardShare = 0.02

// kept guesses which part of the rows the conjuncts keep that an index does not decide.
func kept(filter []expr.Expr, conds []physical.KeyCond) float64 {
	decided := make(map[int]bool, len(conds))
	for _, c := range conds {
		decided[c.Cond] = true
	}
	part := 1.0
	for i, f := range cheapFirst(filter) {
		if c, ok := f.(expr.Call); decided[i] || ok && c.Func == function.Unexpired { // nearly all rows are unexpired
			continue
		}
		part *= openShare
		if c, ok := f.(expr.Call); ok {
			if op, _, _, ok := comparison(c); ok && op == physical.Equal {
				part *= equalShare / openShare
			}
		}
	}
	return part
}

// keyOrder is the order of an index or of the primary key.
type keyOrder struct {
	places []orderKey
	// whole: no two rows agree in all places.
	whole bool
	// merged, unless nil, is the order where ranges are merged. That compares what entries have behind the keys of
	// the ranges: all of the row key, or in a unique index none of it.
	merged *keyOrder
	time   int // id of the time column, 0 for none
}

// orderKey is what rows are ordered by, behind those before it.
type orderKey struct {
	e                         expr.Expr
	desc, nullsFirst, notNull bool
	// one: all rows have the same value; some: they have one of several values, which a
	// scan can merge.
	one, some bool
}

// byKey is the order of the primary key, of which the conditions fix the first so many
// columns.
func byKey(n *logical.Scan, fixed int) *keyOrder {
	o := &keyOrder{whole: len(n.Table.Key) > 0}
	o.addKey(n)
	for i := range o.places[:min(fixed, len(o.places))] {
		o.places[i].one = true
	}
	return o
}

// byIndex is the order of an index with these leading keys, of rows that conditions on
// them let through.
func byIndex(n *logical.Scan, x *schema.Index, keys []indexKey, conds []physical.KeyCond) *keyOrder {
	o := &keyOrder{}
	if n.Table.Sliced() {
		o.time = columnID(n, n.Table.Time)
	}
	distinct := x.Unique
	for i, k := range keys {
		p := orderKey{e: k.e, desc: x.Keys[i].Desc, nullsFirst: x.Keys[i].NullsFirst}
		if c := x.Keys[i].Column; c >= 0 {
			p.notNull = n.Table.Columns[c].NotNull
		}
		for _, c := range conds {
			if c.Key != i {
				continue
			}
			p.one = c.Op == physical.KeyEqual || c.Op == physical.KeyNull
			p.some = (c.Op == physical.KeyIn || c.Op == physical.KeyAny) && certain(c.Values)
			p.notNull = p.notNull || c.Op != physical.KeyNull
		}
		distinct = distinct && p.notNull
		o.places = append(o.places, p)
	}
	inKey := func(p orderKey) bool {
		return p.some && slices.ContainsFunc(n.Table.Key, func(ord int) bool { return expr.Equal(p.e, keyColumn(n, ord)) })
	}
	if x.Unique || slices.ContainsFunc(o.places, inKey) {
		o.merged = &keyOrder{places: o.places, time: o.time}
	}
	switch {
	case len(keys) < len(x.Keys):
	case distinct:
		o.whole = true
	default:
		o.whole = len(n.Table.Key) > 0
		o.addKey(n)
	}
	return o
}

// certain reports whether the values can be had without an error.
func certain(values []expr.Expr) bool {
	for _, v := range values {
		switch v := v.(type) {
		case expr.Const, expr.Param:
		case expr.Call:
			if sig := function.ByID(v.Func); sig == nil || !sig.Total || !certain(v.Args) {
				return false
			}
		default:
			return false
		}
	}
	return true
}

// addKey adds the columns of the primary key that are no places yet.
func (o *keyOrder) addKey(n *logical.Scan) {
	for _, ord := range n.Table.Key {
		e := keyColumn(n, ord)
		if e.Index == 0 {
			o.whole = false
			return
		}
		if o.find(e) == nil {
			o.places = append(o.places, orderKey{e: e, notNull: true})
		}
	}
}

// keyColumn returns the column of a scan with an ordinal; its id is 0 if the scan has none.
func keyColumn(n *logical.Scan, ordinal int) expr.Column {
	return expr.Column{Index: columnID(n, ordinal), T: n.Table.Columns[ordinal].Type.Base()}
}

func (o *keyOrder) find(e expr.Expr) *orderKey {
	for i := range o.places {
		if expr.Equal(o.places[i].e, e) {
			return &o.places[i]
		}
	}
	return nil
}

// skip returns how many places have no part in an order that begins with p: up to the
// last one before p of several values, if all before p are fixed.
func (o *keyOrder) skip(p *orderKey) (n int) {
	for i := range o.places {
		switch q := &o.places[i]; {
		case q == p:
			return n
		case q.some:
			n = i + 1
		case !q.one:
			return 0
		}
	}
	return 0
}

// served says how an order serves wanted keys: the first so many, read backward with
// desc, when the first skip places are left out of the order. timed: slices come in it.
// Rows that agree in the first groups places are those that do so in the groups asked for.
type served struct {
	keys, skip, groups int
	desc, timed        bool
}

// serve says how the order serves keys, the first so many of which make groups.
func (o *keyOrder) serve(want []physical.SortKey, groups int) (s served) {
	at, begun := 0, false
	for i, k := range want {
		p := o.find(k.Expr)
		if expr.IsConstant(k.Expr) || p != nil && p.one {
			continue
		}
		if !begun {
			at = o.skip(p)
			if s.skip = at; at > 0 && o.merged != nil {
				return o.merged.serve(want, groups)
			}
		}
		for at < len(o.places) && o.places[at].one {
			at++
		}
		if at == len(o.places) {
			if !o.whole {
				s.keys = i
				return s
			}
			break
		}
		q := &o.places[at]
		turned := k.Desc != q.desc
		if !begun {
			c, column := q.e.(expr.Column)
			s.desc, s.timed = turned, column && c.Index == o.time
		}
		if q != p || turned != s.desc || !q.notNull && k.NullsFirst != (q.nullsFirst != turned) {
			s.keys = i
			return s
		}
		begun = true
		if at++; i == groups-1 {
			s.groups = at
		}
	}
	s.keys = len(want)
	return s
}
