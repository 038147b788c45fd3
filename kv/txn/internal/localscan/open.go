package localscan

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/scan/colscan"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Open opens a scan of groups that this node leads.
func (sn *Snapshot) Open(ctx context.Context, spec *read.Spec) (read.Scan, error) {
	if n := len(spec.Key); n > 0 && n == len(spec.Table.Key) && spec.Index == 0 && spec.Locators == nil && sn.Scope == nil {
		return sn.openKey(ctx, spec)
	}
	sc, err := sn.OpenUnits(ctx, spec)
	if err != nil {
		return nil, err
	}
	return sc, nil
}

// OpenUnits is Open without the shortcut for a single key.
func (sn *Snapshot) OpenUnits(ctx context.Context, spec *read.Spec) (*Scan, error) {
	codec, err := sn.Env.Codec(spec.Table)
	if err != nil {
		return nil, err
	}
	sc := sn.newScan(ctx, spec, codec)
	mark, indexed, movesBegun := sn.Env.Data.Mark(), false, sn.Env.Host.MovesBegun()
	sc.moves = sn.Env.Host.Moves(spec.Table.Storage())
	if spec.Index != 0 {
		indexed, err = sn.useIndex(ctx, sc)
	}
	if !indexed && err == nil {
		err = sn.useRows(ctx, sc)
	}
	if err == nil {
		err = sn.takeSnapshot(ctx, sc, mark)
	}
	if err != nil {
		return nil, err
	}
	if sn.Env.Host.MovesBegun() != movesBegun { // the snapshot may have copies that the units do not avoid
		if err := sc.Close(); err != nil {
			return nil, err
		}
		return sn.OpenUnits(ctx, spec)
	}
	return sc, nil
}

// openKey opens a scan of one whole primary key.
func (sn *Snapshot) openKey(ctx context.Context, spec *read.Spec) (read.Scan, error) {
	tbl, sp, mark := spec.Table, layout.Of(spec.Table), sn.Env.Data.Mark()
	codec, err := sn.Env.Codec(tbl)
	if err != nil {
		return nil, err
	}
	own, err := sn.Owner.OwnWrites(ctx, tbl.Storage())
	if err != nil {
		return nil, err
	}
	shards, err := sn.shardOfRow(ctx, spec, codec, &sp, own)
	if err != nil {
		return nil, err
	}
	var locator, value []byte
	if len(shards) > 0 {
		sh := &shards[0]
		locator = LocatorOf(codec, sh, spec.Key)
		if err := sn.KeyBarrier(ctx, sh.Group, sh.ID, locator[keys.RowOffset:]); err != nil {
			return nil, err
		}
		if codec.Packs() && codec.PacksIn(sh.ID) { // only a scanner can take a row out of a part
			sc := sn.newScan(ctx, spec, codec)
			sc.own = own
			sc.cutRows(shards)
			if err := sn.takeSnapshot(ctx, sc, mark); err != nil {
				return nil, err
			}
			return sc, nil
		}
		if value, err = sn.valueOf(locator, own, sh); err != nil {
			origin := read.Origin{Host: sn.Env.Host, Table: tbl, First: sh.ID, Last: sh.ID}
			return nil, origin.Explain(err)
		}
	}
	if err := sn.Owner.Verify(ctx, tbl, 0, mark, nil); err != nil {
		return nil, err
	}
	return sn.NewRowScan(spec, codec, locator, value), nil
}

func (sn *Snapshot) newScan(ctx context.Context, spec *read.Spec, codec *mvcc.Codec) *Scan {
	return &Scan{
		ctx: ctx, env: sn.Env, spec: *spec, codec: codec, at: sn.At, view: sn.View, known: sn.View.ShardCount(spec.Table.Storage()),
		singleSlices: sn.Scope != nil && sn.Scope.SingleSlices,
	}
}

// useRows passes the barriers and finds the units of a scan without an index.
func (sn *Snapshot) useRows(ctx context.Context, sc *Scan) (err error) {
	if sc.own, err = sn.Owner.OwnWrites(ctx, sc.spec.Table.Storage()); err != nil {
		return err
	}
	s := &sc.spec
	if s.Locators != nil {
		return sn.lookUpLocators(ctx, sc, sn.CurrentLocators(s))
	}
	if s.KeyRanges != nil && s.HasWholeKeys() && s.Order.By == read.NoOrder && sn.Scope == nil {
		if sn.worthWholeKeys(s) {
			return sn.lookUpWholeKeys(ctx, sc)
		}
		s.KeyRanges = nil
	}
	if sc.isSeries = colscan.IsSeries(s, sc.codec) && sc.hasFewOwnWrites(); sc.isSeries {
		sc.dropKeyRange()
	}
	bySlices := s.Order.By == read.SliceOrder || s.Order.By == read.KeyOrder && slices.Index(s.Table.Key, s.Table.Time) == 0
	if bySlices && (len(s.Key) == 0 || len(s.Key) < len(s.Table.Key)) {
		if set, ok := sn.unlistedSet(s); ok {
			sc.cutInSliceOrder(set)
			return sn.readFrom(ctx, sc, set.Sample)
		}
	}
	shards, err := sn.keep(ctx, sc)
	if err != nil {
		return err
	}
	if err := sn.readFrom(ctx, sc, shards); err != nil {
		return err
	}
	shards = sc.keepInstants(sc.pruneOverflow(shards))
	if bySlices {
		sc.cutInSliceOrder(listedSet(shards))
		return nil
	}
	if sc.isSeries {
		sc.cutRows(sc.shardsWithSeries(shards))
		return nil
	}
	if s.Order.By == read.KeyOrder || s.HasKeys() {
		return sn.cutKeys(sc, shards)
	}
	if s.Pieces != nil && s.Table.Sliced() && sc.storedRows(shards) >= s.Pieces.Rows {
		sc.cutPieces(shards, sn.foreignSlices(sc))
		return nil
	}
	sc.cutRows(shards)
	return nil
}

// takeSnapshot gives a scan that has passed its barriers a snapshot of the store, and verifies it.
// After an error the scan is closed.
func (sn *Snapshot) takeSnapshot(ctx context.Context, sc *Scan, mark store.Mark) error {
	var reads func(schema.GroupID) bool // nil stands for all groups
	if sc.groups != nil {
		reads = sc.reads
	}
	sc.snap = sn.Env.Host.Rows().Snapshot(mark, reads, sc.spec.Table.Storage(), sc.at)
	var index schema.TableID
	if sc.index != nil {
		index = sc.spec.Index
	}
	if err := sn.Owner.Verify(ctx, sc.spec.Table, index, mark, sc.groups); err != nil {
		return errors.Join(err, sc.Close())
	}
	return nil
}
