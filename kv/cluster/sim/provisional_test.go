package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the autocommit statements of the simulated clients, which are provisional where they
// can be, and the scenarios for their rules.

// job is such a statement. It implements txn.Job.
type job struct {
	roles  *roles
	action action
	row    byte
	number uint32 // of the transaction
	// footprint says that the statement writes unless it is a readAll. So a readOne stands for an UPDATE
	// that finds nothing to change.
	footprint txn.Footprint
}

func (r *roles) newJob(a action, row byte, number uint32) *job {
	j := &job{roles: r, action: a, row: row, number: number}
	j.footprint.Reads = a != insert
	j.footprint.Add(r.w.meta.table, a != readAll)
	if other := r.w.otherTable.Load(); other != nil {
		j.footprint.Add(other, false)
	}
	return j
}

func (j *job) encode() []byte {
	return binary.BigEndian.AppendUint32([]byte{byte(j.action), j.row}, j.number)
}

func (r *roles) openJob(b []byte) (txn.Job, error) {
	if hook := r.w.jobHook.Load(); hook != nil {
		(*hook)()
	}
	return r.newJob(action(b[0]), b[1], binary.BigEndian.Uint32(b[2:])), nil
}

func (j *job) Footprint() *txn.Footprint { return &j.footprint }

func (j *job) expectation() txn.Expectation {
	switch {
	case j.row%2 == 1:
		return txn.ExpectWrite
	case j.action == write:
		return txn.ExpectPredicted
	}
	return txn.ExpectNoWrite
}

// The prediction for a write of mispredictedRow is wrong.
const mispredictedRow = 100

func (j *job) Prediction() (isMade, isRight bool) {
	return j.expectation() == txn.ExpectPredicted, j.row != mispredictedRow
}

// Run returns the timestamp of the statement and the rows that it has read.
func (j *job) Run(ctx context.Context, x *txn.Txn, dst []byte) ([]byte, error) {
	if hook := j.roles.w.runHook.Swap(nil); hook != nil {
		if (*hook)(ctx); ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	tbl, w := j.roles.w.meta.table, wire.Writer{B: dst}
	if j.action == insert {
		w.Uint(0)
		w.Len(0)
		return w.B, x.Insert(ctx, tbl, batch(tbl, int64(j.row), 0, vector.StringDatum(string(binary.BigEndian.AppendUint32(nil, j.number)))))
	}
	r := &runner{ctx: ctx, x: x, table: tbl, t: &transaction{n: j.number, reads: map[key]read{}}}
	if err := r.execute(j.row, j.action); err != nil {
		return nil, err
	}
	// A leader that is deposed during the statement may read at a timestamp above its successor's first
	// commits. That equals a read at its own last commit, which is the timestamp to check.
	last := schema.Timestamp(0)
	for _, g := range j.roles.b.host.Groups() {
		for _, s := range g.Shards(tbl.Storage()) {
			last = max(last, s.LastTS)
		}
	}
	at := x.ReadTS()
	if x.ID().Node() != j.roles.b.id && j.action != write && last != 0 {
		at = min(at, last)
	}
	w.Uint(uint64(at))
	wire.WriteList(&w, slices.SortedFunc(maps.Keys(r.t.reads), func(a, b key) int { return int(a.row) - int(b.row) }), func(k key) {
		w.Uint(uint64(k.row))
		w.String(r.t.reads[k].value)
	})
	return w.B, nil
}

// A readAll travels in a batch if its row, which it ignores otherwise, is a multiple of batchedRow.
const batchedRow = 3

// outcomeOf is what the client of an autocommit statement hears, and how the statement has run.
type outcomeOf struct {
	err                        error
	isProvisional, isDelegated bool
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
		ctx, x, j := wrap(r.ctx), r.x, b.roles.newJob(a, row, r.t.n)
		x.CallerRetries, x.Keys, r.t.provisional = true, txn.FirstKeysAtCommit, true
		if a == write || a == insert {
			r.t.writes = []key{{row: row}}
		}
		var result []byte
		o.isDelegated, o.err = x.BeginProvisional(ctx, b.roles.catalog.View().DefinitionsRev(), &j.footprint, true)
		switch o.isProvisional = x.IsProvisional(); {
		case o.err != nil:
		case o.isDelegated && a == readAll && row%batchedRow == 0:
			result, o.err = x.DelegateQuery(ctx, j.encode())
		case o.isDelegated:
			if result, _, o.err = x.Delegate(ctx, j.encode(), j.expectation()); result == nil {
				result = []byte{0, 0} // no timestamp and no reads
			}
		default:
			result, o.err = j.Run(ctx, x, nil)
		}
		if o.err == nil {
			o.err = fail()
		}
		if o.err != nil {
			o.err = x.ConfirmFailure(ctx, o.err)
			_ = x.Rollback(ctx)
		} else if o.err = x.Commit(ctx); o.err == nil {
			w.noteResult(r.t, result, o)
		}
		return end(o.err)
	})
	return o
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
	if o.isDelegated {
		w.count(&w.Delegated)
	}
}

// TestProvisionalScenarios arranges the coincidences in which a provisional statement has used a deposed
// leader or outdated metadata, or has lost its answer. The history is then checked like that of any world.
func TestProvisionalScenarios(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.inOneGroup, w.recordAge = true, time.Minute
		w.startWithRows()
		w.leaveManager()
		for _, scenario := range []func(troupe){
			troupe.seesLastCommit, troupe.preparedCommit, troupe.lateRequest, troupe.failureAfterCommit, troupe.newTerm,
			troupe.sharedBatches, troupe.deposedLeader, troupe.deposedSite, troupe.deposedManager, troupe.changedCatalog,
			troupe.lateQuery, troupe.busyRow, troupe.busyRowAndCatalog, troupe.missingRow, troupe.lockLostBeforeTimestamp,
			troupe.lockedInEarlierTerm, troupe.deposedLocker, troupe.lockedTable, troupe.lateLockRequest, troupe.movingRow,
			troupe.keyLockedInEarlierTerm,
			troupe.wrongPrediction, troupe.firstShard, troupe.changedShards,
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

// A delegated statement that was reported as failed does not commit when its request arrives late (S3).
func (c troupe) lateRequest() {
	for _, row := range []byte{1, 2} { // the second has a prediction
		c.net.delayNext(delegateMethod)
		c.expect(txn.ErrConflict, c.autocommit(c.follower, write, row))
		time.Sleep(2 * lateBy)
	}
}

// A statement that fails at its coordinator after the site has committed is not reported as failed (S3).
func (c troupe) failureAfterCommit() {
	for _, row := range []byte{1, 2} {
		c.expect(txn.ErrUnknown, c.autocommitFailing(c.follower, write, row, func() error {
			time.Sleep(100 * time.Millisecond)
			return errors.New("out of memory")
		}))
	}
}

// A site commits nothing that its coordinator would misreport if the reply were lost.
func (c troupe) wrongPrediction() {
	c.expect(txn.ErrConflict, c.autocommit(c.follower, write, mispredictedRow))
}

// The first statement in a term takes a timestamp. A restart may have made the leader forget its highest commit.
func (c troupe) newTerm() {
	require.NoError(c.t, c.group.Transfer(c.t.Context(), c.heirID))
	time.Sleep(20 * time.Millisecond)
	o := c.autocommit(c.heir, readOne, 1)
	require.False(c.t, o.isProvisional && !o.isDelegated)
}

// Concurrent queries share batches, of which some are full. Each sees the commit that preceded it (S1).
func (c troupe) sharedBatches() {
	for _, n := range []*node{c.follower, c.heir} {
		var clients sync.WaitGroup
		for i := range 20 {
			clients.Go(func() {
				if i%4 == 0 {
					c.autocommit(c.leader, write, byte(i/4))
				}
				c.autocommit(n, readAll, batchedRow)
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

// A deposed manager gives no timestamp with a call, whether it makes the call or answers it (S4).
func (c troupe) deposedManager() {
	const method = "test.echo"
	for _, n := range c.nodes {
		defer n.up().roles.router.Mux().Handle(method, func(_ context.Context, request []byte) ([]byte, error) { return request, nil })()
	}
	for _, managerCalls := range []bool{true, false} {
		c.settle()
		replicas, _ := c.members(schema.SystemGroup)
		old, heir := replicas[0], replicas[1]
		caller, callee := old.id, heir.id
		if !managerCalls { // a node without a replica still takes the old manager for the leader
			outsider := slices.IndexFunc(c.nodes, func(n *node) bool { return n.up().host.Group(schema.SystemGroup) == nil })
			caller, callee = c.nodes[outsider].id, old.id
		}
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		oracle := c.node(caller).up().roles.oracle
		_, _, err := oracle.Now(ctx, 1)
		require.NoError(c.t, err)
		c.deposeSilently(old.Group, heir.Replica())
		newer, _, err := c.node(heir.id).up().roles.oracle.Now(ctx, 1)
		require.NoError(c.t, err)
		if ts, _, _, err := oracle.NowWithCall(ctx, ctx, callee, method, []byte("request")); err == nil {
			require.Greater(c.t, ts, newer)
		}
		cancel()
		old.SetSilent(false)
	}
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
	for _, row := range []byte{1, batchedRow, 1, batchedRow} { // its last statement tells it who leads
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
		c.refusedAfter(change, c.follower, insert, row)
	}
	// The site has not heard of the change either, so it cannot notice it for the coordinator.
	for _, row := range []byte{1, 2, batchedRow} {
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
	c.autocommit(c.follower, readAll, 1)
	c.net.delayTimestamp(c.leader.id)
	answer := make(chan outcomeOf, 1)
	go func() { answer <- c.autocommit(c.follower, readAll, 2) }() // an even row is confirmed while the site works
	time.Sleep(10 * time.Millisecond)
	change(b.roles, by)
	if o := <-answer; o.isDelegated {
		c.expect(txn.ErrConflict, o)
	}
}

// A statement that has taken one of its tables for empty is refused if that table has got its first shard,
// although neither the coordinator nor the site has heard of the shard.
func (c troupe) firstShard() {
	defer c.otherTable.Store(nil)
	for i, s := range []struct {
		isDelegated bool
		action      action
		row         byte
	}{
		{false, write, 1},
		{false, readOne, 1},
		{true, write, 1},
		{true, write, 2},
		{true, readOne, 1},
		{true, readAll, 2},
		{true, readAll, batchedRow},
	} {
		by, b := c.heir.enterCoordinator()
		empty, err := b.roles.catalog.As(by.Coordinator).CreateTable(by.ctx, schema.Table{
			Namespace: "public", Name: fmt.Sprint("empty", i), Time: -1, Partitions: 1, Replicas: 1, Columns: slices.Clone(c.meta.table.Columns),
		})
		by.users.Done()
		require.NoError(c.t, err)
		c.otherTable.Store(empty)
		// The manager hears of the shards that it creates, so it must be neither the coordinator nor the site.
		for c = c.newTroupe(); c.leader.up().leads(schema.SystemGroup) != nil || c.follower.up().leads(schema.SystemGroup) != nil; c = c.newTroupe() {
			replicas, _ := c.members(schema.SystemGroup)
			other := slices.IndexFunc(replicas, func(m led) bool { return m.id != c.leader.id && m.id != c.follower.id })
			require.NoError(c.t, replicas[0].Transfer(c.t.Context(), replicas[other].Replica()))
		}
		n := c.leader
		if s.isDelegated {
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
