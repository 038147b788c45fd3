package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/internal/remotescan"
	"github.com/dejaq/fasti/kv/internal/txnerr"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// emptyTimeout bounds how long the removal of a table's shards goes on, once it has
// begun, whatever becomes of the statement that wants it.
const emptyTimeout = time.Minute

// DropTable removes the rows and shards of a storage that no table of the catalog has any
// more. It waits for the transactions of this node that write it. Scans of statements that
// were planned before return ErrTableGone. A former storage is only removed once no snapshot needs it.
func (db *DB) DropTable(ctx context.Context, id schema.TableID) error {
	// The last line of defence against a caller that is wrong about the outcome of a commit.
	if t := db.opts.Table(id); t != nil {
		return fmt.Errorf("txn: refusing to drop storage %d, which holds the rows of table %s", id, t.Name)
	}
	if db.spareFormer(ctx, id) {
		return nil
	}
	return db.clear(ctx, id, func() {
		db.codecs.Delete(id)
		db.gone.note(id)
	})
}

// Retire keeps statements that were planned before from storages that no table has any
// more, which DropTable then removes.
func (db *DB) Retire(storages ...schema.TableID) {
	for _, id := range storages {
		db.gone.note(id)
	}
}

// Truncate removes all rows and shards of a table, which stays. It waits for the
// transactions of this node that write the table; those that begin to write it
// meanwhile wait for it. Scans of statements that have begun return ErrTableGone.
// Once it has begun to remove shards, the end of ctx does not stop it.
func (db *DB) Truncate(ctx context.Context, t *schema.Table) error {
	return db.clear(ctx, t.Storage(), func() {})
}

// clear removes all rows and shards of a storage, and calls first before any is out of
// sight.
func (db *DB) clear(ctx context.Context, id schema.TableID, first func()) error {
	if db.closed.Load() {
		return ErrClosed
	}
	locks := db.newHolder()
	if err := db.tables.Lock(ctx, locks, id, tablelock.AccessExclusive, 0, true); err != nil {
		return err
	}
	defer db.unlockTables(locks, tablelock.All)
	first()
	return db.empty(ctx, id)
}

// empty removes all shards of a table: first from sight, then from their groups, then
// from the metadata. Its steps may be repeated.
func (db *DB) empty(ctx context.Context, id schema.TableID) error {
	shards := db.opts.Cluster.View().AllShards(id)
	if len(shards) == 0 {
		return nil
	}
	ids := make([]schema.ShardID, len(shards))
	for i, s := range shards {
		ids[i] = s.ID
	}
	groups := db.groupsOf(id)
	if err := db.settleStorage(ctx, groups, id); err != nil {
		return err
	}
	db.states.forget(id)
	// Half of it is no state to stop in: the table would take no rows.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), emptyTimeout)
	defer cancel()
	rev, err := db.opts.Cluster.SetShardState(ctx, ids, schema.ShardDropping)
	if err != nil {
		return err
	}
	if err := db.announce(ctx, rev); err != nil {
		return err
	}
	db.emptied.Record(id) // before any row goes
	if _, err := db.maintain(ctx, groups, task{kind: taskDropTable, rev: rev, storage: id}); err != nil {
		return err
	}
	if rev, err = db.opts.Cluster.DropTable(ctx, id); err != nil {
		return err
	}
	return db.announce(ctx, rev)
}

// newHolder returns a holder of table locks for work outside any transaction.
func (db *DB) newHolder() *tablelock.Holder {
	id := db.ids.Next()
	return &tablelock.Holder{Session: replica.SessionID(0).Or(id), Txn: id}
}

// CatchUp waits until what was committed is carried out in all groups.
func (db *DB) CatchUp(ctx context.Context) error { return db.settle(ctx, db.allGroups()) }

// CatchUpWith is CatchUp for one storage. It works while other groups have no leader.
func (db *DB) CatchUpWith(ctx context.Context, storage schema.TableID) error {
	if err := db.Sync(ctx); err != nil {
		return err
	}
	return db.settleStorage(ctx, db.groupsOf(storage), storage)
}

// settle waits until what was committed is carried out in groups: a commit that
// came after the end of its table would bring rows into the next shard of that name.
func (db *DB) settle(ctx context.Context, groups []*route.Group) error {
	return db.settleStorage(ctx, groups, 0)
}

// settleStorage is settle for the commits that write one storage, or any for 0.
func (db *DB) settleStorage(ctx context.Context, groups []*route.Group, storage schema.TableID) error {
	var t Txn // holds the timestamp, which would be too old when it has been collected at
	db.readers.enter(&t)
	defer db.readers.leave(&t)
	ts, err := db.Now(ctx)
	if err != nil {
		return err
	}
	return db.readBarriers(ctx, groups, storage, ts)
}

func (db *DB) readBarriers(ctx context.Context, groups []*route.Group, storage schema.TableID, ts schema.Timestamp) error {
	return txnerr.FromGroup(remotescan.InParallel(ctx, len(groups), func(ctx context.Context, i int) error {
		if db.opts.Cluster.View().Level() < cluster.LevelTableBarrier {
			return groups[i].ReadBarrier(ctx, ts)
		}
		return groups[i].TableBarrier(ctx, ts, storage)
	}))
}

// gone remembers the storages that were dropped last: a statement that was planned before
// finds no shards of them, which must not pass for a table without rows. A later one may
// take the place of an earlier, but not before hundreds of others were dropped while a
// statement was about to begin.
type gone [1024]atomic.Uint64

func (g *gone) at(id schema.TableID) *atomic.Uint64 { return &g[uint(id)%uint(len(g))] }

func (g *gone) note(id schema.TableID) { g.at(id).Store(uint64(id)) }

func (g *gone) has(id schema.TableID) bool { return g.at(id).Load() == uint64(id) }

// noteIndex remembers an index together with its storage. After TRUNCATE or a rewrite, the kept storage
// loses its indexes, while the table's new storage has them under the same IDs.
func (g *gone) noteIndex(storage, index schema.TableID) {
	g.at(index).Store(uint64(storage)<<32 | uint64(index))
}

func (g *gone) hasIndex(storage, index schema.TableID) bool {
	return g.at(index).Load() == uint64(storage)<<32|uint64(index)
}

// Recover finishes what dead coordinators have left halfway: it removes the shards of storages for
// which exists is false, and those that were being dropped or had expired. It returns ErrBusy for
// the tables of an unfinished decision.
func (db *DB) Recover(ctx context.Context, exists func(schema.TableID) bool) error {
	view := db.opts.Cluster.View()
	isUndecided, err := db.undecidedStorages(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, id := range view.Tables() {
		switch {
		case isUndecided(id):
			errs = append(errs, ErrBusy)
		case !exists(id):
			errs = append(errs, db.DropTable(ctx, id))
		case view.IsRemovingShards(id) && db.isPublic(id): // a temporary table is its session's business
			errs = append(errs, db.finishRemoval(ctx, id))
		}
		if !isUndecided(id) && db.isPublic(id) && db.hasExpiredSlices(id) {
			errs = append(errs, db.finishTrim(ctx, id))
		}
	}
	return errors.Join(errs...)
}

// finishRemoval removes the shards of a table that are on their way out. A living coordinator that
// is removing them holds the table's lock, so they are gone once this one has it.
func (db *DB) finishRemoval(ctx context.Context, id schema.TableID) error {
	locks := db.newHolder()
	if err := db.lockForUpkeep(ctx, locks, id, tablelock.YieldTime); err != nil {
		return err
	}
	defer db.unlockTables(locks, tablelock.All)
	if has(db.opts.Cluster.View().AllShards(id), schema.ShardDropping) {
		return db.empty(ctx, id)
	}
	if err := db.removeExpired(ctx, id); err != nil {
		return err
	}
	return db.clearSegments(ctx, id)
}

// finishTrim is FinishDrop for Recover, which must not wait long for a table.
func (db *DB) finishTrim(ctx context.Context, id schema.TableID) error {
	err := db.FinishDrop(ctx, id, Locking{Timeout: tablelock.YieldTime})
	if errors.Is(err, replica.ErrLockTimeout) || errors.Is(err, ErrTableGone) {
		return ErrBusy
	}
	return err
}

func has(shards []schema.Shard, state schema.ShardState) bool {
	return slices.ContainsFunc(shards, func(s schema.Shard) bool { return s.State == state })
}
