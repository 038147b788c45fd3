package txn

import (
	"context"
	"fmt"

	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/meta/schema"
)

// This file lets transactions cope with shards that change their group (package move). That happens
// only under a table lock that excludes writers, so a writer has to check just once, after its own lock.

var errMoved = fmt.Errorf("%w: its rows have moved to another group", ErrTableGone)

// followMoves gives a statement that has locked a table the present groups of the shards. A newer
// view serves an older snapshot too, because shards move with their history.
func (s statement) followMoves(ctx context.Context) error {
	t := s.t
	if t.view.PlacementRev() == t.db.opts.Cluster.View().PlacementRev() {
		return nil
	}
	view, err := t.db.awaitViews(ctx, 0)
	if err == nil {
		t.view = view
	}
	return err
}

// checkGroup restarts a statement that has found a row before its shard has moved.
func (s statement) checkGroup(id schema.ShardID, found schema.GroupID) error {
	if s.t.view.PlacementRev() == 0 {
		return nil
	}
	if now, ok := s.t.view.Shard(id); ok && now.Group != found {
		s.t.outdated = true
		return errMoved
	}
	return nil
}

// Safepoint returns a timestamp below which no transaction of the cluster reads. It is 0 on a single node.
func (db *DB) Safepoint() schema.Timestamp { return schema.Timestamp(db.peers.safepoint.Load()) }

// ClearSegments removes the segments of a table whose shards have all left a group.
func (db *DB) ClearSegments(ctx context.Context, group schema.GroupID, storage schema.TableID) error {
	_, err := db.maintain(ctx, []*route.Group{db.leader(group)}, task{kind: taskClearSegments, storage: storage})
	return err
}
