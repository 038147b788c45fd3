package lower

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Without figures of a column's values its conditions are guessed to keep a part of the
// rows that is PostgreSQL's (selfuncs.h).
const (
	equalShare   = 0.005 // an equality, also with NULL: 200 different values
	rangeShare   = 0.005 // between two bounds, or a prefix
	openShare    = 1.0 / 3
	notNullShare = 1 - equalShare
	anyElements  = 10 // of an array that is not known
	// indexShare is the part of a table's rows up to which looking each up is cheaper
	// than reading all: a row costs some twenty times as much by its locator as it
	// does within a batch.
	indexShare = 0.06
)

// chooseIndex makes s look rows up in the index of which the conditions leave the
// smallest part, a unique one rather, when the primary key does not serve. Where a part
// of the key is fixed, only an index that leaves one row at most is better. It returns
// that part, 1 without an index.
//
// The scan counts entries, and reads all rows where that costs less. So rows that are to be changed,
// which come from segments only where nothing has changed, are looked up also where one bound may leave
// few: DELETE … WHERE at < $1.
func chooseIndex(n *logical.Scan, s *physical.Scan) (part float64) {
	best := indexShare
	if slices.Contains(s.Columns, physical.LocatorColumn) {
		best = (openShare + notNullShare) / 2
	}
	switch len(s.Key) {
	case 0:
	case len(n.Table.Key):
		return 1
	default:
		best = math.SmallestNonzeroFloat64
	}
	for i := range n.Table.Indexes {
		x := &n.Table.Indexes[i]
		if x.State != schema.IndexReady {
			continue
		}
		var conds []physical.KeyCond
		share := termShare
		if x.Inverted {
			conds = invertedConds(n, x)
		} else if keys, ok := indexKeys(n, x); ok {
			conds, share = indexConds(n, x, keys)
		} else {
			continue
		}
		if n.Table.RepeatsOrder(x) && !findsSingleRows(n, x, conds) {
			continue
		}
		// Most rows of a table with a due_column wait for the future, so one bound is worth trying.
		due := x.Purpose == schema.DueIndex && s.Index == 0 && len(s.Key) == 0 && share <= openShare
		if len(conds) > 0 && (share < best || due) {
			s.Index, s.IndexConds, best = x.ID, conds, share
			// The bounds of the first key column stay, for a scan that decides against the index.
			if len(s.Key) > 0 {
				s.Key, s.KeyBounds = nil, nil
			}
		}
	}
	if s.Index == 0 {
		return 1
	}
	return best
}

// findsSingleRows reports whether a unique index that repeats the table's order is worth trying. A
// time range or an order asks for the rows of a series, which the table stores together. Other
// conditions may name a few rows by an ID; if they name many, the scan reads the sorted rows.
func findsSingleRows(n *logical.Scan, x *schema.Index, conds []physical.KeyCond) bool {
	time := slices.IndexFunc(conds, func(c physical.KeyCond) bool { return c.Key == len(x.Keys)-1 })
	if time >= 0 {
		return conds[time].Op.Fixes()
	}
	return len(n.Order) == 0
}

// indexConds derives from a scan's conditions, which are those of s.Filter with ids,
// what the leading keys of an index must be, and guesses which part of the rows is left.
func indexConds(n *logical.Scan, x *schema.Index, keys []indexKey) (all []physical.KeyCond, share float64) {
	share = 1
	filter := cheapFirst(n.Filter) // as in s
	fixed := 0
	single := true
	for i := range keys {
		conds, part := keys[i].conds(filter)
		if len(conds) == 0 {
			break
		}
		for _, c := range conds {
			c.Key = i
			all = append(all, c)
		}
		share *= part
		if !conds[0].Op.Fixes() {
			break
		}
		single = single && conds[0].Op == physical.KeyEqual
		fixed++
	}
	if x.Unique && fixed == len(x.Keys) {
		share /= 1000
		if single {
			share = 0
		}
	}
	return all, share
}

// indexKeys returns the leading keys of an ordered index that a scan's conditions may speak of;
// ok is false when the index is inverted, or does not have all rows that the conditions let through.
func indexKeys(n *logical.Scan, x *schema.Index) (all []indexKey, ok bool) {
	places, predicate := n.Table.Places(x)
	if x.Inverted || !hasWantedRows(n, predicate) {
		return nil, false
	}
	for i, place := range places {
		key, ok := keyExpr(n, x, i, place)
		if !ok {
			break
		}
		all = append(all, key)
	}
	return all, true
}

// hasWantedRows reports whether a scan's conditions imply the predicate of an index, which is given
// by its place (schema.Table.Places).
func hasWantedRows(n *logical.Scan, predicate int) bool {
	derived := predicate - len(n.Table.Columns)
	return predicate < 0 || derived < len(n.Derived) && logical.Implies(n.Filter, n.Derived[derived])
}

// keyExpr returns key i of an index, which has that place; ok is false if the scan does not know it.
func keyExpr(n *logical.Scan, x *schema.Index, i, place int) (key indexKey, ok bool) {
	if k := &x.Keys[i]; k.Column >= 0 {
		id, t := columnID(n, k.Column), n.Table.Columns[k.Column].Type.Base()
		return indexKey{expr.Column{Index: id, T: t}, t}, id != 0
	}
	derived := place - len(n.Table.Columns)
	if derived >= len(n.Derived) {
		return key, false
	}
	e := n.Derived[derived]
	if c, ok := e.(expr.Call); ok && c.Func == "cast(varchar,text)" {
		e = c.Args[0] // conditions do without, see logical.Uncast
	}
	return indexKey{e, x.Keys[i].Type}, true
}

// indexKey is a key of an index as conditions speak of it.
type indexKey struct {
	e expr.Expr
	t types.Type
}

// conds returns what conjuncts say about the key: one condition that fixes it, or those
// that leave a range; and which part of the rows they are guessed to keep.
func (k *indexKey) conds(filter []expr.Expr) (all []physical.KeyCond, share float64) {
	share = 1
	lower, upper := false, false
	var best *physical.KeyCond
	for i, f := range filter {
		c, part, ok := k.cond(f)
		if !ok {
			for _, b := range k.bounds(f) {
				lower, upper = lower || b.Op >= physical.Equal, upper || b.Op <= physical.Equal
				all = append(all, physical.KeyCond{Op: physical.KeyOp(b.Op), Values: []expr.Expr{b.Value}, Cond: -1})
			}
			continue
		}
		c.Cond = i
		if _, or := f.(expr.Or); or || c.Op == physical.KeyLike {
			c.Cond = -1
		}
		if c.Op.Fixes() {
			if best == nil || part < share || c.Op == physical.KeyEqual && best.Op != physical.KeyEqual {
				best, share = &c, part
			}
			continue
		}
		lower = lower || c.Op == physical.KeyAtLeast || c.Op == physical.KeyGreater || c.Op == physical.KeyLike
		upper = upper || c.Op == physical.KeyAtMost || c.Op == physical.KeyLess || c.Op == physical.KeyLike
		all = append(all, c)
	}
	switch {
	case best != nil:
		return []physical.KeyCond{*best}, share
	case len(all) == 0:
		return nil, 1
	case lower && upper:
		return all, rangeShare
	case lower || upper:
		return all, openShare
	}
	return all, notNullShare
}

// bounds returns what a comparison with a time of another type says about the key: day >= now().
func (k *indexKey) bounds(f expr.Expr) []physical.Bound {
	if c, ok := f.(expr.Call); ok && (k.t.ID == types.Date || instants(k.t.ID)) {
		if op, l, r, ok := comparison(c); ok && k.is(l) {
			b := bounder{t: k.t.ID}
			return b.column(op, r)
		}
	}
	return nil
}

// cond returns what one conjunct says about the key.
func (k *indexKey) cond(f expr.Expr) (c physical.KeyCond, share float64, ok bool) {
	switch f := f.(type) {
	case expr.Call:
		if op, l, r, ok := comparison(f); ok && k.is(l) {
			v, ok := k.value(r)
			share := openShare
			if op == physical.Equal {
				share = equalShare
			}
			return physical.KeyCond{Op: physical.KeyOp(op), Values: []expr.Expr{v}}, share, ok
		}
		return k.call(f)
	case expr.In:
		if f.Not || !k.is(f.X) {
			return c, 0, false
		}
		c.Op = physical.KeyIn
		for _, e := range f.List {
			v, ok := k.value(e)
			if !ok || !expr.IsConstant(e) {
				return c, 0, false
			}
			c.Values = append(c.Values, v)
		}
		return c, min(1, equalShare*float64(len(f.List))), true
	case expr.Or:
		return k.either(f)
	case expr.IsNull:
		if !k.is(f.X) {
			return c, 0, false
		}
		if f.Not {
			return physical.KeyCond{Op: physical.KeyNotNull}, notNullShare, true
		}
		return physical.KeyCond{Op: physical.KeyNull}, equalShare, true
	}
	if k.t.ID == types.Bool {
		// A boolean column is its own condition.
		if k.is(f) {
			return k.truth(true), equalShare * 100, true
		}
		if not, ok := f.(expr.Not); ok && k.is(not.X) {
			return k.truth(false), equalShare * 100, true
		}
	}
	return c, 0, false
}

func (k *indexKey) truth(v bool) physical.KeyCond {
	return physical.KeyCond{Op: physical.KeyEqual, Values: []expr.Expr{expr.Const{Value: vector.BoolDatum(v), T: expr.Bool}}}
}

// call is cond for x = ANY (array) and x LIKE pattern.
func (k *indexKey) call(f expr.Call) (c physical.KeyCond, share float64, ok bool) {
	sig := function.ByID(f.Func)
	switch {
	case sig == nil:
	case sig.Name == "fasti_any" && len(f.Args) == 3 && k.is(f.Args[1]) && expr.IsConstant(f.Args[2]):
		op, known := f.Args[0].(expr.Const)
		at := f.Args[2].Type()
		if !known || !at.ID.IsArray() {
			break
		}
		eq := function.ByID(function.ID(op.Value.S))
		et := at.Elem().ID
		if eq == nil || eq.Name != "=" || et != k.t.ID && !(isText(et) && isText(k.t.ID)) {
			break
		}
		return physical.KeyCond{Op: physical.KeyAny, Values: f.Args[2:3]}, equalShare * anyElements, true
	case sig.Name == "~~" && len(f.Args) == 2 && k.is(f.Args[0]) && isText(k.t.ID) && isText(f.Args[1].Type().ID):
		p, known := f.Args[1].(expr.Const)
		if !expr.IsConstant(f.Args[1]) || known && physical.LikePrefix(p.Value.S) == "" {
			break
		}
		return physical.KeyCond{Op: physical.KeyLike, Values: f.Args[1:2]}, rangeShare, true
	}
	return c, 0, false
}

func (k *indexKey) is(e expr.Expr) bool { return expr.Equal(e, k.e) }

// value returns v, which the key is compared with, in the key's type: the same value,
// so that its encoding is that of the stored keys.
func (k *indexKey) value(v expr.Expr) (expr.Expr, bool) {
	vt := v.Type().ID
	switch {
	case vt == k.t.ID || isText(vt) && isText(k.t.ID):
		return v, true
	case isInt(vt) && isInt(k.t.ID) && vt < k.t.ID,
		k.t.ID == types.Timestamptz && (vt == types.Date || vt == types.Timestamp),
		k.t.ID == types.Timestamp && vt == types.Date:
		return castTo(v, k.t.ID)
	case isInt(vt) && isInt(k.t.ID):
		c, ok := v.(expr.Const)
		if ok && (c.Value.Null || k.t.ID == types.Int4 && c.Value.I == int64(int32(c.Value.I)) || k.t.ID == types.Int2 && c.Value.I == int64(int16(c.Value.I))) {
			c.T = types.Of(k.t.ID)
			return c, true
		}
	}
	return nil, false
}

// either returns the loosest of what the branches of an OR say about a key that is a
// column: that is what (due, id) > (t, i) becomes. ok is false when a branch says
// nothing.
func (k *indexKey) either(f expr.Or) (c physical.KeyCond, share float64, ok bool) {
	col, is := k.e.(expr.Column)
	if !is {
		return c, 0, false
	}
	b := bounder{id: col.Index, t: k.t.ID}
	for _, bd := range b.common(f) {
		return physical.KeyCond{Op: physical.KeyOp(bd.Op), Values: []expr.Expr{bd.Value}}, openShare, true
	}
	return c, 0, false
}

// KeyConds returns what conjuncts say about an expression, which is the key at a position.
func KeyConds(position int, key expr.Expr, filter []expr.Expr) []physical.KeyCond {
	conds, _ := (&indexKey{key, key.Type()}).conds(filter)
	for i := range conds {
		conds[i].Key = position
	}
	return conds
}
