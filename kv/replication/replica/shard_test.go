package replica

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// The row cap is exact: many transactions that reserve before they insert never
// exceed it together, what they do not use comes back, and a shard that has reached
// it stays full.
func TestReserve(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(100, 1)
	g, id := n.g(1), sh(1, 0)
	a := n.ids.Next()
	got, err := g.Reserve(a, id, 70)
	require.NoError(t, err)
	require.Equal(t, int64(70), got)
	got, err = g.Reserve(n.ids.Next(), id, 50)
	require.NoError(t, err)
	require.Equal(t, int64(30), got)
	_, err = n.commit(1, 1, insert("x", "1"))
	require.ErrorIs(t, err, ErrShardFull)
	require.NoError(t, g.Committer().Resolve(ctx, a, Outcome{}))
	st, _ := g.Shard(id)
	require.Equal(t, int64(30), st.Reserved)
	n.mustCommit(1, insert("x", "1"))

	var mu sync.Mutex
	total := int64(0)
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			for j := range 5 {
				txn := n.ids.Next()
				k, err := g.Reserve(txn, id, 3)
				if err != nil || k == 0 {
					return
				}
				var ws []write
				for r := range k {
					ws = append(ws, insert(fmt.Sprint(i, j, r), "1"))
				}
				if _, err := g.Committer().Commit(ctx, CommitRequest{Write: n.write(txn, ws...)}); err != nil {
					t.Error(err)
				}
				mu.Lock()
				total += k
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	require.Equal(t, int64(69), total) // 100, less 30 promised, less x
	st, _ = g.Shard(id)
	require.Equal(t, []int64{70, 30}, []int64{st.Rows, st.Reserved})
	require.Equal(t, schema.ShardOpen, st.State)
	// The second transaction uses its promise, and the shard is full for good.
	second := NewTxnID(1, 1, 2)
	var ws []write
	for r := range 30 {
		ws = append(ws, insert(fmt.Sprint("second", r), "1"))
	}
	_, err = g.Committer().Commit(ctx, CommitRequest{Write: n.write(second, ws...)})
	require.NoError(t, err)
	n.mustCommit(1, remove("x"))
	st, _ = g.Shard(id)
	require.Equal(t, schema.ShardFull, st.State)
	require.Equal(t, []int64{99, 0}, []int64{st.Rows, st.Reserved})
	got, err = g.Reserve(n.ids.Next(), id, 1)
	require.NoError(t, err)
	require.Zero(t, got)
	n.mustCommit(1, update("second1", "2"))
	_, err = g.Reserve(a, sh(1, 9), 1)
	require.ErrorIs(t, err, ErrShardNotOpen)
}

// What a term has promised ends with it: requests of that term that end later give nothing back.
func TestReserveLost(t *testing.T) { synctest.Test(t, testReserveLost) }

func testReserveLost(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(10, 1)
	hold, asked := make(chan struct{}), n.oracle.last.Load()
	n.oracle.hold.Store(&hold)
	done := make(chan error)
	go func() {
		_, err := n.commit(1, 1, insert("a", "1"), insert("b", "1"))
		done <- err
	}()
	eventually(t, "the oracle is asked", func() bool { return n.oracle.last.Load() > asked })
	n.nextTerm(1)
	n.oracle.hold.Store(nil)
	close(hold)
	require.ErrorIs(t, <-done, ErrNotLeader)
	st, _ := n.g(1).Shard(sh(1, 0))
	require.Zero(t, st.Reserved)
}

// What a shard has promised does not count in the next one of its name.
func TestReserveDropped(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(100, 1)
	g, id, txn := n.g(1), sh(1, 0), n.ids.Next()
	_, err := g.Reserve(txn, id, 70)
	require.NoError(t, err)
	require.NoError(t, g.DropShards(ctx, []schema.ShardID{id}))
	n.openShards(100, 1)
	require.NoError(t, g.Committer().Resolve(ctx, txn, Outcome{}))
	got, err := g.Reserve(n.ids.Next(), id, 200)
	require.NoError(t, err)
	require.Equal(t, int64(100), got)
}

// OpenShards is idempotent; DropTable removes one table and no other, and what was
// prepared for it vanishes.
func TestOpenAndDrop(t *testing.T) {
	fs := store.MemFS()
	n := openNode(t, fs, nodeOptions{groups: 2})
	g := n.g(1)
	var open []ShardOpen
	for i := range 300 {
		open = append(open, ShardOpen{sh(1+i%2, i), 0})
	}
	require.NoError(t, g.OpenShards(ctx, open, 5))
	applied := g.Info().Applied
	require.NoError(t, g.OpenShards(ctx, open[7:9], 6))
	require.Equal(t, applied, g.Info().Applied)
	put := func(table, start int) {
		_, err := g.Committer().Commit(ctx, CommitRequest{Write: Write{Txn: n.ids.Next(), WriteSet: set(sh(table, start), 1, blind("a", "1"))}})
		require.NoError(t, err)
	}
	put(1, 0)
	put(2, 1)
	txn := n.ids.Next()
	require.NoError(t, g.Committer().Prepare(ctx, PrepareRequest{Write: Write{Txn: txn, WriteSet: set(sh(1, 2), 1, insert("b", "1"))}, Anchor: 1, Participants: []schema.GroupID{1, 2}}))
	require.NoError(t, g.DropTable(ctx, 1))
	require.Empty(t, g.Shards(1))
	require.Len(t, g.Shards(2), 150)
	require.Len(t, g.Shards(0), 150)
	o, err := g.Committer().Decide(ctx, txn, 0, true)
	require.NoError(t, err)
	require.NoError(t, g.Committer().Resolve(ctx, txn, o))
	require.Len(t, n.versions(1), 1)
	_, err = g.Committer().Commit(ctx, CommitRequest{Write: Write{Txn: n.ids.Next(), WriteSet: set(sh(1, 0), 1, blind("a", "1"))}})
	require.ErrorIs(t, err, ErrShardNotOpen)
	n.close()
	n = openNode(t, fs, nodeOptions{groups: 2, epoch: 2, oracle: n.oracle})
	defer n.close()
	require.Len(t, n.g(1).Shards(0), 150)
	s, ok := n.g(1).Shard(sh(2, 1))
	require.True(t, ok)
	require.Equal(t, []int64{1, 5}, []int64{s.Rows, s.OpenRev})
}

// Shards whose rows go together leave those between them as they are.
func TestSpans(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	g, rows := n.g(1), make([]write, 2*16)
	for i := range rows {
		rows[i] = blind(string(rune('a'+i)), "1")
	}
	var ids []schema.ShardID
	var last []schema.Timestamp
	for i := range 12 {
		ids = append(ids, sh(1, i))
		require.NoError(t, g.OpenShards(ctx, []ShardOpen{{ids[i], 0}}, 5))
		ts, err := g.Committer().Commit(ctx, CommitRequest{Write: Write{Txn: n.ids.Next(), WriteSet: set(ids[i], 1, rows...)}})
		require.NoError(t, err)
		last = append(last, ts)
	}
	left := func() (numbers []int) {
		for i, id := range ids {
			from, to := keys.ShardBounds(1, id)
			it, err := n.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
			require.NoError(t, err)
			if it.First() {
				numbers = append(numbers, i)
			}
			require.NoError(t, it.Close())
		}
		return numbers
	}
	span := func(first, last int) (r rowstore.Range) {
		r.From, _ = keys.ShardBounds(1, ids[first])
		_, r.To = keys.ShardBounds(1, ids[last])
		return r
	}
	require.Equal(t, []rowstore.Range{span(1, 3), span(5, 5)}, g.m.spans([]schema.ShardID{ids[5], ids[2], ids[1], ids[3]}, keys.KindRow))
	last[3]-- // it has a newer commit
	var x []Exchange
	for _, i := range []int{1, 2, 3, 4, 6} {
		x = append(x, Exchange{ID: ids[i], Last: last[i]})
	}
	require.NoError(t, g.Local().Exchange(ctx, x))
	require.Equal(t, []int{0, 3, 5, 7, 8, 9, 10, 11}, left())
	require.NoError(t, g.DropShards(ctx, []schema.ShardID{ids[10], ids[7], ids[8], ids[0]}))
	require.Equal(t, []int{3, 5, 9, 11}, left())
}

// Records do not grow for ever: above their number the older half is dropped, and a
// transaction that may have had one is told that nobody knows, never that it failed
// (I3). Records of two-phase commits stay until every participant has resolved.
func TestDropRecords(t *testing.T) { synctest.Test(t, testDropRecords) }

func testDropRecords(t *testing.T) {
	fs := store.MemFS()
	edit := func(o *Options) {
		o.RecordsMax, o.RecordAge, o.RecordAgeTwo = 50, time.Hour, time.Nanosecond
	}
	n := openNode(t, fs, nodeOptions{groups: 2, edit: edit})
	n.openShards(0, 1, 2)
	first := CommitRequest{Write: n.write(n.ids.Next(), insert("first", "1"))}
	first.AttemptTS = n.oracle.now()
	_, err := n.g(1).Committer().Commit(ctx, first)
	require.NoError(t, err)
	txn, parts := n.ids.Next(), []int{1, 2}
	for _, g := range parts {
		require.NoError(t, n.prepare(txn, 1, parts, g, insert("two", "1")))
	}
	o, err := n.g(1).Committer().Decide(ctx, txn, 0, true)
	require.NoError(t, err)
	aborted := n.ids.Next()
	_, err = n.g(1).Committer().Decide(ctx, aborted, 0, false)
	require.NoError(t, err)
	for i := range 200 {
		n.mustCommit(1, insert(fmt.Sprint(i), "1"))
	}
	eventually(t, "records are dropped", func() bool { return n.g(1).Info().Records <= 51 })
	check := func() {
		_, err := n.g(1).Committer().Commit(ctx, first)
		require.ErrorIs(t, err, ErrExpired)
	}
	check()
	// The sweeper resolves what the coordinator forgot; then the record goes too.
	eventually(t, "the commit is resolved everywhere", func() bool { return n.g(2).Info().Prepared == 0 })
	require.Equal(t, "1", n.get(2, o.TS, "two"))
	n.g(1).Committer().Forget(txn)
	n.oracle.last.Add(1 << 30) // some seconds later
	eventually(t, "two-phase records are dropped", func() bool {
		n.g(1).m.mu.Lock()
		defer n.g(1).m.mu.Unlock()
		return len(n.g(1).m.two) == 0
	})
	n.close()
	n = openNode(t, fs, nodeOptions{groups: 2, epoch: 2, oracle: n.oracle, edit: edit})
	defer n.close()
	check()
	require.LessOrEqual(t, n.g(1).Info().Records, 51)
	late := PrepareRequest{Write: n.write(txn, insert("late", "1")), Anchor: 1, Participants: []schema.GroupID{1, 2}}
	late.AttemptTS = 5
	require.ErrorIs(t, n.g(1).Committer().Prepare(ctx, late), ErrExpired)
}

// The record of a commit stays while a participant cannot be reached, however old it gets.
func TestUnresolvedCommitKeepsRecord(t *testing.T) { synctest.Test(t, testUnresolvedCommitKeepsRecord) }

func testUnresolvedCommitKeepsRecord(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 2, edit: func(o *Options) {
		o.RecordAgeTwo, o.Participant = time.Nanosecond, func(schema.GroupID) Participant { return nil }
	}})
	defer n.close()
	n.openShards(0, 1, 2)
	txn, aborted, parts := n.ids.Next(), n.ids.Next(), []int{1, 2}
	for _, g := range parts {
		require.NoError(t, n.prepare(txn, 1, parts, g, insert("two", "1")))
	}
	_, err := n.g(1).Committer().Decide(ctx, txn, 0, true)
	require.NoError(t, err)
	_, err = n.g(1).Committer().Decide(ctx, aborted, 0, false)
	require.NoError(t, err)
	hasRecord := func(txn TxnID) bool {
		n.g(1).m.mu.Lock()
		defer n.g(1).m.mu.Unlock()
		return n.g(1).m.two[txn] != nil
	}
	eventually(t, "the later record of an abort is dropped", func() bool { return !hasRecord(aborted) })
	require.True(t, hasRecord(txn))
}

// A group that has told another that an old transaction is aborted, for want of a record, does not let
// it be prepared any more, though the request was there before: it waited for a lock.
func TestPrepareBehindFloor(t *testing.T) { synctest.Test(t, testPrepareBehindFloor) }

func testPrepareBehindFloor(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 2, edit: func(o *Options) { o.RecordAgeTwo = time.Nanosecond }})
	defer n.close()
	n.openShards(0, 1, 2)
	holder, late, parts := n.ids.Next(), n.ids.Next(), []schema.GroupID{1, 2}
	require.NoError(t, n.prepare(holder, 1, []int{1}, 1, insert("k", "1")))
	attempt := n.oracle.now()
	prepare := func(g schema.GroupID) error {
		r := PrepareRequest{Write: n.write(late, insert("k", "2")), Anchor: 1, Participants: parts}
		r.AttemptTS = attempt
		return n.Group(g).Committer().Prepare(ctx, r)
	}
	require.NoError(t, prepare(2))
	waiter := make(chan error, 1)
	go func() { waiter <- prepare(1) }()
	eventually(t, "it waits", func() bool { return n.waiting(1) == 1 })
	_, err := n.g(1).Committer().Decide(ctx, n.ids.Next(), 0, false) // a record to drop
	require.NoError(t, err)
	eventually(t, "the other group hears of an abort", func() bool { return n.g(2).Info().Prepared == 0 })
	_, err = n.g(1).Committer().Decide(ctx, holder, 0, false)
	require.NoError(t, err)
	require.ErrorIs(t, <-waiter, ErrExpired)
}

// All methods return ErrClosed after Close, and Close may be called again.
func TestClosed(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	n.openShards(0, 1)
	n.close()
	g := n.g(1)
	txn := n.ids.Next()
	_, commitErr := n.commit(1, 1, insert("a", "1"))
	_, decideErr := g.Committer().Decide(ctx, txn, 0, true)
	_, _, statusErr := g.Committer().Status(ctx, txn, 0)
	_, reserveErr := g.Reserve(txn, sh(1, 0), 1)
	_, leadErr := g.Lead(ctx)
	for i, err := range []error{
		commitErr, decideErr, statusErr, reserveErr, leadErr,
		n.prepare(txn, 1, []int{1}, 1, insert("a", "1")), g.Committer().Resolve(ctx, txn, Outcome{}), g.Stage(ctx, txn, 0, nil),
		g.ReadBarrier(ctx, 1), g.OpenShards(ctx, []ShardOpen{{sh(1, 5), 0}}, 1), g.DropTable(ctx, 1), g.RaiseBound(ctx, 1, 1), g.Confirm(ctx, 2),
	} {
		require.True(t, errors.Is(err, ErrClosed), "%d: %v", i, err)
	}
	require.False(t, g.Info().Leading)
	require.NoError(t, n.Host.Close())
}
