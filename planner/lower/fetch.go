package lower

import (
	"slices"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// limitedRows is the guess for the LIMIT of an UPDATE or DELETE that is not a constant.
const limitedRows = 100

// lowerFetch puts a Fetch on r, the lowered input of n.
func lowerFetch(r rel, n *logical.Fetch) rel {
	if len(n.Out) == 0 {
		return r
	}
	have := r.node.Fields()
	f := &physical.Fetch{
		Input: r.node, Table: n.Table, Alias: n.Alias, Locator: r.pos[n.Locator.ID],
		Columns: n.Ordinals, Out: slices.Concat(have, fields(n.Out)),
	}
	for i, c := range n.Out {
		r.pos[c.ID] = len(have) + i
	}
	return rel{node: f, pos: r.pos}
}

// lowerLimitedChange lowers the LIMIT of an UPDATE or DELETE whose conditions an index can decide
// alone. The scan reads entries in their order, a few at a time, and rows are fetched only for the
// entries within the limit. ok is false for any other LIMIT.
func lowerLimitedChange(l *logical.Limit) (r rel, ok bool) {
	n, ok := l.Input.(*logical.Scan)
	if !ok || !n.Target || l.Count == nil || n.Table.Sliced() || len(keyPrefix(n)) > 0 || keyIn(n, 0) != nil {
		return r, false
	}
	if slices.ContainsFunc(n.Filter, expr.HasRowEffect) {
		return r, false
	}
	tested := plus(nil, n.Filter...)
	entries, rows := *n, &logical.Fetch{Table: n.Table, Alias: n.Alias}
	entries.Ordinals, entries.Out = nil, nil
	for i, c := range n.Out {
		if n.Ordinals[i] == physical.LocatorColumn {
			rows.Locator = c
		} else if !tested.Has(c.ID) {
			rows.Ordinals, rows.Out = append(rows.Ordinals, n.Ordinals[i]), append(rows.Out, c)
			continue
		}
		entries.Ordinals, entries.Out = append(entries.Ordinals, n.Ordinals[i]), append(entries.Out, c)
	}
	x, conds := decidingIndex(&entries)
	if x == nil {
		return r, false
	}
	wanted := float64(limitedRows)
	if c, ok := l.Count.(expr.Const); ok && c.Value.I > 0 {
		wanted = float64(c.Value.I)
	}
	s := &physical.Scan{
		Table: n.Table, Alias: n.Alias, Columns: entries.Ordinals, Out: fields(entries.Out),
		Index: x.ID, IndexConds: conds, Order: physical.ScanOrder{By: physical.IndexOrder, Wanted: few(wanted)},
	}
	r = newRel(s, entries.Out)
	s.Filter, s.EntryConds = r.exprs(cheapFirst(n.Filter)), entryConds(&entries, s)
	r.node = &physical.Limit{Input: s, Count: l.Count, Offset: l.Offset}
	return lowerFetch(r, rows), true
}

// decidingIndex returns the best index for a scan if its entries have all of the scan's columns.
//
// Between indexes that only leave ranges, it prefers one that leads with a column that the statement
// assigns. That is the due time of a queue: each lease moves its rows out of the range, and the rows
// that wait for the future are outside it, so the range is short however long the queue is.
func decidingIndex(n *logical.Scan) (best *schema.Index, bestConds []physical.KeyCond) {
	bestShare := notNullShare
	for i := range n.Table.Indexes {
		x := &n.Table.Indexes[i]
		leading, ok := indexKeys(n, x)
		if !ok || x.State != schema.IndexReady {
			continue
		}
		conds, share := indexConds(n, x, leading)
		if len(conds) > 0 && !conds[0].Op.Fixes() && share < notNullShare {
			share = max(share, 3*equalShare) // any equality is better
			if slices.Contains(n.Assigned, x.Keys[0].Column) && hasColumns(n, x) {
				share = 2 * equalShare
			}
		}
		if share < bestShare {
			best, bestConds, bestShare = x, conds, share
		}
	}
	if best == nil || !hasColumns(n, best) {
		return nil, nil
	}
	return best, bestConds
}

// hasColumns reports whether the entries of an index have all columns of a scan.
func hasColumns(n *logical.Scan, x *schema.Index) bool {
	return !slices.ContainsFunc(n.Ordinals, func(ordinal int) bool {
		_, _, ok := keys.Entry(n.Table, x, ordinal)
		return !ok && ordinal != physical.LocatorColumn
	})
}

// entryConds returns the EntryConds of a scan whose index and IndexConds have been chosen.
func entryConds(n *logical.Scan, s *physical.Scan) (all []physical.KeyCond) {
	x := n.Table.Index(s.Index)
	if x == nil || x.Inverted {
		return nil
	}
	var ordinals []int
	for _, k := range x.Keys {
		ordinals = append(ordinals, k.Column)
	}
	if key := n.Table.Key; len(key) > 0 && !x.Unique && !slices.Contains(ordinals, key[0]) {
		ordinals = append(ordinals, key[0])
	}
	for position, ordinal := range ordinals {
		inRange := func(c physical.KeyCond) bool { return c.Key == position }
		if ordinal < 0 || columnID(n, ordinal) == 0 || slices.ContainsFunc(s.IndexConds, inRange) {
			continue
		}
		column := keyColumn(n, ordinal)
		k := indexKey{column, column.T}
		for _, f := range n.Filter {
			if c, _, ok := k.cond(f); ok && c.Op <= physical.KeyGreater {
				c.Key, c.Cond = position, -1
				all = append(all, c)
			}
		}
	}
	return all
}
