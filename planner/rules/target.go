package rules

import (
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// readTargetOnce rewrites an UPDATE or DELETE so that it reads each row that it changes only once.
// The scan of the target passes up the stored values from which old index entries are computed, and
// a join of the target with rows that a subquery has locked in it becomes a Fetch of those rows.
// It leaves a write alone whose rows come from a view or from several tables.
func readTargetOnce(root logical.Node, off optimization.Set) logical.Node {
	switch n := root.(type) {
	case *logical.Update:
		if n.Triggers.IsInstead() || n.Routing != nil || n.Table.StoresRollup() && n.Old != nil {
			return root
		}
		c := *n
		var assigned []int
		for ordinal, id := range n.Row {
			if s, from := sourceOf(n.Input, id); s == nil || from != ordinal {
				assigned = append(assigned, ordinal)
			}
		}
		c.KeepsReferences = keepsReferences(n)
		c.Input, c.Old = readOnce(n.Input, n.Locator, n.Derived, assigned, n.OldTime, n.Triggers != nil, off)
		return &c
	case *logical.Delete:
		if n.Triggers.IsInstead() || n.Routing != nil || n.Table.StoresRollup() && n.Old != nil {
			return root
		}
		c := *n
		c.Input, c.Old = readOnce(n.Input, n.Locator, n.Derived, nil, n.OldTime, n.Triggers != nil, off)
		return &c
	}
	return root
}

// keepsReferences reports whether an update copies the columns of its table's foreign keys from the row that it replaces.
func keepsReferences(n *logical.Update) bool {
	target, _ := sourceOf(n.Input, n.Locator)
	if len(n.Table.ForeignKeys) == 0 || target == nil || n.Triggers != nil { // a trigger may assign any column
		return false
	}
	for _, k := range n.Table.ForeignKeys {
		for _, ordinal := range n.Table.Ordinals(k.Columns) {
			// The same column of another scan of the table belongs to another row.
			if s, from := sourceOf(n.Input, n.Row[ordinal]); s != target || from != ordinal {
				return false
			}
		}
	}
	return true
}

// readOnce returns the rewritten input of a write, and the write's Old. Triggers need the whole row.
func readOnce(input logical.Node, locator int, derived []expr.Expr, assigned []int, withTime, wholeRow bool, off optimization.Set) (_ logical.Node, old []int) {
	target, _ := sourceOf(input, locator)
	if target == nil {
		return input, nil
	}
	indexed := append(expr.Columns(derived...), target.Table.RecordedColumns()...)
	if withTime {
		indexed = append(indexed, target.Table.Time)
	}
	for _, x := range target.Table.Indexes {
		for _, k := range x.Keys {
			if k.Column >= 0 && x.State != schema.IndexImplied {
				indexed = append(indexed, k.Column)
			}
		}
	}
	// Foreign keys need old values too. Fetching a sorted row again can cost a pass over its shard.
	if t := target.Table; len(t.OrderBy) > 0 {
		for _, k := range t.ForeignKeys {
			for _, id := range k.Columns {
				indexed = append(indexed, t.ColumnByID(id))
			}
		}
	}
	var stored []logical.Col
	old = make([]int, len(target.Table.Columns))
	for i, ordinal := range target.Ordinals {
		if wholeRow && ordinal >= 0 || slices.Contains(indexed, ordinal) {
			old[ordinal], stored = target.Out[i].ID, append(stored, target.Out[i])
		}
	}
	if len(stored) == 0 {
		old = nil
	}
	return markTarget(passUp(input, target, stored), target, assigned, off), old
}

// sourceOf returns the scan whose column a column of n repeats, and the column's ordinal there. It
// returns nil for a computed column.
func sourceOf(n logical.Node, id int) (_ *logical.Scan, ordinal int) {
	position := func(cols []logical.Col) int {
		return slices.IndexFunc(cols, func(c logical.Col) bool { return c.ID == id })
	}
	switch n := n.(type) {
	case *logical.Scan:
		if i := position(n.Out); i >= 0 {
			return n, n.Ordinals[i]
		}
	case *logical.Project:
		if i := position(n.Out); i >= 0 {
			if c, ok := n.Exprs[i].(expr.Column); ok {
				return sourceOf(n.Input, c.Index)
			}
		}
	case *logical.Filter, *logical.Sort, *logical.Limit, *logical.Lock, *logical.DistinctOn, *logical.Join:
		for _, in := range n.Inputs() {
			if s, ordinal := sourceOf(in, id); s != nil {
				return s, ordinal
			}
		}
	}
	return nil, 0
}

// reads reports whether a scan is below n.
func reads(n logical.Node, s *logical.Scan) bool {
	return n == logical.Node(s) || slices.ContainsFunc(n.Inputs(), func(in logical.Node) bool { return reads(in, s) })
}

// towards returns n with f applied to the input that leads to a scan.
func towards(n logical.Node, s *logical.Scan, f func(logical.Node) logical.Node) logical.Node {
	inputs := slices.Clone(n.Inputs())
	for i, in := range inputs {
		if len(inputs) == 1 || reads(in, s) {
			inputs[i] = f(in)
		}
	}
	return n.With(inputs)
}

// passUp makes n return columns of a scan that sourceOf has found below it.
func passUp(n logical.Node, s *logical.Scan, cols []logical.Col) logical.Node {
	n = towards(n, s, func(in logical.Node) logical.Node { return passUp(in, s, cols) })
	if p, ok := n.(*logical.Project); ok { // a copy
		have := logical.Columns(p)
		for _, c := range cols {
			if !have.Has(c.ID) {
				p.Exprs, p.Out = append(slices.Clip(p.Exprs), c.Ref()), append(slices.Clip(p.Out), c)
			}
		}
	}
	return n
}

// markTarget marks the scan of the target below n, or replaces it and its join by a Fetch.
func markTarget(n logical.Node, target *logical.Scan, assigned []int, off optimization.Set) logical.Node {
	switch n := n.(type) {
	case *logical.Scan:
		c := *n
		c.Target, c.Assigned = true, assigned
		return &c
	case *logical.DistinctOn: // it removes the repetitions of a join, and a Fetch has none
		input := markTarget(n.Input, target, assigned, off)
		if fetchOf(input) != nil {
			return input
		}
		return n.With([]logical.Node{input})
	case *logical.Join:
		if n.Left == logical.Node(target) {
			j := *n
			j.Right = withoutNullRow(j.Right)
			if locked := lockedPartner(&j, target); locked != nil && off.Use(optimization.LeaseFetch) {
				return fetchLocked(&j, target, locked)
			}
		}
	}
	return towards(n, target, func(in logical.Node) logical.Node { return markTarget(in, target, assigned, off) })
}

// withoutNullRow removes the SingleRow from a scalar subquery with LIMIT 1. It cannot fail there,
// and the row of NULLs that it returns for an empty input equals no key.
func withoutNullRow(n logical.Node) logical.Node {
	single, ok := n.(*logical.SingleRow)
	if !ok {
		return n
	}
	for below := single.Input; ; below = below.Inputs()[0] {
		switch below := below.(type) {
		case *logical.Project:
			continue
		case *logical.Limit:
			if count, ok := below.Count.(expr.Const); ok && !count.Value.Null && count.Value.I == 1 && len(below.Ties) == 0 {
				return single.Input
			}
		}
		return n
	}
}

// lockedPartner returns the scan on the right side of j if j only finds that scan's rows again, as
// in WHERE id IN (SELECT id FROM t … FOR UPDATE). Otherwise it returns nil.
//
// Both scans read the same snapshot, in which the primary key is unique. So if j compares the whole
// key and nothing else, each right row matches itself and no other row.
func lockedPartner(j *logical.Join, target *logical.Scan) *logical.Scan {
	if j.Kind != physical.Semi && j.Kind != physical.Inner || j.Lateral || j.Asof || len(target.Table.Key) == 0 {
		return nil
	}
	n, locks := j.Right, false
	for len(n.Inputs()) == 1 || onlyChoosesRows(n) { // sourceOf refuses the other nodes that could repeat a row
		_, isLock := n.(*logical.Lock)
		n, locks = n.Inputs()[0], locks || isLock
	}
	partner, ok := n.(*logical.Scan)
	if !ok || !locks || partner.Table.ID != target.Table.ID || !slices.Contains(partner.Ordinals, physical.LocatorColumn) {
		return nil
	}
	var compared []int
	for _, cond := range j.On {
		a, b, ok := equalColumns(cond)
		if !ok {
			return nil
		}
		if s, _ := sourceOf(target, a.Index); s == nil {
			a, b = b, a
		}
		left, ordinal := sourceOf(target, a.Index)
		right, other := sourceOf(j.Right, b.Index)
		if left == nil || right != partner || ordinal != other || !slices.Contains(target.Table.Key, ordinal) {
			return nil
		}
		compared = append(compared, ordinal)
	}
	if slices.ContainsFunc(target.Table.Key, func(ordinal int) bool { return !slices.Contains(compared, ordinal) }) {
		return nil
	}
	return partner
}

// fetchLocked returns the rows of j by fetching the target's columns for the rows of its partner.
func fetchLocked(j *logical.Join, target, partner *logical.Scan) logical.Node {
	locator := partner.Out[slices.Index(partner.Ordinals, physical.LocatorColumn)]
	f := &logical.Fetch{Input: passUp(j.Right, partner, []logical.Col{locator}), Table: target.Table, Alias: target.Alias, Locator: locator}
	p := &logical.Project{Input: f, Out: j.Cols()}
	for i, c := range p.Out { // the target's columns come first
		switch {
		case i >= len(target.Out):
		case target.Ordinals[i] == physical.LocatorColumn:
			c = locator
		default:
			f.Ordinals, f.Out = append(f.Ordinals, target.Ordinals[i]), append(f.Out, c)
		}
		p.Exprs = append(p.Exprs, c.Ref())
	}
	return filter(p, target.Filter)
}
