package txn

import (
	"context"
	"errors"
	"fmt"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// This file lets transactions cope with shards that change their group (package move). That happens
// only under a table lock that excludes writers, so a writer has to check just once, after its own lock.

var errMoved = fmt.Errorf("%w: its rows have moved to another group", ErrTableGone)

// followMoves gives a statement that has locked a table the present groups of the shards. A newer
// view serves an older snapshot too, because shards move with their history.
func (s statement) followMoves(ctx context.Context) error {
	t := s.t
	if t.Snapshot.view.PlacementRev() == t.db.opts.Cluster.View().PlacementRev() {
		return nil
	}
	view, err := t.db.awaitViews(ctx, 0)
	if err == nil {
		t.Snapshot.view = view
	}
	return err
}

// checkGroup restarts a statement that has found a row before its shard has moved or merged.
func (s statement) checkGroup(id schema.ShardID, found schema.GroupID) error {
	if s.t.Snapshot.view.PlacementRev() == 0 {
		return nil
	}
	// A move changes the shard's group, and a merge changes its ID.
	if now, ok := s.t.Snapshot.view.CurrentShard(id); ok && (now.Group != found || now.ID != id) {
		s.t.outdated = true
		return errMoved
	}
	return nil
}

// locateToLock is locate for a row that is only locked. It follows a row that has moved or merged since
// the statement found it, because a cursor cannot restart. The new place serves the lock's check just as
// well: a move carries the row's history along, and a merge takes only versions that every snapshot sees.
func (w *table) locateToLock(locator []byte, last *located) (located, error) {
	if view := w.t.Snapshot.view; view.PlacementRev() != 0 {
		if group, shard, key, err := mvcc.SplitLocator(locator); err == nil {
			if now, ok := view.CurrentShard(shard); ok && (now.Group != group || now.ID != shard) {
				locator = append(keys.AppendRowPrefix(nil, now.Group, now.ID), key...)
			}
		}
	}
	return w.locate(locator, last)
}

// Safepoint returns a timestamp below which no transaction of the cluster reads. It is 0 on a single node.
func (db *DB) Safepoint() schema.Timestamp { return schema.Timestamp(db.peers.safepoint.Load()) }

// Horizon returns a timestamp below which no transaction reads, on a single node too.
func (db *DB) Horizon(ctx context.Context) (schema.Timestamp, error) {
	// The horizon of an idle node rises only with a statement.
	tx := db.Begin(ReadCommitted)
	err := errors.Join(tx.Statement(ctx), tx.Rollback(ctx))
	return db.horizon(), err
}

// ReadGroup begins a read of a group that this node leads, at a new timestamp. The caller calls its End.
func (db *DB) ReadGroup(ctx context.Context, group schema.GroupID) (*seal.Read, error) {
	return sealCoordinator{db}.BeginRead(ctx, group, 0)
}

// CheckDiskSpace returns an error if the data of a group must not grow.
func (db *DB) CheckDiskSpace(group schema.GroupID) error { return db.opts.Room(group) }
