package jobs

import (
	"context"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// LoadingKey returns the advisory lock that a session holds from the moment at which it loads the jobs of a dump
// into a database. No database has the ID in the key, so an application cannot take it.
func LoadingKey(database schema.ObjectID) txn.AdvisoryKey {
	return txn.AdvisoryKey{N: int64(database), Pair: true, Database: schema.NewID}
}

// CheckNotLoading fails while a session holds the LoadingKey of a database, whose tables may then lack rows.
func CheckNotLoading(ctx context.Context, db *txn.DB, database schema.ObjectID) error {
	locks := db.Advisory(0, func() {})
	defer locks.Close()
	isFree, err := locks.Lock(ctx, nil, LoadingKey(database), true, replica.SkipLocked, 0)
	if err == nil && !isFree {
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "the job does not run until the session that loads a dump has ended")
	}
	return err
}
