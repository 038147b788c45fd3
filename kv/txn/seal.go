package txn

import (
	"context"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// startSealer starts the background job that packs idle shards and writes their segments.
func (db *DB) startSealer() {
	o := &db.opts
	db.Leaders.Sealer = seal.Start(sealCoordinator{db}, seal.Options{
		Data: o.Data, Quiet: o.SealQuiet, PackRows: o.packRows, SegmentRows: o.SealRows,
		AddRows: o.sealAdded, GroupRows: o.groupRows, CompactRows: o.freedRows,
		HotWrites: o.hotWrites, Heads: db.local.Columns.Heads, Background: db.Background(), IsTracked: db.isTracked,
		NewestTimestamp: db.readers.last,
	})
}

// sealCoordinator implements seal.Coordinator.
type sealCoordinator struct{ db *DB }

func (c sealCoordinator) Table(storage schema.TableID) *schema.Table { return c.db.opts.Table(storage) }
func (c sealCoordinator) Codec(t *schema.Table) (*mvcc.Codec, error) { return c.db.codec(t) }
func (c sealCoordinator) View() *cluster.View                        { return c.db.opts.Cluster.View() }

func (c sealCoordinator) LedGroups() []*replica.Group { return c.db.Leaders.LedHere() }

func (c sealCoordinator) Dropped(storage schema.TableID) bool   { return c.db.Leaders.Gone.Has(storage) }
func (c sealCoordinator) CheckDiskSpace(g schema.GroupID) error { return c.db.opts.Room(g) }

func (c sealCoordinator) Horizon(storage schema.TableID) schema.Timestamp {
	return c.db.tableHorizon().Of(storage)
}

func (c sealCoordinator) CompactRows(ctx context.Context, storage schema.TableID, withEntries bool) error {
	kinds := []keys.Kind{keys.KindRow, keys.KindPart}
	if withEntries || len(c.db.opts.Cluster.View().Merged(storage)) > 0 { // merges have replaced the index entries too
		kinds = append(kinds, keys.KindIndex)
	}
	return c.db.Leaders.CompactKinds(ctx, storage, kinds...)
}

func (c sealCoordinator) BeginRead(ctx context.Context, g schema.GroupID, storage schema.TableID) (_ *seal.Read, err error) {
	db := c.db
	t := db.Begin(ReadCommitted)
	rollback := func() { _ = t.Rollback(context.WithoutCancel(ctx)) } // it has written nothing
	defer func() {
		if err != nil {
			rollback()
		}
	}()
	if err := t.Statement(ctx); err != nil {
		return nil, err
	}
	// Transactions that are open now will insert rows with IDs above the horizon. Those that have
	// ended have committed below the next timestamp, which is why a second one is taken.
	horizon := c.Horizon(storage)
	if err := t.Statement(ctx); err != nil {
		return nil, err
	}
	mark := db.opts.Data.Mark()
	if err := t.statement().local().Barrier(ctx, g, 0); err != nil {
		return nil, err
	}
	snap := db.opts.Host.Rows().Snapshot(mark, func(id schema.GroupID) bool { return id == g }, 0, t.Snapshot.readTS)
	return &seal.Read{
		Snapshot: snap, Timestamp: t.Snapshot.readTS, Horizon: horizon,
		Emptied: func(storage schema.TableID) bool { return db.Leaders.Emptied.Since(storage, t.Snapshot.moment) },
		End: func() error {
			defer rollback()
			return snap.Close()
		},
	}, nil
}
