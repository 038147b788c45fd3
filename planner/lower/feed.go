package lower

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// feed lets j tell a scan below its left side the keys of the right side, when the scan
// can look them up: in the table's order, the primary key or an index whose first column they are. param
// is the number of the parameter that carries them, 0 when rows of the left side without
// a partner matter.
func feed(j *physical.Join, param int) {
	if param == 0 || j.Asof != physical.NotAsof {
		return
	}
	for i, k := range j.LeftKeys {
		if s := seekingScan(j.Left, k); s != nil {
			s.Lead = &physical.KeyCond{Op: physical.KeyAny, Values: []expr.Expr{expr.Param{N: param, T: k.Type().Array()}}, Cond: -1}
			j.Feed = &physical.Feed{Key: i, Param: param, FirstRows: len(s.FirstOf) == 1}
			return
		}
	}
	for i, k := range j.LeftKeys {
		c, ok := k.(expr.Column)
		if !ok {
			continue
		}
		if c.T.ID.IsArray() || c.T.ID == types.Bpchar { // no arrays of arrays; characters are padded to the column's length
			continue
		}
		cond := physical.KeyCond{Op: physical.KeyAny, Values: []expr.Expr{expr.Param{N: param, T: c.T.Array()}}, Cond: -1}
		eachSource(j.Left, c.Index, func(s *physical.Scan, place int) {
			isOpen := s.Columns[place] >= 0 && s.Index == 0 && s.KeyIn == nil && s.Order.By == physical.NoOrder
			if isOpen && lookUp(s, s.Columns[place], cond) {
				j.Feed = &physical.Feed{Key: i, Param: param, ByKey: s.KeyIn != nil}
			}
		})
		if j.Feed != nil {
			return
		}
	}
}

// seekingScan returns the scan below n that can seek the values of a join key, or nil. The key must be
// the first column of the table's order. Groups of that column may lie in between: if the scan leaves
// out some rows of an unwanted value, the join drops whatever is made of its other rows.
func seekingScan(n physical.Node, key expr.Expr) *physical.Scan {
	if cast, ok := key.(expr.Call); ok && len(cast.Args) == 1 && isInt(cast.T.ID) && isInt(cast.Args[0].Type().ID) {
		if widened, ok := castTo(cast.Args[0], cast.T.ID); ok && expr.Equal(widened, key) {
			key = cast.Args[0]
		}
	}
	for ; ; n = n.Inputs()[0] {
		c, ok := key.(expr.Column)
		if !ok {
			return nil
		}
		switch x := n.(type) {
		case *physical.Scan:
			if !canSeek(x, x.Columns[c.Index]) {
				return nil
			}
			return x
		case *physical.Filter, *physical.Gather:
		case *physical.Project:
			key = x.Exprs[c.Index]
		case *physical.Sort:
			if x.Limit >= 0 || x.Count != nil {
				return nil
			}
		case *physical.DistinctOn:
			if !slices.ContainsFunc(x.Keys, func(k expr.Expr) bool { return expr.Equal(k, key) }) {
				return nil
			}
		case *physical.Aggregate:
			if c.Index >= len(x.Keys) {
				return nil
			}
			key = x.Keys[c.Index]
		case *physical.Join:
			if width := len(x.Left.Fields()); x.Only != physical.AllRows && c.Index >= width {
				return seekingScan(x.Right, expr.Column{Index: c.Index - width, T: c.T})
			}
			if x.Kind == physical.Right || x.Kind == physical.Full || c.Index >= len(x.Left.Fields()) {
				return nil
			}
		default:
			return nil
		}
	}
}

// canSeek reports whether s can be given values to seek in the column with that ordinal.
func canSeek(s *physical.Scan, ordinal int) bool {
	t := s.Table
	byKey := len(t.Key) > 0 && t.Key[0] == ordinal && feedsKey(s)
	return t.Searched() && t.SortedBy()[0] == ordinal && !byKey && s.Lead == nil && s.BucketLimit == nil &&
		s.Index == 0 && s.KeyIn == nil && len(s.Key) == 0 && s.Order.By != physical.KeyOrder
}

// feedsKey reports whether values of the first column of the primary key are best looked up by that key.
// For a partial key of a time-partitioned table, an index on the column comes first.
func feedsKey(s *physical.Scan) bool {
	t := s.Table
	indexed := slices.ContainsFunc(t.Indexes, func(x schema.Index) bool { return x.Keys[0].Column == t.Key[0] })
	return looksUpKeys(t, 1, s.Columns) && (!t.Sliced() || len(t.Key) == 1 || !indexed)
}

// lookUp makes s look up the values of a column that cond leaves, if it can.
func lookUp(s *physical.Scan, column int, cond physical.KeyCond) bool {
	t := s.Table
	if fixed := len(s.Key); fixed > 0 {
		// The values may complete the primary key, as in WHERE queue = $1 AND id IN (SELECT …).
		if t.Sliced() || fixed+1 != len(t.Key) || t.Key[fixed] != column {
			return false
		}
		cond.Key = fixed
		s.KeyIn = &cond
		return true
	}
	if len(t.Key) > 0 && t.Key[0] == column && feedsKey(s) {
		s.KeyIn = &cond
		return true
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.State == schema.IndexReady && !x.Inverted && x.Keys[0].Column == column {
			if _, predicate := t.Places(x); predicate < 0 {
				s.Index, s.IndexConds = x.ID, []physical.KeyCond{cond}
				return true
			}
		}
	}
	return false
}

// source returns the scan whose column is column col of n, and its place there: where
// rows that the scan leaves out are just missing in n.
func source(n physical.Node, col int) (*physical.Scan, int) {
	n, col = origin(n, col)
	if s, ok := n.(*physical.Scan); ok {
		return s, col
	}
	return nil, 0
}

// eachSource is source for a column that may come from the scans of several partitions.
func eachSource(n physical.Node, col int, visit func(s *physical.Scan, place int)) {
	switch n, col := origin(n, col); x := n.(type) {
	case *physical.Scan:
		visit(x, col)
	case *physical.Append:
		for _, in := range x.All {
			if s, place := source(in, col); s != nil && s.Table.PartitionOf != nil {
				visit(s, place)
			}
		}
	}
}

// origin is source, but also stops at an Append.
func origin(n physical.Node, col int) (physical.Node, int) {
	for {
		switch x := n.(type) {
		case *physical.Scan, *physical.Append:
			return x, col
		case *physical.Filter:
			n = x.Input
		case *physical.Gather:
			n = x.Input
		case *physical.Project:
			c, ok := x.Exprs[col].(expr.Column)
			if !ok {
				return nil, 0
			}
			n, col = x.Input, c.Index
		case *physical.Join:
			if width := len(x.Left.Fields()); x.Only != physical.AllRows && col >= width {
				return origin(x.Right, col-width)
			}
			if x.Kind == physical.Right || x.Kind == physical.Full || col >= len(x.Left.Fields()) {
				return nil, 0
			}
			n = x.Left
		default:
			return nil, 0
		}
	}
}
