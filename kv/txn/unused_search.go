package txn

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/admission"
	"github.com/dejaq/fasti/kv/internal/remotescan"
	"github.com/dejaq/fasti/kv/internal/txnerr"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const methodStoredIndexes = "site.stored-indexes"

// ReleaseOrphanedIndexes frees the stored entries of indexes that a table does not have. A coordinator
// leaves them behind if it stops during a build or soon after a drop. The result is ErrBusy if the
// caller should try again later.
func (db *DB) ReleaseOrphanedIndexes(ctx context.Context, t *schema.Table) (err error) {
	if db.opts.Cluster.View().Level() < cluster.LevelUpkeepQueries {
		return ErrBusy
	}
	storage := t.Storage()
	var suspects []tableIndex
	for _, g := range db.groupsOf(storage) {
		err := g.Call(ctx, remotescan.Method(methodStoredIndexes), func(w *wire.Writer) { w.Uint(uint64(storage)) }, func(r *wire.Reader) {
			for id := route.ReadTableID(r); id != 0; id = route.ReadTableID(r) {
				if x := (tableIndex{storage, id}); t.Index(id) == nil && !slices.Contains(suspects, x) {
					suspects = append(suspects, x)
				}
			}
		})
		if err != nil {
			return txnerr.FromGroup(err)
		}
	}
	if len(suspects) == 0 {
		return nil
	}
	// An index whose transaction is open is in no descriptor either, but that transaction keeps writers
	// out. So once this lock is granted, the newest descriptor has every suspect that will ever be used.
	tx := db.Begin(ReadCommitted)
	defer func() { err = errors.Join(err, tx.Rollback(ctx)) }()
	if tx.LockTable(ctx, storage, tablelock.RowExclusive, false) != nil || db.isInDoubt.Load() {
		return ErrBusy
	}
	if err := tx.Statement(ctx); err != nil {
		return err
	}
	db.disuse(suspects)
	return nil
}

// serveStoredIndexes lists the indexes of a storage that have entries in a group's store, followed by 0.
// It seeks once for each index of each shard.
func (db *DB) serveStoredIndexes(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	from, to := keys.TableBounds(g.ID(), keys.KindIndex, route.ReadTableID(in))
	if err := in.Done(); err != nil {
		return err
	}
	it, err := db.opts.Data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	const idEnd = keys.RowOffset + 4
	listed := map[uint32]bool{0: true}
	for ctx = db.Admission().Ensure(ctx); it.SeekGE(from) && len(it.Key()) > idEnd; {
		if id := binary.BigEndian.Uint32(it.Key()[keys.RowOffset:]); !listed[id] {
			listed[id] = true
			out.Uint(uint64(id))
		}
		_, from = keys.Bounds(slices.Clone(it.Key()[:idEnd]))
		if err := admission.Pace(ctx); err != nil {
			return err
		}
	}
	out.Uint(0)
	return nil
}
