package txn

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn/internal/lookahead"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// maxShardsAhead is the most shards of one table that are created ahead. A writer that needs more at
// once shares the cost among them already.
const maxShardsAhead = 16

// openShardsAhead creates and opens the wanted shards of tbl together with the same shards of the
// tables that will probably need them next (package lookahead). It may do nothing, so the caller has
// to create the shards that are still missing afterwards.
//
// Only a node that is alone looks ahead. In a cluster a table's first shard decides its placement, which
// should wait until the table's foreign keys and the load of the nodes are known.
func (db *DB) openShardsAhead(ctx context.Context, tbl *schema.Table, want []schema.ShardID) error {
	// An overflow shard says nothing about other tables.
	isOverflow := func(id schema.ShardID) bool { return id.Sequence > 0 }
	if db.opts.TablesFrom == nil || db.shared() || len(want) > maxShardsAhead || slices.ContainsFunc(want, isOverflow) {
		return nil
	}
	candidates, catalogRev := db.opts.TablesFrom(tbl.ID)
	// Compared after the revision was read, so that the condition on that revision covers tbl too.
	if committed := db.opts.Table(tbl.Storage()); committed == nil || committed.Version != tbl.Version {
		return nil
	}
	// Only a writer of a table creates its shards, so that none is opened after DROP TABLE has removed them (X6).
	holder := db.newHolder()
	holder.IsBrief = true
	defer db.unlockTables(holder, tablelock.All)
	view := db.opts.Cluster.View()
	take := func(t *schema.Table) bool {
		isMissing := func(id schema.ShardID) bool {
			id.Table = t.Storage()
			_, exists := view.Shard(id)
			return !exists
		}
		return slices.ContainsFunc(want, isMissing) && !view.IsUnverified(t.Storage()) &&
			db.tables.LockIfFree(holder, t.Storage(), tablelock.RowExclusive, 0)
	}
	others := db.lookahead.Predict(tbl, lookahead.Tables{Candidates: candidates, IsUnwritten: db.isUnwritten, Take: take})
	if len(others) == 0 {
		return nil
	}
	others = append(others, tbl)
	err := db.openSameShards(ctx, others, want, catalogRev)
	// Another table's trouble must not fail this statement. But it should not wait twice for a store that is away.
	if err != nil && ctx.Err() == nil && !errors.Is(err, etcd.ErrUnavailable) {
		db.opts.Logger.Debug("failed to create shards ahead", slog.Int("tables", len(others)), slog.Any("error", err))
		return nil
	}
	return err
}

// isUnwritten reports whether a table that stays in one group exists and has never had a row. It knows
// only the groups that this node leads.
func (db *DB) isUnwritten(t *schema.Table) bool {
	shards := db.opts.Cluster.View().AllShards(t.Storage())
	if len(shards) == 0 {
		return db.opts.Table(t.Storage()) != nil
	}
	g := db.leader(shards[0].Group).Local()
	return g != nil && !slices.ContainsFunc(g.Shards(t.Storage()), func(s replica.ShardStat) bool { return s.LastTS != 0 })
}

// openSameShards creates and opens the wanted shards for each of some tables, which are alike. The
// caller holds their locks.
func (db *DB) openSameShards(ctx context.Context, tables []*schema.Table, want []schema.ShardID, catalogRev int64) error {
	if _, err := db.opts.Cluster.CreateShardsAhead(ctx, tables, want, catalogRev); err != nil {
		return txnerr.FromMetadata(err)
	}
	view := db.opts.Cluster.View()
	var created []schema.Shard
	for _, t := range tables {
		for _, id := range want {
			id.Table = t.Storage()
			if s, ok := view.Shard(id); ok {
				created = append(created, s)
			}
		}
	}
	return db.openInGroups(ctx, created, tables[0].MaxRows, view.Rev())
}
