package remotescan

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// Statement reads for one statement of a transaction in a cluster. No scan keeps it after it has
// opened, so the caller can build it on the stack.
type Statement struct {
	Env         *Env
	Local       localscan.Snapshot
	Coordinator Coordinator
	// Prefetch is nil unless the statement is going to fetch rows that it locks.
	Prefetch *Prefetch
}

// Coordinator is what remote reads need of the transaction.
type Coordinator interface {
	// Point returns the point at which the statement reads a table.
	Point(storage schema.TableID) read.Point
	// CheckTable returns an error if the statement cannot read a table, as far as this node knows.
	CheckTable(tbl *schema.Table) error
	// Written returns the transaction's writes, and the descriptor under which it has last written a
	// table, or nil. packed says that it has written parts of that table.
	Written(storage schema.TableID) (writes *writebuf.Set, tbl *schema.Table, packed bool)
	// Pin keeps the statement's versions from being collected, even after later statements have begun.
	Pin() Pin
}

// Pin holds back garbage collection until it is released.
type Pin interface{ Release() }

// scanPlan says where in a cluster a scan has to read.
type scanPlan struct {
	// spec has no index or list of keys that will not be used.
	spec read.Spec
	// kept is the number of shards to read.
	kept  int
	point read.Point
	// groups are those to ask first. rowGroups are all that a scan of an index on one node would use.
	groups, rowGroups []*route.Group
	// byKey means that the scan looks up whole primary keys. Its groups are found on the way.
	byKey bool
	// divisible means that each row is found within its own group.
	divisible bool
}

func (st *Statement) planScan(s *read.Spec) (p scanPlan, err error) {
	if p, err = st.findGroups(s); p.point.UsesFollowers && p.needsAllNodes() {
		p.point.UsesFollowers = false
	}
	return p, err
}

func (st *Statement) findGroups(s *read.Spec) (p scanPlan, err error) {
	if err := st.Coordinator.CheckTable(s.Table); err != nil {
		return p, err
	}
	p = scanPlan{spec: *s, point: st.Coordinator.Point(s.Table.Storage()), divisible: true}
	if s.Index != 0 {
		x, rows, homes, err := st.Local.IndexShards(s)
		if err != nil {
			return p, err
		}
		if x != nil {
			p.point.Index, p.kept = x.ID, rows.Count
			st.planIndexScan(&p, x, rows.Sample, homes.Sample)
			return p, nil
		}
		p.spec.Index = 0
	}
	if s.KeyRanges != nil && !st.worthRemoteLookup(s) {
		p.spec.KeyRanges = nil
	}
	if s.Locators != nil || p.spec.HasWholeKeys() && (s.KeyRanges == nil || s.Order.By == read.NoOrder) {
		p.byKey, p.divisible = true, false
		return p, nil
	}
	if t := s.Table; len(s.Key) == 0 || t.Partitions == 1 && !slices.Contains(t.Key[:len(s.Key)], t.Time) {
		// A large table has thousands of shards, and only the sites need to list them.
		lo, hi, nulls := s.Times()
		var groups []schema.GroupID
		groups, p.kept = st.Local.View.ShardGroups(s.Table.Storage(), lo, hi, nulls)
		for _, id := range groups {
			p.groups = append(p.groups, st.Env.Router.Group(id))
		}
		return p, nil
	}
	shards := st.Local.PrefixShards(s)
	p.kept, p.groups = len(shards), st.Env.GroupsWith(nil, shards)
	return p, nil
}

func (st *Statement) planIndexScan(p *scanPlan, x *indexkey.Index, rows, homes []schema.Shard) {
	overflows := slices.ContainsFunc(rows, func(s schema.Shard) bool { return s.ID.Sequence > 0 })
	if x.Placement == indexkey.WithRow || x.Placement == indexkey.InRowPlace && !overflows {
		p.groups = st.Env.GroupsWith(nil, rows)
		return
	}
	p.rowGroups = st.Env.GroupsWith(st.Env.GroupsWith(nil, rows), homes)
	p.groups, p.divisible = st.Env.GroupsWith(nil, homes), false
}

// worthRemoteLookup reports whether looking up all KeyRanges costs less than reading all rows. The
// row counts that leaders have reported may be half a minute old, so a short list is always looked
// up.
func (st *Statement) worthRemoteLookup(s *read.Spec) bool {
	if len(s.KeyRanges) <= vector.MaxRows {
		return true
	}
	rows, _, known := st.Local.View.TableRows(s.Table.Storage())
	return len(s.KeyRanges) <= localscan.MaxUnits && (!known || st.Env.Local.LookupCost(s) <= rows)
}

// Open opens a scan, wherever its groups are led.
func (st *Statement) Open(ctx context.Context, s *read.Spec) (read.Scan, error) {
	p, err := st.planScan(s)
	switch {
	case err != nil:
		return nil, err
	case p.byKey:
		return st.scanKeys(ctx, &p)
	case st.readsHere(ctx, &p):
		if sc, err := st.Local.Open(ctx, &p.spec); !Misrouted(err) {
			return sc, err
		}
	}
	sc := st.newScan(ctx, &p)
	if err := st.scanSites(ctx, sc, &p); err != nil {
		sc.release()
		return nil, err
	}
	return sc, nil
}

// Divisible reports whether a scan needs the rows of other nodes, and can be divided among the
// sites so that each row is found by exactly one.
func (st *Statement) Divisible(s *read.Spec) (bool, error) {
	p, err := st.planScan(s)
	_, isHere := p.followed()
	return err == nil && p.divisible && !isHere, err
}
