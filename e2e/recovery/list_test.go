package recovery

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// TestSnapshotIsolation appends to lists and reads them in transactions that are REPEATABLE READ, or a single
// statement, over several groups, while the server is killed. The history has nothing that snapshot isolation
// forbids, by examine; the write skew that it allows is found.
//
// For longer: make storm
func TestSnapshotIsolation(t *testing.T) {
	gotest.Slow(t)
	inAllPlaces(t, func(t *testing.T, s place) { testLists(t, s, pgx.RepeatableRead) })
}

// TestSerializable is TestSnapshotIsolation under SERIALIZABLE. Its history must have no cycle at all.
func TestSerializable(t *testing.T) {
	gotest.Slow(t)
	inAllPlaces(t, func(t *testing.T, s place) { testLists(t, s, pgx.Serializable) })
}

func testLists(t *testing.T, s place, level pgx.TxIsoLevel) {
	c := s.Connect(t)
	_, err := c.Exec(t.Context(), "CREATE TABLE list (k int PRIMARY KEY, v int8[]) WITH (partitions = 8)")
	require.NoError(t, err)

	start := time.Now()
	var next atomic.Int64 // of the numbers that are appended
	var mu sync.Mutex
	var blocks []block
	note := func(b *block) {
		b.ended = int64(time.Since(start))
		mu.Lock()
		defer mu.Unlock()
		blocks = append(blocks, *b)
	}
	run := func(ctx context.Context, q querier, b *block, o op) error {
		var err error
		if o.append != 0 {
			_, err = q.Exec(ctx, "INSERT INTO list VALUES ($1, ARRAY[$2::int8]) ON CONFLICT (k) DO UPDATE SET v = list.v || $2::int8", o.key, o.append)
		} else {
			err = q.QueryRow(ctx, "SELECT coalesce((SELECT v FROM list WHERE k = $1), '{}')", o.key).Scan(&o.list)
		}
		if err == nil || o.append != 0 {
			b.ops = append(b.ops, o)
		}
		return err
	}
	any := func() op {
		n := next.Add(1)
		o := op{key: int(n/300)*4 + rand.IntN(6)} // a few lists at a time, none of them long
		if rand.IntN(2) == 0 {
			o.append = n
		}
		return o
	}
	client := func(ctx context.Context, c *pgx.Conn) error {
		b := block{began: int64(time.Since(start))}
		defer note(&b)
		if rand.IntN(4) == 0 {
			err := run(ctx, c, &b, any())
			b.fate = outcome(err)
			return unlessRefused(err)
		}
		b.fate = refused
		tx, err := c.BeginTx(ctx, pgx.TxOptions{IsoLevel: level})
		if err != nil {
			return err
		}
		for range 1 + rand.IntN(4) {
			if err := run(ctx, tx, &b, any()); err != nil {
				if err := unlessRefused(err); err != nil {
					return err
				}
				return tx.Rollback(ctx)
			}
		}
		err = tx.Commit(ctx)
		b.fate = outcome(err)
		return unlessRefused(err)
	}

	// Two that each read what the other writes: both may commit, unless they are serializable.
	x, y := block{}, block{}
	one, err := c.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: level})
	require.NoError(t, err)
	two, err := s.Connect(t).BeginTx(t.Context(), pgx.TxOptions{IsoLevel: level})
	require.NoError(t, err)
	for _, key := range []int{-1, -2} {
		require.NoError(t, run(t.Context(), one, &x, op{key: key}))
		require.NoError(t, run(t.Context(), two, &y, op{key: key}))
	}
	require.NoError(t, run(t.Context(), one, &x, op{key: -1, append: -1}))
	require.NoError(t, run(t.Context(), two, &y, op{key: -2, append: -2}))
	require.NoError(t, one.Commit(t.Context()))
	if err := two.Commit(t.Context()); level == pgx.Serializable {
		y.fate = outcome(err) // examine finds the cycle if it has committed
	} else {
		require.NoError(t, err)
	}
	note(&x)
	note(&y)

	storm(t, s, *stormFlag, *stormFlag/6, slices.Repeat([]work{client}, 8)...)

	last := block{began: int64(time.Since(start))}
	rows, err := s.Connect(t).Query(t.Context(), "SELECT k, v FROM list")
	require.NoError(t, err)
	for rows.Next() {
		var o op
		require.NoError(t, rows.Scan(&o.key, &o.list))
		last.ops = append(last.ops, o)
	}
	require.NoError(t, rows.Err())
	note(&last)

	found, skew := examine(blocks)
	require.Empty(t, found)
	if level == pgx.Serializable {
		require.Empty(t, skew)
	} else {
		require.Contains(t, skew, "write skew")
	}
	fates := map[fate]int{}
	for _, b := range blocks {
		fates[b.fate]++
	}
	t.Logf("%d committed, %d refused, %d unknown; %s", fates[committed], fates[refused], fates[unknown], skew)
}

// querier is a connection or a transaction.
type querier interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// unlessRefused returns an error after which the connection cannot go on.
func unlessRefused(err error) error {
	if outcome(err) == refused {
		return nil
	}
	return err
}
