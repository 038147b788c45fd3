package replica

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Strengths exclude each other as PostgreSQL's table 13.3 says.
func TestStrengths(t *testing.T) {
	want := [4][4]bool{
		KeyShare:    {Update: true},
		Share:       {NoKeyUpdate: true, Update: true},
		NoKeyUpdate: {Share: true, NoKeyUpdate: true, Update: true},
		Update:      {KeyShare: true, Share: true, NoKeyUpdate: true, Update: true},
	}
	for a := range KeyShare + 4 {
		for b := range KeyShare + 4 {
			require.Equal(t, want[a][b], a.Excludes(b), "%d %d", a, b)
		}
	}
}

// keysOf encodes keys of the default shard, known at ts.
func keysOf(ts schema.Timestamp, keys ...string) []byte {
	var ws []write
	for _, k := range keys {
		ws = append(ws, write{kind: mvcc.Lock, key: k})
	}
	return set(sh(1, 0), ts, ws...)
}

// waiting returns how many wait for locks of a group.
func (n *node) waiting(group int) (c int) {
	g := n.g(group)
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	for range g.leader.locks.Waiters() {
		c++
	}
	return c
}

// A request that has to wait for a lock has the transport watch its caller, and no other request does.
func TestLockWaitWatchesCaller(t *testing.T) { synctest.Test(t, testLockWaitWatchesCaller) }

func testLockWaitWatchesCaller(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	n.mustCommit(1, insert("a", "1"))
	watched, hangUp := context.WithCancel(t.Context())
	defer hangUp()
	watched = wire.WithCallerWatch(watched, hangUp)
	lock := func() error {
		r := &LockRequest{Txn: n.ids.Next(), Strength: Update, Wait: WaitForLock, Timeout: 10 * time.Second, Keys: keysOf(n.oracle.now(), "a")}
		_, _, err := n.g(1).Locks().Lock(watched, r, nil)
		return err
	}
	require.NoError(t, lock())
	require.NoError(t, watched.Err())
	require.ErrorIs(t, lock(), context.Canceled)
}

// A transaction learns what happened to the rows it locks, keeps the locks over its
// commit, which takes them over, and gives back what it took at a level. Others wait,
// fail or skip, and commits without locks wait too.
func TestLock(t *testing.T) { synctest.Test(t, testLock) }

func testLock(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	g := n.g(1)
	n.mustCommit(1, insert("a", "1"), insert("b", "1"), insert("c", "1"), insert("d", "1"))
	old := n.oracle.now()
	n.mustCommit(1, update("b", "2"), remove("c"))

	lock := func(txn TxnID, s Strength, w Wait, level uint32, keys ...string) ([]Locked, error) {
		got, term, err := g.Locks().Lock(ctx, &LockRequest{Txn: txn, Strength: s, Wait: w, Level: level, Timeout: 20 * time.Millisecond, Keys: keysOf(old, keys...)}, nil)
		require.True(t, err != nil || g.Holds(term))
		return got, err
	}
	must := func(want ...Locked) func([]Locked, error) {
		t.Helper()
		return func(got []Locked, err error) {
			t.Helper()
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	}
	a, b := n.ids.Next(), n.ids.Next()
	must(Held, Changed, Gone)(lock(a, NoKeyUpdate, WaitForLock, 0, "a", "b", "c"))
	must(Held)(lock(b, KeyShare, WaitForLock, 0, "a"))
	must(Skipped, Held)(lock(b, Share, SkipLocked, 0, "a", "d"))
	_, err := lock(b, Update, NoWait, 0, "a")
	var locked *LockedError
	require.ErrorAs(t, err, &locked)
	require.Equal(t, "a\x00", string(locked.Key))
	_, err = lock(b, Share, WaitForLock, 0, "a")
	require.ErrorIs(t, err, ErrLockTimeout)
	require.Zero(t, n.waiting(1))

	// b has c skipped, since it changed, and does not keep it.
	g.Locks().Unlock(a, 0)
	must(Changed, Gone, Held)(lock(b, Update, SkipLocked, 0, "b", "c", "a"))
	must(Changed, Gone)(lock(a, Update, WaitForLock, 0, "b", "c"))

	// A request at an old snapshot, such as that of a cursor, skips a changed row but leaves its earlier lock.
	must(Changed)(lock(a, Update, SkipLocked, 0, "b"))
	must(Skipped)(lock(b, Update, SkipLocked, 0, "b"))

	// What was taken at level 2 goes, and the strength that a key had before stays.
	must(Held)(lock(b, Update, WaitForLock, 2, "d"))
	_, err = lock(a, KeyShare, NoWait, 0, "d")
	require.ErrorIs(t, err, ErrLocked)
	g.Locks().Unlock(b, 1)
	must(Held)(lock(a, Share, NoWait, 0, "d"))
	_, err = lock(a, NoKeyUpdate, NoWait, 0, "d")
	require.ErrorIs(t, err, ErrLocked)

	// A commit of somebody else waits; b's own passes, and what it has taken over is not
	// b's to unlock any more.
	done := make(chan error, 1)
	go func() {
		_, err := n.commit(1, old, update("a", "theirs"))
		done <- err
	}()
	eventually(t, "the commit waits", func() bool { return n.waiting(1) == 1 })
	hold := make(chan struct{})
	n.oracle.hold.Store(&hold)
	w := Write{Txn: b, ReadTS: old, WriteSet: set(sh(1, 0), old, update("a", "b's"))}
	own := make(chan error, 1)
	go func() {
		_, err := g.Committer().Commit(ctx, CommitRequest{Write: w})
		own <- err
	}()
	eventually(t, "b's commit has its locks", func() bool {
		g.m.mu.Lock()
		defer g.m.mu.Unlock()
		return len(g.leader.deciding) == 1
	})
	g.Locks().Unlock(b, 0)
	require.Equal(t, 1, n.waiting(1))
	n.oracle.hold.Store(nil)
	close(hold)
	require.NoError(t, <-own)
	require.ErrorIs(t, <-done, ErrConflict)
	require.Equal(t, "b's", n.get(1, n.oracle.now(), "a"))

	g.Locks().Unlock(a, 0)
	require.True(t, g.leader.locks.Idle())
}

// Locks end with the term, and a commit that counts on them fails: somebody else may
// have changed what they protected.
func TestLocksLost(t *testing.T) { synctest.Test(t, testLocksLost) }

func testLocksLost(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	g := n.g(1)
	n.mustCommit(1, insert("a", "1"), insert("b", "1"))
	txn := n.ids.Next()
	_, term, err := g.Locks().Lock(ctx, &LockRequest{Txn: txn, Strength: Update, Keys: keysOf(n.oracle.now(), "a")}, nil)
	require.NoError(t, err)
	waits := make(chan error, 1)
	go func() {
		_, _, err := g.Locks().Lock(ctx, &LockRequest{Txn: n.ids.Next(), Strength: Update, Keys: keysOf(1, "a")}, nil)
		waits <- err
	}()
	eventually(t, "somebody waits", func() bool { return n.waiting(1) == 1 })

	n.nextTerm(1)
	require.ErrorIs(t, <-waits, ErrNotLeader)
	require.False(t, g.Holds(term))
	w := n.write(txn, update("b", "2"))
	w.LockTerm = term
	_, err = g.Committer().Commit(ctx, CommitRequest{Write: w})
	require.ErrorIs(t, err, ErrLocksLost)
	w.LockTerm = 0
	_, err = g.Committer().Commit(ctx, CommitRequest{Write: w})
	require.NoError(t, err)
}

// A transaction needs no Unlock once its prepare record has all its locks. It keeps them if one row is
// only locked, and a leader of a later term cannot tell.
func TestUnlockIfTakenOver(t *testing.T) { synctest.Test(t, testUnlockIfTakenOver) }

func testUnlockIfTakenOver(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1, edit: func(o *Options) { o.SweepInterval = time.Hour }})
	defer n.close()
	n.openShards(0, 1)
	g := n.g(1)
	n.mustCommit(1, insert("a", "1"), insert("b", "1"), insert("c", "1"))
	lockAndPrepare := func(locked ...string) (TxnID, uint64) {
		txn := n.ids.Next()
		_, term, err := g.Locks().Lock(ctx, &LockRequest{Txn: txn, Strength: Update, Keys: keysOf(n.oracle.now(), locked...)}, nil)
		require.NoError(t, err)
		require.False(t, g.Locks().UnlockIfTakenOver(txn, term))
		require.NoError(t, n.prepare(txn, 1, []int{1}, 1, update(locked[0], "2")))
		return txn, term
	}
	require.True(t, g.Locks().UnlockIfTakenOver(lockAndPrepare("a")))
	require.Zero(t, g.leader.locks.Kept())

	txn, term := lockAndPrepare("b", "c")
	require.False(t, g.Locks().UnlockIfTakenOver(txn, term))
	require.Equal(t, 3, g.leader.locks.Held())
	n.nextTerm(1)
	require.False(t, g.Locks().UnlockIfTakenOver(txn, term))
}

// Transactions lock keys of two groups at random, in any order and strength, some with
// commits among them. No two ever hold what excludes each other, each wait ends, by a
// lock or as the victim of a deadlock, and nothing is left at the end.
func TestLockModel(t *testing.T) {
	gotest.Slow(t)
	n := openNode(t, store.MemFS(), nodeOptions{groups: 2, edit: func(o *Options) { o.DeadlockTimeout = 5 * time.Millisecond }})
	defer n.close()
	n.openShards(0, 1, 2)
	const keys = 4
	var held [3][keys][4]atomic.Int32 // by strength, of transactions
	for g := 1; g <= 2; g++ {
		for k := range keys {
			n.mustCommit(g, insert(fmt.Sprint(k), "0"))
		}
	}
	var got, victims, conflicts atomic.Int32
	stop := time.Now().Add(1500 * time.Millisecond)
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(i), 1))
			for time.Now().Before(stop) {
				if rng.IntN(4) == 0 {
					ts := n.oracle.now()
					if _, err := n.commit(1+rng.IntN(2), ts, update(fmt.Sprint(rng.IntN(keys)), fmt.Sprint(ts))); err != nil {
						if !errors.Is(err, ErrConflict) {
							t.Errorf("commit: %v", err)
						}
						conflicts.Add(1)
					}
					continue
				}
				txn := n.ids.Next()
				mine := map[[2]int]Strength{}
				for range 1 + rng.IntN(4) {
					g, k, s := 1+rng.IntN(2), rng.IntN(keys), Strength(rng.IntN(4))
					_, _, err := n.g(g).Locks().Lock(ctx, &LockRequest{Txn: txn, Strength: s, Keys: keysOf(1, fmt.Sprint(k))}, nil)
					if err != nil {
						var d *DeadlockError
						if !errors.As(err, &d) {
							t.Errorf("lock: %v", err)
						}
						victims.Add(1)
						break
					}
					got.Add(1)
					if old, ok := mine[[2]int{g, k}]; ok {
						s = max(s, old)
						held[g][k][old].Add(-1)
					}
					mine[[2]int{g, k}] = s
					held[g][k][s].Add(1)
					for o := range KeyShare + 4 {
						if others := held[g][k][o].Load(); o.Excludes(s) && (others > 1 || others == 1 && o != s) {
							t.Errorf("key %d of group %d is locked %d and %d", k, g, s, o)
						}
					}
				}
				for at, s := range mine {
					held[at[0]][at[1]][s].Add(-1)
				}
				n.g(1).Locks().Unlock(txn, 0)
				n.g(2).Locks().Unlock(txn, 0)
			}
		})
	}
	wg.Wait()
	t.Logf("%d locks, %d victims, %d conflicts", got.Load(), victims.Load(), conflicts.Load())
	require.NotZero(t, got.Load())
	require.NotZero(t, victims.Load())
	for g := 1; g <= 2; g++ {
		require.True(t, n.g(g).leader.locks.Idle())
	}
}

// Of a circle of three over two groups exactly one is the victim, told by sessions, and
// the others go on when it has let go.
func TestDeadlockOfThree(t *testing.T) { synctest.Test(t, testDeadlockOfThree) }

func testDeadlockOfThree(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 2, edit: func(o *Options) { o.DeadlockTimeout = 50 * time.Millisecond }})
	defer n.close()
	n.openShards(0, 1, 2)
	at := [3]struct {
		group int
		key   string
	}{{1, "a"}, {2, "a"}, {1, "b"}}
	var txns [3]TxnID
	lock := func(i, k int) error {
		_, _, err := n.g(at[k].group).Locks().Lock(ctx, &LockRequest{Txn: txns[i], Session: SessionID(i + 1), Strength: Update, Keys: keysOf(1, at[k].key)}, nil)
		return err
	}
	for i := range txns {
		txns[i] = n.ids.Next()
		require.NoError(t, lock(i, i))
	}
	errs := make(chan error, 3)
	for i := range txns {
		go func() {
			err := lock(i, (i+1)%3)
			n.g(1).Locks().Unlock(txns[i], 0)
			n.g(2).Locks().Unlock(txns[i], 0)
			errs <- err
		}()
	}
	var victims []error
	for range txns {
		if err := <-errs; err != nil {
			victims = append(victims, err)
		}
	}
	require.Len(t, victims, 1)
	var d *DeadlockError
	require.ErrorAs(t, victims[0], &d)
	require.Len(t, d.Circle, 4)
	require.Equal(t, d.Circle[0], d.Circle[3])
}

// If a request to unlock is lost, the session's next transaction can wait for the locks of its last
// one. That looks like a session that waits for itself, and must not be reported as a deadlock.
func TestNoDeadlockWithEndedTransaction(t *testing.T) {
	synctest.Test(t, testNoDeadlockWithEndedTransaction)
}

func testNoDeadlockWithEndedTransaction(t *testing.T) {
	var ended atomic.Pointer[TxnID]
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1, edit: func(o *Options) {
		o.DeadlockTimeout, o.SweepInterval = time.Millisecond, time.Hour
		o.Ended = func(_ context.Context, txns []TxnID) []TxnID {
			return slices.DeleteFunc(txns, func(txn TxnID) bool { return ended.Load() == nil || txn != *ended.Load() })
		}
	}})
	defer n.close()
	n.openShards(0, 1)
	lock := func(txn TxnID) error {
		_, _, err := n.g(1).Locks().Lock(t.Context(), &LockRequest{Txn: txn, Session: 7, Strength: Update, Keys: keysOf(1, "a")}, nil)
		return err
	}
	first := n.ids.Next()
	require.NoError(t, lock(first))
	require.ErrorAs(t, lock(n.ids.Next()), new(*DeadlockError), "the first transaction is still open")
	ended.Store(&first)
	require.NoError(t, lock(n.ids.Next()))
}

// A transaction that has used up a group's locks leaves a bounded reserve to small ones.
func TestLockReserve(t *testing.T) {
	const limit = 128
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1, edit: func(o *Options) { o.LocksMax = limit }})
	defer n.close()
	n.openShards(0, 1)
	lockUntilRefused := func() int {
		txn, names := n.ids.Next(), make([]string, 2*limit)
		for i := range names {
			names[i] = fmt.Sprint(txn, i)
		}
		got, _, err := n.g(1).Locks().Lock(t.Context(), &LockRequest{Txn: txn, Strength: Update, Keys: keysOf(n.oracle.now(), names...)}, nil)
		require.ErrorIs(t, err, ErrTooManyLocks)
		return len(got)
	}
	require.Equal(t, limit, lockUntilRefused())
	for range limit / 2 {
		require.Equal(t, 2, lockUntilRefused())
	}
	require.Zero(t, lockUntilRefused())
}

// A commit with too many keys is refused, and leaves neither rows nor locks.
func TestCommitLockLimit(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1, edit: func(o *Options) { o.CommitLocksMax = 2 }})
	defer n.close()
	n.openShards(0, 1)
	_, err := n.commit(1, 0, insert("a", "1"), insert("b", "1"), insert("c", "1"))
	require.ErrorIs(t, err, ErrTooManyLocks)
	n.mustCommit(1, insert("a", "1"), insert("b", "1"))
}
