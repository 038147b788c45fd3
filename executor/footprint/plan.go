package footprint

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/shortcut"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
)

// Plan is a plan that may run provisionally. It belongs to one session at a time.
type Plan struct {
	// Footprint holds for every run. FootprintOf may know more.
	Footprint txn.Footprint
	// CallsNextval means that each run must begin with TakeAhead.
	CallsNextval bool
	// UsesRandom means that a run would disturb the numbers that follow setseed.
	UsesRandom bool
	// Referring has the tables to which the plan may add references.
	Referring []*schema.Table

	node  physical.Node
	ahead certainCalls
	// tables has the table of each node, and partitionValues is nil unless a run may stay in one partition.
	tables          []*schema.Table
	partitionValues *partitionValues
	// recentScans counts the scans for which readsRecent holds.
	recentScans int
	// mayScan is set while add is in a branch that may read whole tables.
	mayScan bool
}

// Analyze returns nil if a plan does not qualify.
func Analyze(n physical.Node) *Plan {
	p := &Plan{node: n}
	if !p.add(n, false) || len(p.Footprint.Storages) == 0 || !p.addExprs() {
		return nil
	}
	p.Footprint.ReadsRecent = p.recentScans == len(p.tables) && len(p.Footprint.Storages) == 1
	if p.Footprint.Reads {
		p.partitionValues = findPartitionValues(n, p.tables, p.Footprint.Written)
	}
	return p
}

// add adds a node and its inputs to the footprint, and reports whether they qualify. isLimited says
// that the node is below a LIMIT or a SKIP LOCKED.
func (p *Plan) add(n physical.Node, isLimited bool) bool {
	ok := true
	switch n := n.(type) {
	case *physical.Limit:
		isLimited = isLimited || n.Count != nil
	case *physical.Choose:
		if n.GivesWay { // the second branch may scan the table, but only after the first has cost as much
			ok = p.add(n.Branches[0], isLimited)
			p.mayScan = true
			defer func() { p.mayScan = false }()
			return ok && p.add(n.Branches[1], isLimited)
		}
		ok = n.Traits().Has(physical.SelfContained)
	case *physical.Input:
		// These are the rows of a COPY, which has too many references for a commit to check.
		ok = p.Referring == nil
	case *physical.Aggregate:
		ok = !slices.ContainsFunc(n.Aggs, func(a physical.Agg) bool { return !fragment.IsPortableCall(a.Func, a.Args, a.T) })
	case *physical.ProjectSet:
		ok = !slices.ContainsFunc(n.Calls, func(c physical.SetCall) bool {
			return len(c.Out) == 0 || !fragment.IsPortableCall(c.Func, c.Args, c.Out[0])
		})
	case *physical.Scan:
		// A scan of the whole table takes long enough to pay for its round trips, and too long to be repeated.
		// The exception is one that picks a few rows to change, as a consumer does with ORDER BY id LIMIT 1.
		picksRows := isLimited && slices.ContainsFunc(p.Footprint.Written, func(t *schema.Table) bool { return t.ID == n.Table.ID })
		isRecent := readsRecent(n, isLimited)
		if isRecent {
			p.recentScans++
		}
		ok = (len(n.KeySpans) > 0 || n.Index != 0 && !n.IsForMoments || n.Locators != nil || picksRows || isRecent || p.mayScan) && n.Sample == nil && p.reads(n.Table, n.Columns)
	case *physical.Fetch:
		ok = p.reads(n.Table, n.Columns) && p.writes(n, n.Table, nil)
	case *physical.Lock:
		ok = !slices.ContainsFunc(n.Rows, func(l physical.RowLock) bool { return !p.writes(n, l.Table, nil) })
		// A consumer may also claim all free rows of a small table, such as one of named queues.
		isLimited = isLimited || slices.ContainsFunc(n.Rows, func(l physical.RowLock) bool { return l.Wait == physical.SkipLocked })
	case *physical.Insert:
		// An insert looks for an expired row with its key. Without a key it needs row IDs, and only those of a
		// time series come without a timestamp.
		p.Footprint.Reads = p.Footprint.Reads || shortcut.Expiry.AnyIn(n.Table)
		ok = (len(n.Table.Key) > 0 || n.Table.Sliced()) && p.writes(n, n.Table, n.Triggers)
	case *physical.Conflict:
		ok = p.reads(n.Table, nil) && p.writes(n, n.Table, n.Triggers)
	case *physical.Upsert:
		ok = p.writes(n, n.Table, n.Triggers)
	case *physical.Update:
		ok = p.writes(n, n.Table, n.Triggers)
	case *physical.Delete:
		ok = p.writes(n, n.Table, n.Triggers)
	default:
		ok = n.Traits().Has(physical.SelfContained)
	}
	return ok && !slices.ContainsFunc(n.Inputs(), func(in physical.Node) bool { return !p.add(in, isLimited) })
}

// readsRecent reports whether a scan wants the rows of one series since some time, or its last few.
func readsRecent(n *physical.Scan, isLimited bool) bool {
	if !n.Table.Sliced() || n.Table.Partitions != 1 || n.Lead == nil || n.Lead.Op != physical.KeyEqual || n.Lead.IsFed || n.Index != 0 {
		return false
	}
	hasEnd := slices.ContainsFunc(n.Bounds, func(c physical.KeyCond) bool { return c.Op <= physical.KeyEqual })
	return !hasEnd && len(n.Times) == 0 && (len(n.Bounds) > 0 || isLimited && n.Order.By == physical.SliceOrder && n.Order.Desc)
}

func (p *Plan) reads(t *schema.Table, columns []int) bool {
	p.Footprint.Reads = true
	p.Footprint.Add(t, false)
	p.tables = append(p.tables, t)
	return !shortcut.OwnNode.AnyIn(t) && !slices.ContainsFunc(columns, func(c int) bool { return c < physical.LocatorColumn })
}

func (p *Plan) writes(n physical.Node, t *schema.Table, triggers *physical.Triggers) bool {
	p.Footprint.Add(t, true)
	p.tables = append(p.tables, t)
	if shortcut.References.AnyIn(t) && physical.MayAddReferences(n) { // a consumer's lease and its acknowledgement add none
		p.Referring = append(p.Referring, t)
	}
	return triggers == nil && shortcut.Provisional.Allows(t)
}
