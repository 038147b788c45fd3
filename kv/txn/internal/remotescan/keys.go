package remotescan

import (
	"bytes"
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
)

// scanKeys opens a scan of whole primary keys.
func (st *Statement) scanKeys(ctx context.Context, p *scanPlan) (read.Scan, error) {
	s := &p.spec
	codec, err := st.Env.Local.Codec(s.Table)
	if err != nil {
		return nil, err
	}
	fetcher, err := st.newRowFetcher(ctx, s.Table, s.Columns)
	if err != nil {
		return nil, err
	}
	if s.Locators != nil {
		return st.scanLocators(ctx, p, fetcher, st.Local.CurrentLocators(s)), nil
	}
	// A key is looked up at its home. That has the row, or else a stub that names the row's shard.
	sp := layout.Of(s.Table)
	var locators [][]byte
	stubs, packed := false, false
	for _, wanted := range s.RangesOfKey() {
		key := wanted.Equal
		if home, closed := st.Local.HomeShards(s, codec, &sp, key); len(home) > 0 {
			for i := range closed {
				locators = append(locators, localscan.LocatorOf(codec, &closed[i], key))
			}
			locators = append(locators, localscan.LocatorOf(codec, &home[0], key))
			stubs = stubs || sp.KeyCheck != layout.InRowPlace || len(home)+len(closed) > 1
			packed = packed || codec.Packs() && codec.PacksIn(home[0].ID)
		}
	}
	// One row that cannot lie in a part comes from the leader's memory, without the table's descriptor.
	single := len(locators) == 1 && !packed
	if stubs || single {
		values, err := fetcher.values(ctx, locators)
		if err != nil {
			return nil, err
		}
		if single && (len(values[0]) == 0 || !mvcc.IsStub(values[0])) {
			return st.Local.NewRowScan(s, codec, locators[0], values[0]), nil
		}
		if locators, err = st.followStubs(locators, values); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(locators, bytes.Compare) // neighbours share calls and blocks of the store
	return st.scanLocators(ctx, p, fetcher, locators), nil
}

// scanLocators opens a scan of the rows with sorted locators.
func (st *Statement) scanLocators(ctx context.Context, p *scanPlan, fetcher *rowFetcher, locators [][]byte) read.Scan {
	p.kept = len(slices.CompactFunc(slices.Clone(locators), func(a, b []byte) bool { return localscan.ShardOfKey(a) == localscan.ShardOfKey(b) }))
	sc, pending := st.newScan(ctx, p), locators
	sc.lookedUp = p.spec.KeyRanges != nil
	sc.sources = []batchSource{sc.fetchFrom(fetcher, func() ([][]byte, error) {
		next := pending[:min(len(pending), vector.MaxRows)]
		pending = pending[len(next):]
		return next, nil
	})}
	return sc
}

// values returns what the statement sees under each locator: a row, a stub, or nothing. A row is
// whole only if there is a single locator.
func (f *rowFetcher) values(ctx context.Context, locators [][]byte) ([][]byte, error) {
	own, err := f.own.LookUp(locators)
	if err != nil {
		return nil, err
	}
	p := f.env.NewProber(f.point)
	for i, l := range locators {
		group, _, _, err := mvcc.SplitLocator(l)
		if err != nil {
			return nil, err
		}
		if !own.Get(i).Found {
			p.Want(group, l)
		}
	}
	if err := p.Run(ctx); err != nil {
		return nil, err
	}
	values := make([][]byte, len(locators))
	for i, l := range locators {
		if v := own.Get(i); v.Found {
			values[i] = v.Value
		} else if _, values[i], _, err = p.Newest(l); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// followStubs returns the locators of the rows that exist, given the values at their homes.
func (st *Statement) followStubs(homes, values [][]byte) (locators [][]byte, err error) {
	for i, value := range values {
		switch id := localscan.ShardOfKey(homes[i]); {
		case len(value) == 0:
		case !mvcc.IsStub(value):
			locators = append(locators, homes[i])
		case st.Local.View.Closed(id.Table).Bounds(id) != nil: // the stub is out of date
		default:
			s, ok, err := st.Local.FollowStub(value)
			if err != nil {
				return nil, err
			}
			if ok {
				locators = append(locators, append(keys.AppendRowPrefix(nil, s.Group, s.ID), homes[i][keys.RowOffset:]...))
			}
		}
	}
	return locators, nil
}
