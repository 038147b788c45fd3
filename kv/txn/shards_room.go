package txn

import (
	"context"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// A lease moves its rows to a later slice, and needs room in that slice's shard. This file saves the round
// trip of that reservation in two ways. If the shard is large, the commit finds the room. Otherwise the lease
// expects the shard that the last lease has used, and reserves there while it locks its rows.

// statementsPerShard is how many statements like the present one must fit into a shard for the
// statement to skip its reservation. About one in that many commits then fails, because it reaches the
// row limit.
const statementsPerShard = 1000

// leavesRoomToCommit reports whether n more rows of a target can skip their reservation. That suits a
// small statement that is run again after a conflict. The second run has Early, and makes the
// reservation.
func (w *table) leavesRoomToCommit(tg *target, n int) bool {
	// A reservation costs no round trip at a local leader, and a shard that is full would refuse the commit.
	if tg.overflowed || tg.shard.State == schema.ShardFull || tg.list.Group.Local() != nil {
		return false
	}
	return w.unseen && n <= statementIDs ||
		w.t.CallerRetries && !w.t.Early && !w.inserting && int64(n)-tg.granted <= w.tbl.MaxRows/statementsPerShard
}

// destinations has the shards to which updates have last moved rows. Tables share its slots.
type destinations [64]atomic.Pointer[schema.ShardID]

func (d *destinations) of(storage schema.TableID) *atomic.Pointer[schema.ShardID] {
	return &d[int(storage)%len(d)]
}

// roomAhead is a reservation that a statement makes before it knows where its rows go. If they go elsewhere,
// the room is released with the transaction.
type roomAhead struct {
	list  *writebuf.Buffer
	shard schema.ShardID
	// granted is the part of wanted that the leader has reserved, and no target has taken yet.
	wanted, granted int64
}

// predictRoom returns the reservation that should accompany the locks of some rows, or nil. Each update pays
// for only one prediction, so statements that move no rows soon stop making them.
func (w *table) predictRoom(rows int) *roomAhead {
	t := w.t
	if w.tbl.MaxRows == 0 || !t.db.hasLockedRows() || t.provisional != nil || t.RowLocks.statement.room != nil {
		return nil
	}
	last := t.db.destinations.of(w.tbl.Storage()).Swap(nil)
	if last == nil || last.Table != w.tbl.Storage() {
		return nil
	}
	shards := t.db.opts.Cluster.View().Slice(last.Table, last.Start, last.Partition)
	if len(shards) == 0 || t.db.leader(shards[len(shards)-1].Group).Local() != nil {
		return nil
	}
	s := shards[len(shards)-1]
	t.register() // a leader asks this node whether the holder of a reservation is still open
	t.RowLocks.statement.room = &roomAhead{list: t.buffer(s.Group), shard: s.ID, wanted: int64(rows)}
	return t.RowLocks.statement.room
}

// reserve makes the reservation. A failure does not matter, because the insert then asks again.
func (r *roomAhead) reserve(ctx context.Context, t *Txn) {
	request := []route.Reservation{{Shard: r.shard, Rows: r.wanted}}
	if r.list.Group.Reserve(ctx, t.id, request) == nil && request[0].Rows > 0 {
		r.granted, r.list.Reserved = request[0].Rows, true
	}
}

// useRoomAhead gives a target what the statement has reserved in its shard, and notes the shard for the next lease.
func (w *table) useRoomAhead(tg *target) {
	if r := w.t.RowLocks.statement.room; r != nil && r.list == tg.list && r.shard == tg.shard.ID {
		tg.grant(r.granted)
		r.granted = 0
	}
	if !w.inserting && w.t.db.shared() {
		w.t.db.destinations.of(w.tbl.Storage()).Store(new(tg.shard.ID))
	}
}
