package txn

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// Expect creates in advance the missing shards for rows that Insert will get. Creating many shards at
// once takes hardly longer than creating one. The batches are as for Insert, and each must stay valid
// until the next.
func (t *Txn) Expect(ctx context.Context, tbl *schema.Table, batches iter.Seq[*vector.Batch]) error {
	w, err := t.writes(ctx, tbl)
	if err != nil {
		return err
	}
	cols, flat := make([]*vector.Vector, len(tbl.Columns)), make([]vector.Scratch, len(tbl.Columns))
	needed := w.route.Hashed
	if tbl.Sliced() {
		needed = append(needed[:len(needed):len(needed)], tbl.Time)
	}
	var unknown []*target
	listed := make(map[*target]bool)
	for b := range batches {
		for _, o := range needed {
			cols[o] = flat[o].Flatten(b.Cols[o], b.Rows())
		}
		for _, u := range w.route.route(cols, b.Rows().Selection()) {
			if !u.to.resolved && !listed[u.to] {
				listed[u.to] = true
				unknown = append(unknown, u.to)
			}
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	return t.fail(w.resolve(ctx, unknown))
}

// resolve finds the shards of the targets that are not known yet, and makes those
// that do not exist.
func (w *table) resolve(ctx context.Context, targets []*target) error {
	var ids []schema.ShardID
	var ownGroup schema.GroupID
	view := w.t.db.opts.Cluster.View()
	for _, tg := range targets {
		id := tg.FirstShard(w.tbl.Storage())
		if have := view.Slice(w.tbl.Storage(), tg.Start, tg.Partition); len(have) > 0 {
			var createIn schema.GroupID
			if id, createIn = w.shardForRows(view, have, 0); id.Tier != tg.Tier {
				return errMoved // a merge that had given up has switched after all
			}
			ownGroup = max(ownGroup, createIn)
		}
		ids = append(ids, id)
	}
	// Creating a shard is an effect of its own, and a change that the commit would take for another's.
	if w.t.provisional != nil && slices.ContainsFunc(ids, func(id schema.ShardID) bool {
		s, ok := view.Shard(id)
		return !ok || s.State == schema.ShardPre
	}) {
		if err := w.t.Confirm(ctx); err != nil {
			return err
		}
	}
	// A transaction in one group commits in one phase, so a new run starts in that group. In a cluster
	// this holds only for the table's first rows: a load in time order would otherwise stay on one node.
	beside := ownGroup
	if beside == 0 && len(w.t.buffered.Buffers) == 1 && (!w.directed || !view.Spread()) {
		beside = w.t.buffered.Buffers[0].Group.ID()
	}
	shards, err := w.t.db.openShards(ctx, w.tbl, ids, beside)
	if err != nil {
		return err
	}
	for i, tg := range targets {
		if err := w.announceClosing(ctx, shards[i].ID); err != nil {
			return err
		}
		w.direct(tg, shards[i])
	}
	return nil
}

// recordSlices tells the metadata of the slices in merged ranges that are getting their first rows.
func (w *table) recordSlices(ctx context.Context) error {
	if len(w.route.newSlices) == 0 {
		return nil
	}
	if err := w.t.Confirm(ctx); err != nil { // as in resolve
		return err
	}
	for id := range w.route.newSlices {
		if err := w.awaitTrim(ctx, id.Start); err != nil {
			return err
		}
	}
	db := w.t.db
	rev, err := db.opts.Cluster.CreateShards(ctx, w.tbl, slices.Collect(maps.Keys(w.route.newSlices)), 0)
	if err != nil {
		return txnerr.FromMetadata(err)
	}
	w.route.merged, w.route.newSlices = db.opts.Cluster.View().Merged(w.tbl.Storage()), nil
	return db.announce(ctx, rev)
}

// direct sends the rows of a target to a shard from now on.
func (w *table) direct(tg *target, s schema.Shard) {
	tg.list = w.t.buffer(s.Group)
	if tg.keyShard = w.route.keyShard(tg.Place); s.ID.Sequence == 0 {
		tg.home, tg.keyList = tg.list, tg.list
	} else if tg.home == nil {
		all := w.t.db.opts.Cluster.View().Slice(w.tbl.Storage(), tg.Start, tg.Partition)
		tg.home, tg.keyList = w.t.buffer(all[0].Group), w.t.buffer(all[tg.keyShard.Sequence].Group)
	}
	tg.shard, tg.granted, tg.resolved = s, 0, true
	w.directed = true
}

// next sends the rows of a target, whose shard is full, to the following sequence.
func (w *table) next(ctx context.Context, tg *target) error {
	id := tg.shard.ID
	if id.Sequence == 1<<16-1 {
		return errors.New("txn: slice has too many shards")
	}
	id.Sequence++
	if err := w.t.Confirm(ctx); err != nil { // as in resolve
		return err
	}
	var createIn schema.GroupID
	view := w.t.db.opts.Cluster.View()
	if have := view.Slice(id.Table, id.Start, id.Partition); len(have) > 0 && w.t.db.streams.isFlowing(id.Table) {
		id, createIn = w.shardForRows(view, have, id.Sequence)
	}
	shards, err := w.t.db.openShards(ctx, w.tbl, []schema.ShardID{id}, createIn)
	if err != nil {
		return err
	}
	w.t.db.states.set(schema.ShardFull, tg.shard.ID)
	tg.overflowed = true
	w.direct(tg, shards[0])
	return nil
}

// reserve makes sure that the target can take at least one of n more rows, and returns how many it can
// take. The caller subtracts the rows that it inserts from tg.granted.
func (w *table) reserve(ctx context.Context, tg *target, n int) (int, error) {
	if w.tbl.MaxRows == 0 || tg.shard.ID.Index() {
		return n, nil
	}
	if w.leavesRoomToCommit(tg, n) {
		return n, nil
	}
	w.useRoomAhead(tg)
	for {
		if tg.granted < int64(n) {
			wanted := []route.Reservation{{Shard: tg.shard.ID, Rows: int64(n) - tg.granted}}
			if err := tg.list.Group.Reserve(ctx, w.t.id, wanted); err != nil {
				return 0, txnerr.FromGroup(err)
			}
			tg.grant(wanted[0].Rows)
		}
		if tg.granted > 0 {
			return int(min(tg.granted, int64(n))), nil
		}
		if err := w.next(ctx, tg); err != nil {
			return 0, err
		}
	}
}

func (tg *target) grant(rows int64) {
	tg.granted += rows
	tg.list.Reserved = tg.list.Reserved || rows > 0
}

// reserveAhead reserves room for all runs of a batch with one call for each group, since a load
// may fill hundreds of shards with one batch.
func (w *table) reserveAhead(ctx context.Context, runs []run) error {
	if len(runs) == 1 || w.tbl.MaxRows == 0 || !w.t.db.shared() {
		return nil
	}
	lists := w.t.buffered.Buffers
	groups := make([]*route.Group, len(lists))
	for i, l := range lists {
		groups[i] = l.Group
	}
	return route.ForEach(ctx, groups, func(ctx context.Context, i int) error {
		var targets []*target
		var wanted []route.Reservation
		for _, u := range runs {
			if u.to.list != lists[i] || !w.inserting && w.leavesRoomToCommit(u.to, len(u.rows)) {
				continue
			}
			if w.useRoomAhead(u.to); u.to.granted < int64(len(u.rows)) {
				targets = append(targets, u.to)
				wanted = append(wanted, route.Reservation{Shard: u.to.shard.ID, Rows: int64(len(u.rows)) - u.to.granted})
			}
		}
		if len(wanted) == 0 {
			return nil
		}
		if err := groups[i].Reserve(ctx, w.t.id, wanted); err != nil {
			return txnerr.FromGroup(err)
		}
		for j, tg := range targets {
			tg.grant(wanted[j].Rows)
		}
		return nil
	})
}

// openShards returns the shards of a table with the given IDs, ready to take writes. It creates,
// announces and opens them as necessary, in the order of X1. beside is passed on to
// cluster.CreateShards.
func (db *DB) openShards(ctx context.Context, tbl *schema.Table, ids []schema.ShardID, beside schema.GroupID) ([]schema.Shard, error) {
	if want := db.missingShards(ids); len(want) > 0 {
		db.states.forgetOpened(want)
		if err := db.openShardsAhead(ctx, tbl, want); err != nil {
			return nil, err
		}
	}
	if want := db.missingShards(ids); len(want) > 0 {
		if _, err := db.opts.Cluster.CreateShards(ctx, tbl, want, beside); err != nil {
			return nil, txnerr.FromMetadata(err)
		}
	}
	view := db.opts.Cluster.View()
	shards := make([]schema.Shard, len(ids))
	for i, id := range ids {
		s, ok := view.Shard(id)
		if !ok || s.State == schema.ShardDropping || s.State == schema.ShardExpired {
			return nil, ErrTableGone
		}
		shards[i] = s
	}
	return shards, db.openInGroups(ctx, shards, tbl.MaxRows, view.Rev())
}

// missingShards returns the IDs of the shards that do not exist.
func (db *DB) missingShards(ids []schema.ShardID) (missing []schema.ShardID) {
	view := db.opts.Cluster.View()
	for _, id := range ids {
		if _, ok := view.Shard(id); !ok {
			missing = append(missing, id)
		}
	}
	return missing
}

// openInGroups announces and opens the shards that are in the state pre at the revision rev. maxRows
// is their row cap.
func (db *DB) openInGroups(ctx context.Context, shards []schema.Shard, maxRows, rev int64) error {
	open := make(map[schema.GroupID][]replica.ShardOpen)
	var fresh []schema.ShardID
	for _, s := range shards {
		if s.State != schema.ShardPre || db.states.hasOpened(s.ID) {
			continue
		}
		o := replica.ShardOpen{ID: s.ID, MaxRows: maxRows}
		if s.ID.Index() {
			o.MaxRows = 0
		}
		open[s.Group] = append(open[s.Group], o)
		fresh = append(fresh, s.ID)
	}
	if len(open) == 0 {
		return nil
	}
	// Another transaction may have created one of the shards, and not have announced it yet.
	if err := db.announce(ctx, rev); err != nil {
		return err
	}
	var all errgroup.Group
	for id, list := range open {
		g := db.leader(id)
		if local := g.Local(); local == nil || !local.HasShards(list) { // the metadata hears of that a little later
			all.Go(func() error { return g.OpenShards(ctx, list, rev) })
		}
	}
	if err := all.Wait(); err != nil {
		return txnerr.FromGroup(err)
	}
	db.states.set(schema.ShardOpen, fresh...)
	return nil
}

// stateKeeper records in the metadata which shards are open or full. It does so in batches and after a
// delay, because only displays and shortcuts depend on these states.
type stateKeeper struct {
	db *DB
	// flushing is held while states are written.
	flushing sync.Mutex
	mu       sync.Mutex
	todo     [2]map[schema.ShardID]struct{} // open, full; of at most stateMax shards
	wake     chan struct{}
}

const (
	stateMax   = 1 << 16
	stateDelay = 200 * time.Millisecond
)

// set notes that shards have reached a state: open or full.
func (k *stateKeeper) set(state schema.ShardState, ids ...schema.ShardID) {
	k.mu.Lock()
	m := &k.todo[state-schema.ShardOpen]
	if *m == nil {
		*m = make(map[schema.ShardID]struct{})
	}
	for _, id := range ids {
		if len(*m) < stateMax {
			(*m)[id] = struct{}{}
		}
	}
	k.mu.Unlock()
	background.Signal(k.wake)
}

// hasOpened reports whether this node has just opened a shard, and has yet to tell the metadata.
func (k *stateKeeper) hasOpened(id schema.ShardID) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, ok := k.todo[0][id]
	return ok
}

// forgetOpened precedes the creation of shards, because earlier ones may have had their IDs.
func (k *stateKeeper) forgetOpened(ids []schema.ShardID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, id := range ids {
		delete(k.todo[0], id)
	}
}

// flush writes the noted states. It does not retry a write that fails.
func (k *stateKeeper) flush() {
	ctx, cancel := context.WithTimeout(k.db.halted, 5*time.Second)
	defer cancel()
	k.flushing.Lock()
	defer k.flushing.Unlock()
	for i := range k.todo {
		k.mu.Lock()
		m := k.todo[i]
		k.todo[i] = nil
		k.mu.Unlock()
		if len(m) == 0 {
			continue
		}
		ids := make([]schema.ShardID, 0, len(m))
		for id := range m {
			if _, ok := k.db.opts.Cluster.View().Shard(id); ok {
				ids = append(ids, id)
			}
		}
		if _, err := k.db.opts.Cluster.SetShardState(ctx, ids, schema.ShardOpen+schema.ShardState(i)); err != nil {
			k.db.opts.Logger.Debug("failed to record shard states",
				slog.Int("shards", len(ids)), slog.Any("error", err))
		}
	}
}

// forget discards the noted states of a table's shards, and waits for a running flush. A shard that is
// created again later must not be marked as open by an old note.
func (k *stateKeeper) forget(id schema.TableID) {
	k.flushing.Lock()
	defer k.flushing.Unlock()
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, m := range k.todo {
		maps.DeleteFunc(m, func(s schema.ShardID, _ struct{}) bool { return s.Table == id })
	}
}
