package sim

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the autocommit statements of the simulated clients, which are provisional where they
// can be, and the scenarios for their rules.

// job is such a statement.
type job struct {
	w      *world
	action action
	row    byte
	number uint32 // of the transaction
	// footprint says that the statement writes unless it is a readAll. So a readOne stands for an UPDATE
	// that finds nothing to change.
	footprint txn.Footprint
}

func (w *world) newJob(a action, row byte, number uint32) *job {
	j := &job{w: w, action: a, row: row, number: number}
	j.footprint.Reads = a != insert
	j.footprint.Add(w.meta.table, a != readAll)
	if other := w.otherTable.Load(); other != nil {
		j.footprint.Add(other, false)
	}
	return j
}

// run returns the timestamp of the statement and the rows that it has read.
func (j *job) run(ctx context.Context, b *boot, x *txn.Txn, isForwarded bool) ([]byte, error) {
	if hook := j.w.runHook.Swap(nil); hook != nil {
		if (*hook)(ctx); ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	tbl, w := j.w.meta.table, wire.Writer{}
	if j.action == insert {
		w.Uint(0)
		w.Len(0)
		return w.B, x.Insert(ctx, tbl, batch(tbl, int64(j.row), 0, vector.StringDatum(string(binary.BigEndian.AppendUint32(nil, j.number)))))
	}
	isProvisional := x.IsProvisional()
	r := &runner{ctx: ctx, x: x, table: tbl, t: &transaction{n: j.number, reads: map[key]read{}}}
	if err := r.execute(j.row, j.action); err != nil {
		return nil, err
	}
	// A leader that is deposed during the statement may read at a timestamp above its successor's first
	// commits. That equals a read at its own last commit, which is the timestamp to check. That holds only for
	// a provisional statement. Another may pass an acknowledged commit that is still prepared on other rows.
	last := schema.Timestamp(0)
	for _, g := range b.host.Groups() {
		for _, s := range g.Shards(tbl.Storage()) {
			last = max(last, s.LastTS)
		}
	}
	at := x.Snapshot.ReadTS()
	if isForwarded && isProvisional && j.action != write && last != 0 {
		at = min(at, last)
	}
	w.Uint(uint64(at))
	wire.WriteList(&w, slices.SortedFunc(maps.Keys(r.t.reads), func(a, b key) int { return int(a.row) - int(b.row) }), func(k key) {
		w.Uint(uint64(k.row))
		w.String(r.t.reads[k].value)
	})
	return w.B, nil
}

// outcomeOf is what the client of an autocommit statement hears, and how the statement has run.
type outcomeOf struct {
	err                        error
	isProvisional, isForwarded bool
}

// autocommit runs one statement through a node, as package statement does.
func (w *world) autocommit(n *node, a action, row byte) outcomeOf {
	return w.autocommitFailing(n, a, row, func() error { return nil })
}

// autocommitFailing is autocommit, and calls fail between the statement and its commit.
func (w *world) autocommitFailing(n *node, a action, row byte, fail func() error) outcomeOf {
	return w.autocommitIn(n, a, row, func(ctx context.Context) context.Context { return ctx }, fail)
}

// autocommitIn is autocommitFailing, and derives the context of the statement with wrap.
func (w *world) autocommitIn(n *node, a action, row byte, wrap func(context.Context) context.Context, fail func() error) (o outcomeOf) {
	o.err = txn.ErrClosed
	w.transactAt(n, txn.ReadCommitted, false, func(r *runner) (fate, error) {
		b := n.up()
		if b == nil {
			return r.rollBack(txn.ErrClosed)
		}
		ctx, j, db := wrap(r.ctx), w.newJob(a, row, r.t.n), r.db
		if r.t.provisional = true; a == write || a == insert {
			r.t.writes = []key{{row: row}}
		}
		var result []byte
		group, _ := db.GroupOf(&j.footprint)
		definitions := b.roles.catalog.View().DefinitionsRev()
		if o.isForwarded = j.footprint.Reads && group != schema.SystemGroup && !db.Leads(group) && db.MayForward(); o.isForwarded {
			result, o.isProvisional, o.err = j.forward(ctx, db, group, definitions)
		} else {
			o.err = j.commit(ctx, b, r.x, definitions, false, func(rows []byte) error {
				result = rows
				return fail()
			}, func() { o.isProvisional = true })
		}
		if o.err == nil {
			w.noteResult(r.t, result, o)
		}
		return end(o.err)
	})
	return o
}

// commit runs the job in a transaction, and ends that. It calls onProvisional if the job begins like that.
func (j *job) commit(ctx context.Context, b *boot, x *txn.Txn, definitions int64, isForwarded bool, beforeCommit func([]byte) error, onProvisional func()) error {
	x.CallerRetries, x.Keys, x.Timeout = true, txn.FirstKeysAtCommit, 500*time.Millisecond
	err := x.BeginProvisional(ctx, definitions, &j.footprint)
	if x.IsProvisional() {
		onProvisional()
	} else if err == nil && b.roles.catalog.View().DefinitionsRev() != definitions {
		err = txn.ErrConflict // its timestamp is too new for its plan
	}
	var result []byte
	if err == nil {
		result, err = j.run(ctx, b, x, isForwarded)
	}
	if err == nil {
		err = beforeCommit(result)
	}
	if err == nil {
		return x.Commit(ctx)
	}
	err = x.ConfirmFailure(ctx, err)
	_ = x.Rollback(ctx)
	return err
}

// forward has the leader of a group run the job. If that has had no effect, the error is a conflict, or that of ctx.
func (j *job) forward(ctx context.Context, db *txn.DB, group schema.GroupID, definitions int64) (result []byte, isProvisional bool, err error) {
	var wasProvisional atomic.Bool
	data := j.w.addWork(func(ctx context.Context, b *boot, _ *txn.DB, g *txn.Guest) error {
		x := g.Begin(txn.ReadCommitted)
		err := j.commit(ctx, b, x, definitions, true, func(result []byte) error {
			if g.SetReply(result); x.HasWrites() {
				return nil
			}
			return g.LeaveToOrigin(ctx, x, nil)
		}, func() { wasProvisional.Store(true) })
		if err != nil && !errors.Is(err, txn.ErrUnknown) {
			g.SetReply(nil)
			return nil
		}
		return err
	})
	// The origin of an even row takes its timestamp while the leader works.
	result, err = db.Forward(ctx, &txn.Job{Group: group, Data: data, MayWrite: j.action != readAll, IsLikelyRead: j.row%2 == 0})
	if errors.Is(err, txn.ErrNotForwarded) {
		err = cmp.Or(ctx.Err(), txn.ErrConflict)
	}
	return result, wasProvisional.Load(), err
}

// noteResult records the reads of a statement that has succeeded. Only those have to be right.
func (w *world) noteResult(t *transaction, result []byte, o outcomeOf) {
	r := wire.NewReader(result)
	t.at = schema.Timestamp(r.Uint())
	for range r.Len() {
		k := key{row: byte(r.Uint())}
		t.reads[k] = read{t.at, r.String()}
	}
	if o.isProvisional {
		w.count(&w.Provisional)
	}
	if o.isForwarded {
		w.count(&w.Forwarded)
	}
}

// TestProvisionalScenarios arranges the coincidences in which a provisional statement has used a deposed
// leader or outdated metadata, or has lost its answer. The history is then checked like that of any world.
func TestProvisionalScenarios(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.inOneGroup, w.recordAge = true, time.Minute
		w.startWithRows()
		w.leaveManager()
		for _, scenario := range []func(troupe){
			troupe.seesLastCommit, troupe.preparedCommit, troupe.lateRequest, troupe.newTerm,
			troupe.concurrentQueries, troupe.deposedLeader, troupe.deposedSite, troupe.changedCatalog,
			troupe.lateQuery, troupe.busyRow, troupe.missingRow,
			troupe.lockedInEarlierTerm, troupe.lockedTable, troupe.keyLockedInEarlierTerm,
			troupe.firstShard, troupe.changedShards,
		} {
			scenario(w.newTroupe())
		}
		w.settle()
		w.check()
	})
}

// troupe is the nodes of a scenario: the leader of the table's group, and two of its followers.
type troupe struct {
	*world
	group                  *replica.Group
	term                   uint64
	leader, follower, heir *node
	heirID                 uint64
}

// newTroupe returns when the next statement of each of its nodes will be provisional.
func (w *world) newTroupe() troupe {
	for range 100 {
		w.settle()
		replicas, info := w.members(w.nodes[0].up().roles.cluster.View().AllGroups(w.meta.table.Storage())[0])
		c := troupe{w, replicas[0].Group, info.Term, w.node(replicas[0].id), w.node(replicas[1].id), w.node(replicas[2].id), replicas[2].Replica()}
		isReady := func(n *node) bool { o := w.autocommit(n, readOne, 0); return o.err == nil && o.isProvisional }
		if isReady(c.leader) && isReady(c.follower) && isReady(c.heir) && c.isUndisturbed() {
			return c
		}
		time.Sleep(100 * time.Millisecond)
	}
	w.t.Fatal("statements are never provisional")
	return troupe{}
}

// newTroupeBesideManager is newTroupe with a leader and a follower whose metadata can lag. That of the manager cannot.
func (w *world) newTroupeBesideManager() troupe {
	for {
		c := w.newTroupe()
		if c.leader.up().leads(schema.SystemGroup) == nil && c.follower.up().leads(schema.SystemGroup) == nil {
			return c
		}
		replicas, _ := c.members(schema.SystemGroup)
		other := slices.IndexFunc(replicas, func(m led) bool { return m.id != c.leader.id && m.id != c.follower.id })
		require.NoError(c.t, replicas[0].Transfer(c.t.Context(), replicas[other].Replica()))
	}
}

// isUndisturbed reports whether the leader still leads. The balancer may move it at any time, and a
// scenario then expects nothing but a correct history.
func (c troupe) isUndisturbed() bool {
	isNewer := func(n *node) bool { return n.up().host.Group(c.group.ID()).Witness().Term > c.term }
	return c.group.Serving() == c.term && !isNewer(c.follower) && !isNewer(c.heir)
}

// expect checks the error of a statement.
func (c troupe) expect(want error, got outcomeOf) {
	if c.isUndisturbed() {
		require.ErrorIs(c.t, got.err, want)
	}
}

// A statement sees the commit that was acknowledged just before it, through any node (S1).
func (c troupe) seesLastCommit() {
	for _, n := range []*node{c.leader, c.follower, c.leader, c.heir} {
		c.autocommit(n, write, 1)
		c.autocommit(n, readOne, 1)
	}
	if c.autocommit(c.follower, insert, 20).err == nil {
		c.expect(txn.ErrDuplicateKey, c.autocommit(c.follower, insert, 20))
	}
}

// It also sees a two-phase commit that its group has not resolved yet (S1).
func (c troupe) preparedCommit() {
	for range 3 { // a heartbeat may raise the statement's timestamp above the commit by chance
		c.net.delayNext("group.resolve")
		c.transactAt(c.follower, txn.Serializable, false, func(r *runner) (fate, error) {
			if err := r.statement(2, readOne); err != nil { // it has to be validated, so the commit takes two phases
				return r.rollBack(err)
			}
			return writeRow(1)(r)
		})
		c.autocommit(c.leader, readOne, 1)
	}
	c.net.delayNext("")
}

// A forwarded statement that was reported as failed does not commit when its request arrives late (S3).
func (c troupe) lateRequest() {
	for _, row := range []byte{1, 2} {
		c.net.delayNext(forwardMethod)
		c.expect(txn.ErrConflict, c.autocommit(c.follower, write, row))
		time.Sleep(2 * lateBy)
	}
}

// The first statement in a term takes a timestamp. A restart may have made the leader forget its highest commit.
func (c troupe) newTerm() {
	// The old leader gets the new term, because no other node has a timestamp that it could wrongly go on using.
	require.NoError(c.t, c.group.Transfer(c.t.Context(), c.heirID))
	time.Sleep(20 * time.Millisecond)
	require.NoError(c.t, c.heir.up().host.Group(c.group.ID()).Transfer(c.t.Context(), c.group.Replica()))
	time.Sleep(20 * time.Millisecond)
	o := c.autocommit(c.leader, readOne, 1)
	require.False(c.t, o.isProvisional && !o.isForwarded)
}

// Concurrent queries share their timestamps. Each sees the commit that preceded it (S1).
func (c troupe) concurrentQueries() {
	for _, n := range []*node{c.follower, c.heir} {
		var clients sync.WaitGroup
		for i := range 20 {
			clients.Go(func() {
				if i%4 == 0 {
					c.autocommit(c.leader, write, byte(i/4))
				}
				c.autocommit(n, readAll, byte(i))
			})
		}
		clients.Wait()
	}
}

// whileDeposed makes the heir the leader and lets it change a row. It then runs a statement while the old
// leader has heard nothing of that.
func (w *world) whileDeposed(statement func(troupe)) {
	for range 20 {
		c := w.newTroupe()
		w.deposeSilently(c.group, c.heirID)
		isArranged := c.heir.up().leads(c.group.ID()) != nil &&
			w.transactAt(c.heir, txn.ReadCommitted, true, writeRow(1)) == committed && c.group.Serving() == c.term
		if isArranged {
			statement(c)
		}
		if c.group.SetSilent(false); isArranged {
			return
		}
	}
	w.t.Fatal("the old leader always notices too soon")
}

// deposeSilently hands a group over, and silences its old leader before that hears of the new term.
func (w *world) deposeSilently(g *replica.Group, heir uint64) {
	silence := func(id schema.GroupID, m *replica.Message) bool {
		if id == g.ID() && m.GetType().String() == "MsgTimeoutNow" {
			g.SetSilent(true)
		}
		return false
	}
	w.net.drops.Store(&silence)
	defer w.net.drops.Store(nil)
	ctx, cancel := context.WithTimeout(w.t.Context(), 10*time.Millisecond)
	defer cancel()
	_ = g.Transfer(ctx, heir) // it never hears that it has succeeded
	time.Sleep(10 * time.Millisecond)
}

// A deposed leader answers nothing: no rows, no error, and no ordinary query either (S1).
func (c troupe) deposedLeader() {
	c.whileDeposed(func(c troupe) { c.autocommit(c.leader, readOne, 1) })
	c.whileDeposed(func(c troupe) { c.autocommit(c.leader, readAll, 1) })
	c.whileDeposed(func(c troupe) {
		stale := errors.New("an error that stale rows have caused")
		require.NotErrorIs(c.t, c.autocommitFailing(c.leader, readOne, 1, func() error { return stale }).err, stale)
	})
	// This row has not changed, so only the term tells that the statement's other reads may be stale.
	c.whileDeposed(func(c troupe) {
		require.Error(c.t, c.autocommitFailing(c.leader, write, 2, func() error {
			c.group.SetSilent(false)
			time.Sleep(200 * time.Millisecond) // until the commit would go to the new leader
			return nil
		}).err)
	})
}

// A site confirms its term too. A node without a replica of the group keeps sending to the old leader.
func (c troupe) deposedSite() {
	outsider := c.outsider()
	for _, row := range []byte{1, 2} { // its last statement tells it who leads
		c.newTroupe()
		c.autocommit(outsider, readAll, 1)
		c.autocommit(outsider, readAll, 1)
		c.whileDeposed(func(c troupe) { c.autocommit(outsider, readAll, row) })
	}
}

// refusedAfter makes a change of the metadata through the heir, which a node does not hear of. A provisional
// statement through that node must then fail with an error that asks for another attempt.
func (c troupe) refusedAfter(change func(*roles, *coordinator), n *node, a action, row byte) {
	other, b := c.heir.enterCoordinator()
	defer other.users.Done()
	c.net.stall(n.id, 300*time.Millisecond)
	change(b.roles, other)
	require.NoError(c.t, b.roles.oracle.Announce(other.ctx, max(b.roles.catalog.View().Rev(), b.roles.cluster.View().Rev())))
	if !c.net.isStalled(n.id) { // the change has had to wait for that node
		return
	}
	if o := c.autocommit(n, a, row); o.isProvisional && c.isUndisturbed() {
		require.True(c.t, errors.Is(o.err, txn.ErrConflict) || errors.Is(o.err, txn.ErrTableGone), "action %d: %v", a, o.err)
	}
}

// A change of the catalog, such as a REVOKE, applies to every statement that begins after it.
func (c troupe) changedCatalog() {
	name := "t"
	change := func(r *roles, by *coordinator) {
		name += "t"
		tbl := schema.Table{Namespace: "public", Name: name, Time: -1, Partitions: 1, Replicas: 1, Columns: c.meta.table.Columns}
		_, err := r.catalog.As(by.Coordinator).CreateTable(by.ctx, tbl)
		require.NoError(c.t, err)
	}
	for _, a := range []action{write, readOne, insert} {
		c = c.newTroupe()
		c.refusedAfter(change, c.leader, a, 21)
	}
	for _, row := range []byte{21, 1} { // the second is a duplicate
		c = c.newTroupe()
		c.autocommit(c.follower, insert, 1) // the first after a change takes a timestamp
		c.refusedAfter(change, c.follower, insert, row)
	}
	// The site has not heard of the change either, so it cannot notice it for the coordinator.
	for _, row := range []byte{1, 2} {
		c = c.newTroupe()
		c.net.stall(c.leader.id, 300*time.Millisecond)
		c.refusedAfter(change, c.follower, readAll, row)
	}

	// The first statement after a change takes a timestamp, because a new index is usable only above its own.
	c = c.newTroupe()
	by, b := c.leader.enterCoordinator()
	defer by.users.Done()
	change(b.roles, by)
	require.False(c.t, c.autocommit(c.leader, readOne, 1).isProvisional)

	// So does a site. The catalog changes again while it waits for that timestamp, and after the coordinator
	// has confirmed its metadata. The site's timestamp is then too new for the plan.
	c = c.newTroupe()
	change(b.roles, by)
	time.Sleep(lateBy)
	c.net.delayTimestamp(c.leader.id)
	answer := make(chan outcomeOf, 1)
	go func() { answer <- c.autocommit(c.follower, readAll, 2) }() // an even row is confirmed while the site works
	time.Sleep(10 * time.Millisecond)
	change(b.roles, by)
	if o := <-answer; o.isForwarded {
		c.expect(txn.ErrConflict, o)
	}
}

// A statement that has taken one of its tables for empty is refused if that table has got its first shard,
// although neither the coordinator nor the site has heard of the shard.
func (c troupe) firstShard() {
	defer c.otherTable.Store(nil)
	for i, s := range []struct {
		isForwarded bool
		action      action
		row         byte
	}{
		{false, write, 1},
		{false, readOne, 1},
		{true, write, 1},
		{true, write, 2},
		{true, readOne, 1},
		{true, readAll, 2},
	} {
		by, b := c.heir.enterCoordinator()
		empty, err := b.roles.catalog.As(by.Coordinator).CreateTable(by.ctx, schema.Table{
			Namespace: "public", Name: fmt.Sprint("empty", i), Time: -1, Partitions: 1, Replicas: 1, Columns: slices.Clone(c.meta.table.Columns),
		})
		by.users.Done()
		require.NoError(c.t, err)
		c.otherTable.Store(empty)
		c = c.newTroupeBesideManager()
		n := c.leader
		if s.isForwarded {
			n = c.follower
			c.net.stall(c.leader.id, 300*time.Millisecond)
		}
		c.refusedAfter(func(r *roles, by *coordinator) {
			_, err := r.manager.Shards(r.cluster, by.Coordinator).CreateShards(by.ctx, empty, []schema.ShardID{{Table: empty.Storage()}}, 0)
			require.NoError(c.t, err)
		}, n, s.action, s.row)
	}
}

// A statement knows every shard that may have rows.
func (c troupe) changedShards() {
	n := c.leader
	if n.up().leads(schema.SystemGroup) != nil { // the manager hears of the shards that it creates
		n = c.follower
	}
	c.refusedAfter(func(r *roles, by *coordinator) {
		overflow := []schema.ShardID{{Table: c.meta.table.Storage(), Sequence: 1}}
		_, err := r.manager.Shards(r.cluster, by.Coordinator).CreateShards(by.ctx, c.meta.table, overflow, 0)
		require.NoError(c.t, err)
	}, n, insert, 22)
}
