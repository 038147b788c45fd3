package txn

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	methodHeldLong = "table.held-long"
	// longWrite is the age from which a writer is not expected to end soon. For other holders, such as
	// backups, it is tablelock.YieldTime.
	longWrite = 30 * time.Second
	// One in longWriteOdds attempts waits for a long writer all the same. Otherwise an unbroken series
	// of long loads would stop retention for good.
	longWriteOdds = 10
)

// lockForUpkeep locks a table exclusively for work that can be tried again later, or returns ErrBusy.
// limit is as in lockWait.
//
// New writers queue behind the request, so it is not even made while any node has an old lock on the table.
func (db *DB) lockForUpkeep(ctx context.Context, o *tablelock.Holder, storage schema.TableID, limit time.Duration) error {
	if db.isHeldLong(ctx, storage) {
		return ErrBusy
	}
	return db.lockEverywhere(ctx, o, storage, tablelock.AccessExclusive, 0, lockWait{limit, ErrBusy})
}

func (db *DB) isHeldLong(ctx context.Context, storage schema.TableID) bool {
	if !db.shared() || !db.isPublic(storage) || db.opts.Cluster.View().Level() < cluster.LevelUpkeepQueries {
		return db.isHeldLongHere(storage)
	}
	// The answer is only advice, so a silent node is left to the lock request.
	ctx, cancel := context.WithTimeout(ctx, claimPoll)
	defer cancel()
	var request wire.Writer
	request.Uint(uint64(storage))
	return errors.Is(db.eachNode(ctx, methodHeldLong, request.B), ErrBusy)
}

func (db *DB) isHeldLongHere(storage schema.TableID) bool {
	byWriter, byOther := db.tables.HeldFor(storage)
	return byOther >= tablelock.YieldTime || byWriter >= longWrite && rand.IntN(longWriteOdds) != 0
}

func (db *DB) serveHeldLong(_ context.Context, request []byte) ([]byte, error) {
	r := wire.NewReader(request)
	storage := route.ReadTableID(r)
	if err := r.Done(); err != nil || !db.isHeldLongHere(storage) {
		return nil, err
	}
	return nil, Errors().Encode(ErrBusy)
}
