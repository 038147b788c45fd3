package txn

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// scanPlan says where in a cluster a scan has to read.
type scanPlan struct {
	// scan has the Spec without an index or a list of keys that will not be used.
	scan  *Scan
	point readPoint
	// groups are those to ask first. rowGroups are all that a scan of an index on one node would use.
	groups, rowGroups []*route.Group
	// byKey means that the scan looks up whole primary keys. Its groups are found on the way.
	byKey bool
	// divisible means that each row is found within its own group.
	divisible bool
}

// local reports whether this node leads all that the scan reads.
func (p *scanPlan) local() bool {
	remote := func(g *route.Group) bool { return g.Local() == nil }
	return !slices.ContainsFunc(p.groups, remote) && !slices.ContainsFunc(p.rowGroups, remote)
}

func (t *Txn) planScan(ctx context.Context, s Spec) (p scanPlan, err error) {
	sc, err := t.newScan(ctx, s)
	if err != nil {
		return p, err
	}
	if err := t.checkTable(s.Table); err != nil {
		return p, err
	}
	p = scanPlan{scan: sc, point: t.readPoint(s.Table.Storage()), divisible: true}
	if s.Index != 0 {
		x, rows, homes, err := t.indexShards(sc)
		if err != nil {
			return p, err
		}
		if x != nil {
			p.point.index, sc.kept = x.ID, len(rows)
			t.planIndexScan(&p, x, rows, homes)
			return p, nil
		}
		sc.spec.Index = 0
	}
	if s.KeyIn != nil && !t.worthRemoteLookup(&s) {
		sc.spec.KeyIn = nil
	}
	fixed := len(s.Key)
	if sc.spec.KeyIn != nil {
		fixed++
	}
	if fixed > 0 && fixed == len(s.Table.Key) {
		p.byKey, p.divisible = true, false
		return p, nil
	}
	if len(s.Key) == 0 {
		// A large table has thousands of shards, and only the sites need to list them.
		lo, hi, nulls := s.times()
		var groups []schema.GroupID
		groups, sc.kept = t.view.ShardGroups(s.Table.Storage(), lo, hi, nulls)
		for _, id := range groups {
			p.groups = append(p.groups, t.db.leader(id))
		}
		return p, nil
	}
	shards, err := t.keep(ctx, sc)
	sc.kept, p.groups = len(shards), t.db.groupsWith(nil, shards)
	return p, err
}

func (t *Txn) planIndexScan(p *scanPlan, x *index, rows, homes []schema.Shard) {
	overflows := slices.ContainsFunc(rows, func(s schema.Shard) bool { return s.ID.Sequence > 0 })
	if x.homing == entryLocal || x.homing == entryPlace && !overflows {
		p.groups = t.db.groupsWith(nil, rows)
		return
	}
	p.rowGroups = t.db.groupsWith(t.db.groupsWith(nil, rows), homes)
	if ranges := p.scan.spec.Ranges; x.homing == entryIndex && len(ranges) < layout.KeyPartitions {
		// A lookup of a few unique keys needs only the shards to which they hash.
		sp, cut := layout.Of(p.scan.spec.Table), Scan{spec: p.scan.spec}
		for i := range ranges {
			x.cut(&cut, &ranges[i], homes, &sp)
		}
		homes = homes[:0:0]
		for _, u := range cut.units {
			homes = append(homes, schema.Shard{ID: u.first, Group: u.group})
		}
	}
	p.groups, p.divisible = t.db.groupsWith(nil, homes), false
}

// worthRemoteLookup is worthLookup from the counts that leaders have reported. These may be half a
// minute old, so a short list is always looked up.
func (t *Txn) worthRemoteLookup(s *Spec) bool {
	if len(s.KeyIn) <= vector.MaxRows {
		return true
	}
	rows, _, known := t.view.TableRows(s.Table.Storage())
	return len(s.KeyIn) <= maxUnits && (!known || t.db.lookupCost(s) <= rows)
}

// scanCluster is Scan when groups may be led elsewhere.
func (t *Txn) scanCluster(ctx context.Context, s Spec) (*Scan, error) {
	p, err := t.planScan(ctx, s)
	switch {
	case err != nil:
		return nil, err
	case p.byKey:
		return p.scan, t.scanKeys(ctx, p.scan)
	case p.local():
		if sc, err := t.scanHere(ctx, p.scan.spec); !Misrouted(err) {
			return sc, err
		}
	}
	return p.scan, t.scanSites(ctx, &p)
}

// scanKeys opens a scan of whole primary keys.
func (t *Txn) scanKeys(ctx context.Context, sc *Scan) error {
	s := &sc.spec
	fetcher, err := t.newRowFetcher(ctx, s.Table, s.Columns)
	if err != nil {
		return err
	}
	wanted := [][]vector.Datum{s.Key}
	if s.KeyIn != nil {
		wanted, sc.lookedUp = wanted[:0], true
		for _, v := range s.KeyIn {
			wanted = append(wanted, append(slices.Clip(s.Key), v))
		}
	}
	// A key is looked up at its home. That has the row, or else a stub that names the row's shard.
	sp := layout.Of(s.Table)
	var locators [][]byte
	stubs, packed := false, false
	for _, key := range wanted {
		if home := t.homeShards(sc, &sp, key); len(home) > 0 {
			locators = append(locators, rowOf(sc.codec, &home[0], key).locator)
			stubs = stubs || sp.KeyCheck != layout.InRowPlace || len(home) > 1
			packed = packed || sc.codec.Packs() && sc.codec.PacksIn(home[0].ID)
		}
	}
	// One row that cannot lie in a part comes from the leader's memory, without the table's descriptor.
	single := len(locators) == 1 && !packed
	if stubs || single {
		values, err := fetcher.values(ctx, locators)
		if err != nil {
			return err
		}
		if single && (len(values[0]) == 0 || !mvcc.IsStub(values[0])) {
			sc.row, sc.kept = &oneRow{locators[0], values[0]}, 1
			return nil
		}
		if locators, err = t.followStubs(locators, values); err != nil {
			return err
		}
	}
	slices.SortFunc(locators, bytes.Compare) // neighbours share calls and blocks of the store
	sc.kept = len(slices.CompactFunc(slices.Clone(locators), func(a, b []byte) bool { return shardOfKey(a) == shardOfKey(b) }))
	sc.remote = t.newRemoteScan(ctx)
	sc.remote.sources = []batchSource{sc.remote.fetchFrom(fetcher, func() ([][]byte, error) {
		n := min(len(locators), vector.MaxRows)
		next := locators[:n]
		locators = locators[n:]
		return next, nil
	})}
	return nil
}

// values returns what the statement sees under each locator: a row, a stub, or nothing. A row is
// whole only if there is a single locator.
func (f *rowFetcher) values(ctx context.Context, locators [][]byte) ([][]byte, error) {
	own, err := f.ownVersions(locators)
	if err != nil {
		return nil, err
	}
	p := f.db.remoteProber(f.point)
	for i, l := range locators {
		group, _, _, err := mvcc.SplitLocator(l)
		if err != nil {
			return nil, err
		}
		if _, written := own.get(i); !written {
			p.want(group, l)
		}
	}
	if err := p.run(ctx); err != nil {
		return nil, err
	}
	values := make([][]byte, len(locators))
	for i, l := range locators {
		var written bool
		if values[i], written = own.get(i); !written {
			values[i] = p.found[string(l)].value
		}
	}
	return values, nil
}

// followStubs returns the locators of the rows that exist, given the values at their homes.
func (t *Txn) followStubs(homes, values [][]byte) (locators [][]byte, err error) {
	for i, value := range values {
		switch {
		case len(value) == 0:
		case !mvcc.IsStub(value):
			locators = append(locators, homes[i])
		default:
			id, err := mvcc.StubShard(value)
			if err != nil {
				return nil, err
			}
			if s, ok := t.view.Shard(id); ok && s.State.Live() {
				locators = append(locators, movedLocator(homes[i], &s))
			}
		}
	}
	return locators, nil
}

// scanError gives the error of opening a scan its final form, and marks the statement for a
// restart if a later snapshot would do.
func (t *Txn) scanError(tbl *schema.Table, err error) error {
	switch {
	case errors.Is(err, errForgotten):
		return &PastError{Table: tbl}
	case errors.Is(err, ErrTableGone):
		t.outdated = t.outdated || t.isolation == ReadCommitted
	}
	return err
}
