package replica

import (
	"context"
	"fmt"

	"github.com/dejaq/fasti/meta/schema"
)

// A group knows the sources of a merge as a move that it sends, and the targets as one that it receives.
// The merge builds the pages and the summary itself, in place of an Export.

// CloseShards makes the group refuse writes to the shards of a move that it sends. It waits for the writes
// that it has admitted, and returns the newest commit of each shard.
func (mv Mover) CloseShards(ctx context.Context, id schema.Timestamp) ([]schema.Timestamp, error) {
	g := mv.g
	l, err := g.current(ctx)
	if err != nil {
		return nil, err
	}
	v := g.Moves().find(id)
	if v == nil {
		return nil, fmt.Errorf("%w: group %d is not sending it", ErrMoveStep, g.id)
	}
	if err := l.closeAndDrain(ctx, v); err != nil {
		return nil, err
	}
	// These are final, because all admitted writes have ended and no others are admitted.
	commits := make([]schema.Timestamp, len(v.Shards))
	g.LastTS(v.Shards, commits)
	return commits, nil
}

// AppendPair adds a store key and its value to a page for Mover.ReceivePage.
func AppendPair(dst, key, value []byte) []byte {
	return appendBlob(appendBlob(dst, key[groupLen:]), value)
}

// MergeSummary returns the summary with which Mover.Install creates the targets of a merge. They have only
// the newest version of each row, so the group will refuse reads from before their last commits.
func MergeSummary(targets []ShardStat) []byte {
	var newest schema.Timestamp
	var states []byte
	for _, s := range targets {
		newest = max(newest, s.LastTS)
		states = appendBlob(states, appendShardState(nil, &shardState{maxRows: s.MaxRows, rows: s.Rows, bytes: s.Bytes, lastTS: s.LastTS, openRev: s.OpenRev}))
	}
	return append(appendUint64s(nil, uint64(newest), uint64(newest)), states...)
}
