package path

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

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
	// isFixed: every range that the scan opens has one value here.
	isFixed bool
}

// orderOf returns the order of the rows in spans of an index, or of the primary key if x is nil.
func orderOf(n *logical.Scan, x *schema.Index, spans []physical.Span) *keyOrder {
	o := &keyOrder{}
	if n.Table.Sliced() {
		o.time = n.ColumnID(n.Table.Time)
	}
	if x == nil {
		o.whole = true
		o.addKey(n)
		for i := range o.places {
			o.places[i].restrict(spans, i)
		}
		return o
	}
	keys := indexColumns(n, x)
	if physical.VisitsEach(spans) {
		keys = dueColumns(n, x)
	}
	distinct := x.Unique
	for i, k := range keys {
		p := orderKey{e: k.Expr, desc: x.Keys[i].Desc, nullsFirst: x.Keys[i].NullsFirst}
		if c := x.Keys[i].Column; c >= 0 {
			p.notNull = n.Table.Columns[c].NotNull
		}
		p.restrict(spans, i)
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

// restrict notes what all spans say about the key's column at a position.
func (p *orderKey) restrict(spans []physical.Span, position int) {
	if len(spans) == 0 {
		return
	}
	var first physical.KeyCond
	one, some, notNull := true, true, true
	for i, s := range spans {
		at := slices.IndexFunc(s, func(c physical.KeyCond) bool { return c.Key == position })
		if at < 0 {
			return
		}
		c := s[at]
		if i == 0 {
			first = c
		}
		// A Feed of a single row may give up, but the join then still drops the rows with other values.
		isSame := c.Op == first.Op && slices.EqualFunc(c.Values, first.Values, expr.Equal)
		one = one && isSame && (c.Op == physical.KeyEqual || c.Op == physical.KeyNull)
		some = some && c.Op.Fixes() && !c.IsFed && certain(c.Values)
		notNull = notNull && c.Op != physical.KeyNull && c.Op != physical.KeyEach
	}
	p.one, p.some, p.notNull, p.isFixed = one, some && !one, p.notNull || notNull, some
}

// certain reports whether the values can be had without an error.
func certain(values []expr.Expr) bool {
	for _, v := range values {
		switch v := v.(type) {
		case expr.Const, expr.Param:
		case expr.Coalesce:
			if !certain(v.Args) {
				return false
			}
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
	return expr.Column{Index: n.ColumnID(ordinal), T: n.Table.Columns[ordinal].Type.Base()}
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
		case !q.one || !q.isFixed && slices.ContainsFunc(o.places[i:], func(k orderKey) bool { return k.some }):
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
