package txn

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// early begins a transaction that locks what it writes.
func (e *env) early(i Isolation) *Txn {
	tx := e.db.Begin(i)
	tx.Early = true
	return tx
}

// runStatement runs f as a statement until it is not outdated, as a session does.
func runStatement(tx *Txn, f func() error) error {
	for {
		if err := tx.Statement(bg); err != nil {
			return err
		}
		err := f()
		if !tx.Outdated() {
			return err
		}
		if err := tx.Restart(); err != nil {
			return err
		}
	}
}

// add adds n to v of the rows with an id.
func add(t testing.TB, tx *Txn, tbl *schema.Table, id, n int64) error {
	return runStatement(tx, func() error {
		all, err := readAll(tx, read.Spec{Table: tbl}, true, false)
		if err != nil {
			return err
		}
		var hit []found
		for _, f := range all {
			if f.id == id {
				hit = append(hit, f)
			}
		}
		rows := rowsOf(hit)
		for i := range rows {
			rows[i].v += n
		}
		return tx.Update(bg, tbl, locatorsOf(hit), batchOf(rows), nil)
	})
}

func keyed(s *schema.Table) { s.Time, s.Key = -1, []int{1} }

// blocked runs f, which must wait, lets it go on by then, and returns its result.
func blocked(t testing.TB, f func() error, then func()) error {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		t.Fatalf("did not wait: %v", err)
	case <-time.After(50 * time.Millisecond):
	}
	then()
	return <-done
}

// An update that meets an uncommitted one waits for it, then counts from what it left.
// Under repeatable read it fails instead, and when the other rolls back nothing has
// happened.
func TestUpdateWaits(t *testing.T) { simulate(t, testUpdateWaits) }

func testUpdateWaits(t *testing.T) {
	e := newEnv(t, nil)
	for _, change := range []func(*schema.Table){nil, keyed} {
		tbl := e.table(change)
		e.insert(tbl, row{0, 1, "a", 10}, row{1e6, 2, "b", 20})
		a, b := e.early(ReadCommitted), e.early(ReadCommitted)
		require.NoError(t, add(t, a, tbl, 1, 1))
		require.NoError(t, add(t, b, tbl, 2, 5))
		require.NoError(t, blocked(t, func() error { return add(t, b, tbl, 1, 100) }, func() { require.NoError(t, a.Commit(bg)) }))
		require.NoError(t, b.Commit(bg))
		require.Equal(t, []row{{0, 1, "a", 111}, {1e6, 2, "b", 25}}, e.all(tbl))

		for _, commits := range []bool{true, false} {
			a, b = e.early(ReadCommitted), e.early(RepeatableRead)
			require.NoError(t, b.Statement(bg))
			require.NoError(t, add(t, a, tbl, 1, 1))
			err := blocked(t, func() error { return add(t, b, tbl, 1, 100) }, func() {
				if commits {
					require.NoError(t, a.Commit(bg))
				} else {
					require.NoError(t, a.Rollback(bg))
				}
			})
			if commits {
				require.ErrorIs(t, err, ErrConflict)
			} else {
				require.NoError(t, err)
			}
			require.NoError(t, b.Rollback(bg))
		}
		require.Equal(t, int64(112), e.all(tbl)[0].v)
	}
}

// An insert waits for whoever inserts or removes the same key, and goes by what becomes
// of that; unique indexes count as primary keys do.
func TestInsertWaits(t *testing.T) { simulate(t, testInsertWaits) }

func testInsertWaits(t *testing.T) {
	e := newEnv(t, nil)
	byID := func(s *schema.Table) { s.Key = []int{1} } // judged in shards of homes
	unique := func(s *schema.Table) {
		s.Indexes = []schema.Index{{Name: "u", Unique: true, Keys: []schema.IndexKey{{Column: 1}}}}
	}
	for i, change := range []func(*schema.Table){keyed, byID, unique} {
		tbl := e.table(change)
		insert := func(tx *Txn, id int64) error {
			return runStatement(tx, func() error { return tx.Insert(bg, tbl, batchOf([]row{{0, id, "", id}})) })
		}
		for _, commits := range []bool{true, false} {
			id := int64(2 * i)
			if commits {
				id++
			}
			a, b := e.early(ReadCommitted), e.early(ReadCommitted)
			require.NoError(t, insert(a, id))
			end := func() {
				if commits {
					require.NoError(t, a.Commit(bg))
				} else {
					require.NoError(t, a.Rollback(bg))
				}
			}
			err := blocked(t, func() error { return insert(b, id) }, end)
			if commits {
				require.ErrorIs(t, err, ErrDuplicateKey)
				require.NoError(t, b.Rollback(bg))
			} else {
				require.NoError(t, err)
				require.NoError(t, b.Commit(bg))
			}
			// Now it is there, and a removes it.
			a, b = e.early(ReadCommitted), e.early(ReadCommitted)
			require.NoError(t, runStatement(a, func() error {
				all, err := readAll(a, read.Spec{Table: tbl}, true, false)
				for _, f := range all {
					if f.id == id && err == nil {
						err = a.Delete(bg, tbl, locatorsOf([]found{f}), vector.Rows{N: 1}, batchOf([]row{f.row}))
					}
				}
				return err
			}))
			err = blocked(t, func() error { return insert(b, id) }, end)
			if commits {
				require.NoError(t, err)
				require.NoError(t, b.Commit(bg))
			} else {
				require.ErrorIs(t, err, ErrDuplicateKey)
				require.NoError(t, b.Rollback(bg))
			}
		}
	}
}

// Lock gives the rows that are free, or waits; a savepoint gives back what was locked
// after it; a restart undoes the statement alone, staged writes too.
func TestLockRows(t *testing.T) { simulate(t, testLockRows) }

func testLockRows(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.StageBytes = 1 })
	tbl := e.table(nil)
	e.insert(tbl, row{0, 1, "a", 1}, row{0, 2, "b", 2}, row{1e6, 3, "c", 3})
	lock := func(tx *Txn, s replica.Strength, wait replica.Wait, at ...int) ([]uint16, error) {
		all := scan(t, tx, read.Spec{Table: tbl})
		var sel []uint16
		for _, i := range at {
			sel = append(sel, uint16(i))
		}
		return tx.Lock(bg, tbl, locatorsOf(all), vector.Rows{N: len(all), Sel: sel}, s, wait, nil)
	}
	a, b := e.begin(ReadCommitted), e.begin(ReadCommitted)
	held, err := lock(a, replica.Update, replica.WaitForLock, 0)
	require.NoError(t, err)
	require.Equal(t, []uint16{0}, held)
	m := a.Savepoint()
	_, err = lock(a, replica.Update, replica.WaitForLock, 1)
	require.NoError(t, err)
	held, err = lock(b, replica.Update, replica.SkipLocked, 0, 1, 2)
	require.NoError(t, err)
	require.Equal(t, []uint16{2}, held)
	_, err = lock(b, replica.KeyShare, replica.NoWait, 0)
	var locked *LockedError
	require.ErrorAs(t, err, &locked)
	require.NoError(t, a.RollbackTo(m))
	held, err = lock(b, replica.Update, replica.SkipLocked, 0, 1, 2)
	require.NoError(t, err)
	require.Equal(t, []uint16{1, 2}, held)
	require.NoError(t, b.Commit(bg))
	b = e.begin(ReadCommitted)
	b.Timeout = 10 * time.Millisecond
	_, err = lock(b, replica.Share, replica.WaitForLock, 0)
	require.ErrorIs(t, err, replica.ErrLockTimeout)
	require.NoError(t, b.Rollback(bg))

	// The second statement goes, the first stays, whatever became of its piece.
	rows := func(from, n int64) (rs []row) {
		for i := range n {
			rs = append(rs, row{0, from + i, fmt.Sprintf("%01000d", i), 0})
		}
		return rs
	}
	require.NoError(t, a.Statement(bg))
	require.NoError(t, a.Insert(bg, tbl, batchOf(rows(100, 10))))
	require.NoError(t, a.Statement(bg))
	for i := range int64(3) {
		require.NoError(t, a.Insert(bg, tbl, batchOf(rows(1000*(i+1), 900))))
	}
	require.NoError(t, a.Restart())
	require.NoError(t, a.Statement(bg))
	require.Len(t, scan(t, a, read.Spec{Table: tbl}), 13)
	require.NoError(t, a.Insert(bg, tbl, batchOf(rows(200, 5))))
	require.NoError(t, a.Commit(bg))
	require.Len(t, e.all(tbl), 18)
}

// Two that take rows in opposite order: one is the victim, the other one commits.
func TestDeadlock(t *testing.T) {
	e := newEnv(t, nil)
	tbl := e.table(nil)
	e.insert(tbl, row{0, 1, "a", 0}, row{1e6, 2, "b", 0})
	a, b := e.early(ReadCommitted), e.early(ReadCommitted)
	require.NoError(t, add(t, a, tbl, 1, 1))
	require.NoError(t, add(t, b, tbl, 2, 1))
	errs := make(chan error, 2)
	go2 := func(tx *Txn, id int64) {
		err := add(t, tx, tbl, id, 10)
		if err == nil {
			err = tx.Commit(bg)
		} else if e := tx.Rollback(bg); e != nil {
			err = e
		}
		errs <- err
	}
	go go2(a, 2)
	go go2(b, 1)
	err := errors.Join(<-errs, <-errs)
	var d *replica.DeadlockError
	require.ErrorAs(t, err, &d)
	rows := e.all(tbl)
	require.Equal(t, int64(11), rows[0].v+rows[1].v)
}

// Transactions of several statements add to rows in any order, beside single statements
// that lock at their commit. Nothing is lost and nothing counts twice.
func TestNoLostUpdate(t *testing.T) {
	e := newEnv(t, nil)
	for _, change := range []func(*schema.Table){nil, keyed} {
		tbl := e.table(change)
		const rows = 4
		var start []row
		for i := range int64(rows) {
			start = append(start, row{i * 1e6, i, "", 0})
		}
		e.insert(tbl, start...)
		var total, victims atomic.Int64
		stop := time.Now().Add(time.Second)
		var wg sync.WaitGroup
		for w := range 6 {
			wg.Go(func() {
				rng := rand.New(rand.NewPCG(uint64(w), 3))
				for time.Now().Before(stop) {
					tx := e.db.Begin(ReadCommitted)
					tx.Early = w > 0
					first, second := rng.Int64N(rows), rng.Int64N(rows)
					if rng.IntN(20) > 0 {
						first, second = min(first, second), max(first, second)
					}
					err := add(t, tx, tbl, first, 1)
					if err == nil && tx.Early {
						err = add(t, tx, tbl, second, 1)
					}
					if err == nil {
						err = tx.Commit(context.Background())
					} else {
						_ = tx.Rollback(bg)
					}
					var d *replica.DeadlockError
					switch {
					case err == nil && tx.Early:
						total.Add(2)
					case err == nil:
						total.Add(1)
					case errors.As(err, &d):
						victims.Add(1)
					case !tx.Early && errors.Is(err, ErrConflict):
					default:
						t.Errorf("early %v: %v", tx.Early, err)
					}
				}
			})
		}
		wg.Wait()
		sum := int64(0)
		for _, r := range e.all(tbl) {
			sum += r.v
		}
		t.Logf("%d added, %d victims", total.Load(), victims.Load())
		require.Equal(t, total.Load(), sum)
		require.NotZero(t, sum)
	}
}

// nextTerm ends the terms of the leaders of all groups with rows, and waits for the next.
func (e *env) nextTerm() {
	groups := e.host.Groups()[1:]
	terms := make([]uint64, len(groups))
	for i, g := range groups {
		term, other, self, heartbeat := g.Info().Term+1, uint64(9), g.Info().Replica, (&replica.Message{}).GetType()
		heartbeat += 8
		e.host.Receive(g.ID(), &replica.Message{Type: &heartbeat, From: &other, To: &self, Term: &term})
		terms[i] = term
	}
	for i, g := range groups {
		require.Eventually(e.t, func() bool { return g.Holds(g.Info().Term) && g.Info().Term > terms[i] }, time.Minute, time.Millisecond)
	}
}

// A transaction whose locks are lost with their leader has not met another one that was faster:
// it is told that the leader has gone, by its next write as by its commit.
func TestLeaderLost(t *testing.T) {
	e := newEnv(t, nil)
	tbl := e.table(keyed)
	e.insert(tbl, row{0, 1, "a", 10}, row{0, 2, "b", 20})
	for _, writes := range []bool{true, false} {
		tx := e.early(ReadCommitted)
		require.NoError(t, add(t, tx, tbl, 1, 1))
		e.nextTerm()
		var err error
		if writes {
			err = add(t, tx, tbl, 2, 1)
			require.NoError(t, tx.Rollback(bg))
		} else {
			err = tx.Commit(bg)
		}
		require.ErrorIs(t, err, ErrLost)
		require.NotErrorIs(t, err, ErrConflict)
	}
	require.Equal(t, []row{{0, 1, "a", 10}, {0, 2, "b", 20}}, e.all(tbl))
}

// Who gives a row the key that another has given it meanwhile has met a change, and no duplicate.
func TestSameUpdateTwice(t *testing.T) {
	e := newEnv(t, nil)
	for name, change := range map[string]func(*schema.Table){
		"primary key":  func(s *schema.Table) { s.Key = []int{1, 0} },
		"unique index": func(s *schema.Table) { s.Indexes = testIndexes()[2:3] },
	} {
		for _, iso := range []Isolation{ReadCommitted, RepeatableRead} {
			tbl := e.table(change)
			e.insert(tbl, row{1, 1, "a", 1})
			first, second := e.begin(iso), e.begin(iso)
			old := scan(t, second, read.Spec{Table: tbl})
			update := func(tx *Txn) error {
				return tx.Update(bg, tbl, locatorsOf(old), batchOf([]row{{1, 2, "a", 1}}), batchOf(rowsOf(old)))
			}
			require.NoError(t, update(first))
			require.NoError(t, first.Commit(bg))
			if err := update(second); iso == RepeatableRead {
				require.ErrorIs(t, err, ErrConflict, name)
			} else {
				require.NoError(t, err, name)
				require.True(t, second.Outdated(), name)
			}
			require.NoError(t, second.Rollback(bg))
		}
	}
}

// Rows for which there are no more locks are written all the same, and a duplicate among them is one.
func TestWritesWithoutLocks(t *testing.T) {
	e := newEnv(t, nil)
	e.stop()
	e.locks = 2
	e.start()
	var rows []row
	for i := range int64(60) {
		rows = append(rows, row{i/5*1e9 + i, i, "a", i}) // five in a slice, and these in all groups
	}
	changed := func(change func(*row)) []row {
		all := slices.Clone(rows)
		for i := range all {
			change(&all[i])
		}
		return all
	}
	for _, c := range []struct {
		name  string
		early bool
		to    []row // nil: they are deleted
		err   error
	}{
		{"delete", true, nil, nil},
		{"update", true, changed(func(r *row) { r.v++ }), nil},
		{"duplicate", false, changed(func(r *row) { r.id = 100 }), ErrDuplicateKey},
	} {
		t.Run(c.name, func(t *testing.T) {
			tbl := e.table(func(s *schema.Table) { s.Key = []int{1} })
			e.insert(tbl, rows...)
			tx := e.begin(ReadCommitted)
			tx.Early = c.early
			old := scan(t, tx, read.Spec{Table: tbl})
			var err error
			if c.to == nil {
				err = tx.Delete(bg, tbl, locatorsOf(old), vector.Rows{N: len(old)}, nil)
			} else {
				var to []row
				for _, f := range old {
					to = append(to, c.to[f.id])
				}
				err = tx.Update(bg, tbl, locatorsOf(old), batchOf(to), nil)
			}
			require.True(t, tx.RowLocks.Unlocked())
			require.ErrorIs(t, err, c.err)
			require.ErrorIs(t, tx.Commit(bg), c.err)
			if c.err != nil {
				c.to = rows
			}
			require.ElementsMatch(t, c.to, e.all(tbl))
		})
	}
}
