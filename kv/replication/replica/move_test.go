package replica

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// testMove moves the default shard between the two groups of a node.
type testMove struct {
	*node
	id       schema.Timestamp
	from, to int
	export   *Export
	pages    [][]byte
	// pageBytes is at first so small that a page has one key.
	pageBytes    int
	shards       []schema.ShardID
	afterClosing func()
}

func newTestMove(t *testing.T) *testMove { return newTestMoveOn(t, store.MemFS()) }

func newTestMoveOn(t *testing.T, fs store.FS) *testMove {
	m := &testMove{node: openNode(t, fs, nodeOptions{groups: 2}), from: 1, to: 2, pageBytes: 1, shards: []schema.ShardID{sh(1, 0)}}
	m.openShards(0, 1)
	t.Cleanup(func() {
		m.closeExport()
		m.close()
	})
	return m
}

func (m *testMove) closeExport() {
	if m.export != nil {
		require.NoError(m.t, m.export.Close())
		m.export = nil
	}
}

func (m *testMove) record(phase MovePhase) *Move {
	return &Move{ID: m.id, Phase: phase, Shards: m.shards}
}

func (m *testMove) begin() {
	m.id, m.pages = m.oracle.now(), nil
	require.NoError(m.t, m.g(m.from).Mover().Begin(ctx, m.record(MoveSending)))
	require.NoError(m.t, m.g(m.to).Mover().Begin(ctx, m.record(MoveReceiving)))
	var err error
	m.export, err = m.g(m.from).Mover().Export(ctx, m.id, ExportOptions{
		PageBytes: m.pageBytes, Codec: func(context.Context, schema.TableID) (*mvcc.Codec, error) { return nil, nil },
	})
	require.NoError(m.t, err)
}

// copyKey copies a page with one key, and reports whether that was all.
func (m *testMove) copyKey() bool {
	p, err := m.export.Next(ctx)
	require.NoError(m.t, err)
	require.NoError(m.t, m.g(m.to).Mover().ReceivePage(ctx, m.id, uint64(len(m.pages)), p.Pairs))
	m.pages = append(m.pages, p.Pairs)
	return p.CaughtUp
}

func (m *testMove) finish() {
	summary, err := m.export.CloseShards(ctx)
	require.NoError(m.t, err)
	if m.afterClosing != nil {
		m.afterClosing()
	}
	for done := false; !done; {
		done = m.copyKey()
	}
	m.closeExport()
	require.NoError(m.t, m.g(m.to).Mover().Install(ctx, m.id, m.oracle.now(), uint64(len(m.pages)), summary))
	require.NoError(m.t, m.g(m.to).Mover().Activate(ctx, m.id))
	require.NoError(m.t, m.g(m.to).Mover().End(ctx, m.id, true, 0))
	require.NoError(m.t, m.g(m.from).Mover().End(ctx, m.id, false, m.oracle.now()))
}

func (m *testMove) collect(group int) {
	_, err := m.g(group).Collect(ctx, Horizons{All: m.oracle.now()})
	require.NoError(m.t, err)
}

func (m *testMove) moved() string { return m.get(m.to, m.oracle.now(), "a") }

// Journaled versions move with their history, and each group refuses the reads that it cannot serve.
func TestMoveKeepsHistory(t *testing.T) {
	m := newTestMove(t)
	collected := m.mustCommit(1, insert("a", "1"))
	m.mustCommit(1, update("a", "2"))
	m.collect(1)
	m.journalShard(1)
	old := m.mustCommit(1, update("a", "3"))
	m.mustCommit(1, update("a", "4"))
	m.begin()
	m.finish()
	require.Equal(t, []string{"3", "4"}, []string{m.get(2, old, "a"), m.moved()})
	require.Greater(t, m.g(2).Forgot(1), collected)
	require.ErrorIs(t, m.g(2).ReadBarrier(ctx, collected), ErrTooOld)
	require.ErrorIs(t, m.g(1).ReadBarrier(ctx, old), ErrTooOld)
	require.Empty(t, m.peek(1, old, "a"))
}

// A reader of a single table may pass below the group's horizon, but not once its shards have left (V5).
// Reads of the past, which know of the move, still get the history of the table's other shards.
func TestMoveRefusesOlderTableReaders(t *testing.T) {
	m := newTestMove(t)
	old := m.mustCommit(1, insert("a", "1"))
	m.begin()
	m.finish()
	_, err := m.g(1).TableBarrier(ctx, old, 1)
	require.ErrorIs(t, err, ErrTooOld)
	require.Zero(t, m.g(1).Forgot(1))
}

// Closing waits for a prepared transaction, whose writes then move too.
func TestMoveWaitsForPrepared(t *testing.T) { synctest.Test(t, testMoveWaitsForPrepared) }

func testMoveWaitsForPrepared(t *testing.T) {
	m := newTestMove(t)
	txn := m.ids.Next()
	require.NoError(t, m.prepare(txn, 1, []int{1}, 1, insert("a", "1")))
	m.begin()
	brief, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err := m.export.CloseShards(brief)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	_, err = m.g(1).Committer().Decide(ctx, txn, 0, true)
	require.NoError(t, err)
	m.finish()
	require.Equal(t, "1", m.moved())
}

// A closed shard grants no lock, and refuses a commit that was waiting for one while it closed.
func TestMoveClosesShards(t *testing.T) { synctest.Test(t, testMoveClosesShards) }

func testMoveClosesShards(t *testing.T) {
	m := newTestMove(t)
	m.begin()
	lock := &LockRequest{Txn: m.ids.Next(), Strength: Update, Keys: set(sh(1, 0), m.oracle.now(), write{kind: mvcc.Lock, key: "a"})}
	_, _, err := m.g(1).Locks().Lock(ctx, lock, nil)
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() {
		_, err := m.commit(1, m.oracle.now(), insert("a", "1"))
		done <- err
	}()
	eventually(t, "the commit waits", func() bool { return len(m.RowWaits()) > 0 })
	_, err = m.export.CloseShards(ctx)
	require.NoError(t, err)
	m.g(1).Locks().Unlock(lock.Txn, 0)
	require.ErrorIs(t, <-done, ErrMoving)
	_, _, err = m.g(1).Locks().Lock(ctx, lock, nil)
	require.ErrorIs(t, err, ErrMoving)
}

// Requests that arrive a second time, and late, change nothing.
func TestMoveIgnoresLateSteps(t *testing.T) {
	m := newTestMove(t)
	m.begin()
	ts := m.mustCommit(1, insert("a", "first"), blind("a", "second"))
	// A page can end between two writes of one commit.
	m.pages = [][]byte{AppendPair(nil, keys.AppendVersion(append(keys.AppendRowPrefix(nil, 0, sh(1, 0)), "a\x00"...), ts), []byte("first"))}
	require.NoError(t, m.g(2).Mover().ReceivePage(ctx, m.id, 0, m.pages[0]))
	m.copyKey()
	require.NoError(t, m.g(2).Mover().ReceivePage(ctx, m.id, 0, m.pages[0]))
	require.ErrorIs(t, m.g(2).Mover().ReceivePage(ctx, m.id, 2, []byte{1, 2, 0}), ErrMoveStep)
	m.openShards(0, 2)
	m.finish()
	require.ErrorIs(t, m.g(1).Mover().Begin(ctx, m.record(MoveSending)), ErrMoveStep)
	require.NoError(t, m.g(2).Mover().End(ctx, m.id, false, 0))
	require.Len(t, m.g(2).Shards(1), 1)
	require.Equal(t, "second", m.moved())
}

// Dropping the shards around an incoming one spares it. Dropping the shard itself fails the export.
func TestMoveBesideDrops(t *testing.T) {
	m := newTestMove(t)
	m.mustCommit(1, insert("a", "1"))
	require.NoError(t, m.g(2).OpenShards(ctx, []ShardOpen{{ID: sh(1, -1)}, {ID: sh(1, 1)}}, 1))
	m.begin()
	m.copyKey()
	require.NoError(t, m.g(2).DropShards(ctx, []schema.ShardID{sh(1, -1), sh(1, 1)}))
	m.finish()
	require.Equal(t, "1", m.moved())

	m.from, m.to = 2, 1
	m.begin()
	require.NoError(t, m.g(2).DropShards(ctx, []schema.ShardID{sh(1, 0)}))
	_, err := m.export.Next(ctx)
	require.ErrorIs(t, err, ErrMoveStep)
}

// A shard brings garbage from below the target's last collection. A deleted row must not come back,
// with or without a restart in between.
func TestMoveBringsGarbage(t *testing.T) {
	for _, restart := range []bool{false, true} {
		m := newTestMove(t)
		m.mustCommit(1, insert("a", "1"))
		m.mustCommit(1, update("a", "2"))
		m.openShards(0, 2)
		m.mustCommit(2, insert("b", "1"))
		m.mustCommit(2, remove("b"))
		m.collect(2)
		require.NoError(t, m.g(2).DropShards(ctx, []schema.ShardID{sh(1, 0)}))
		m.begin()
		m.finish()
		if restart {
			require.NoError(t, m.data.Flush())
			m.close()
			m.node = openNode(t, m.fs, nodeOptions{groups: 2, oracle: m.oracle, epoch: 2})
		}
		m.mustCommit(2, remove("a"))
		m.collect(2)
		require.Empty(t, m.moved())
	}
}

// A shard returns to a group that still has its keys listed as garbage. Collecting a tombstone before
// the version below it has arrived would bring the row back.
func TestMoveIsNotCollectedHalfway(t *testing.T) {
	m := newTestMove(t)
	m.mustCommit(1, insert("a", "1"))
	m.mustCommit(1, remove("a"))
	m.begin()
	m.finish()
	m.from, m.to = 2, 1
	m.begin()
	m.copyKey()
	m.collect(1)
	m.finish()
	require.Empty(t, m.moved())
}

// FuzzMove checks that the record of a move decodes without a panic, and survives a round trip.
func FuzzMove(f *testing.F) {
	f.Add(encodeMove(&Move{Phase: MoveClosed, pages: 3, Shards: []schema.ShardID{sh(1, 0), sh(1, 5)}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		isRowData(b)
		if v, err := decodeMove(1, b); err == nil {
			again, err := decodeMove(1, encodeMove(v))
			require.NoError(t, err)
			require.Equal(t, v, again)
		}
	})
}

// The writes to a shard travel only from its own snapshot on. Until the last snapshot, the shards cannot close.
func TestMoveTakesSnapshotsInTurn(t *testing.T) {
	m := newTestMove(t)
	m.shards = []schema.ShardID{sh(1, -1), sh(1, 0)}
	require.NoError(t, m.g(1).OpenShards(ctx, []ShardOpen{{ID: sh(1, -1)}}, 1))
	now := m.oracle.now()
	_, err := m.g(1).Committer().Commit(ctx, CommitRequest{Write: Write{Txn: m.ids.Next(), ReadTS: now, WriteSet: set(sh(1, -1), now, insert("first", "shard"))}})
	require.NoError(t, err)
	m.begin()
	m.mustCommit(1, insert("a", "1"), insert("b", "1"))
	waiting, err := m.export.tap.size()
	require.NoError(t, err)
	require.Zero(t, waiting)
	_, err = m.export.CloseShards(ctx)
	require.ErrorIs(t, err, ErrMoveStep)
	m.copyKey()
	m.copyKey()
	ts := m.mustCommit(1, update("a", "2"))
	m.finish()
	require.Equal(t, []string{"1", "2", "1"}, []string{m.get(2, ts-1, "a"), m.moved(), m.get(2, ts, "b")})
}

// Versions that become garbage while they wait do not travel. But the target has all the history that the
// source had when it closed.
func TestMoveLeavesGarbage(t *testing.T) {
	m := newTestMove(t)
	m.begin()
	m.mustCommit(1, insert("a", "collected"), insert("b", "collected"))
	m.mustCommit(1, update("a", "1"), remove("b"))
	m.collect(1)
	require.True(t, m.copyKey())
	require.NotContains(t, string(m.pages[0]), "collected")
	old := m.mustCommit(1, update("a", "2"))
	m.mustCommit(1, update("a", "3"))
	m.afterClosing = func() { m.collect(1) }
	m.finish()
	require.Equal(t, []string{"2", "3"}, []string{m.get(2, old, "a"), m.moved()})
}

// Pages that the target has ingested as files can survive a crash that the move's earlier entries do not.
func TestMoveIngestsPages(t *testing.T) {
	fs := store.NewCrashableMem()
	m := newTestMoveOn(t, fs)
	m.pageBytes = 300 << 10
	long := strings.Repeat("x", 500)
	var rows []write
	for i := range 2000 {
		rows = append(rows, insert(strconv.Itoa(i), long))
	}
	m.mustCommit(1, rows...)
	m.begin()
	m.mustCommit(1, remove("1"), update("2", "new"))
	m.finish()
	require.GreaterOrEqual(t, m.data.Metrics().Ingest.Count, uint64(3))
	image := fs.CrashClone(store.CrashCloneCfg{})
	m.close()
	m.node = openNode(t, image, nodeOptions{groups: 2, oracle: m.oracle, epoch: 2})
	now := m.oracle.now()
	require.Equal(t, []string{long, "", "new", long}, []string{m.get(2, now, "0"), m.get(2, now, "1"), m.get(2, now, "2"), m.get(2, now, "999")})
}
