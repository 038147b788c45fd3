package recovery

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// tally counts what clients were told.
type tally struct{ committed, refused, unknown atomic.Int64 }

func (c *tally) add(f fate) {
	switch f {
	case committed:
		c.committed.Add(1)
	case refused:
		c.refused.Add(1)
	default:
		c.unknown.Add(1)
	}
}

// holds reports whether n may be how many have taken effect.
func (c *tally) holds(n int64) bool {
	return n >= c.committed.Load() && n <= c.committed.Load()+c.unknown.Load()
}

// TestTransfers moves money between accounts in different groups from 16 connections while the server is
// killed. No snapshot ever shows another sum, and every acknowledged transfer is counted exactly once: each
// also increments the counter of its client in the same transaction.
//
// For longer: make storm
func TestTransfers(t *testing.T) {
	gotest.Slow(t)
	inAllPlaces(t, testTransfers)
}

func testTransfers(t *testing.T, s place) {
	const accounts, clients = 100, 16
	_, err := s.Connect(t).Exec(t.Context(), `CREATE TABLE account (id int PRIMARY KEY, v int8) WITH (partitions = 8);
		CREATE TABLE done (client int PRIMARY KEY, n int8);
		INSERT INTO account SELECT i, 100 FROM generate_series(0, 99) i;
		INSERT INTO done SELECT i, 0 FROM generate_series(0, 15) i`)
	require.NoError(t, err)

	var tallies [clients]tally
	var snapshots atomic.Int64
	steps := []work{func(ctx context.Context, c *pgx.Conn) error {
		// One statement, and two of one snapshot.
		var sum, low, high int64
		err := pgx.BeginTxFunc(ctx, c, pgx.TxOptions{IsoLevel: pgx.RepeatableRead}, func(tx pgx.Tx) error {
			if err := tx.QueryRow(ctx, "SELECT sum(v)::int8 FROM account WHERE id < 50").Scan(&low); err != nil {
				return err
			}
			return tx.QueryRow(ctx, "SELECT sum(v)::int8, sum(v) FILTER (WHERE id >= 50)::int8 FROM account").Scan(&sum, &high)
		})
		if err == nil && (sum != accounts*100 || low+high != sum) {
			t.Errorf("a snapshot shows the sum %d, of %d and %d", sum, low, high)
		}
		snapshots.Add(1)
		return unlessRefused(err)
	}}
	for client := range clients {
		steps = append(steps, func(ctx context.Context, c *pgx.Conn) error {
			err := transfer(ctx, c, client, rand.IntN(accounts), rand.IntN(accounts))
			tallies[client].add(outcome(err))
			return unlessRefused(err)
		})
	}
	storm(t, s, *stormFlag, *stormFlag/4, steps...)

	c := s.Connect(t)
	require.EqualValues(t, accounts*100, count(t, c, "SELECT sum(v)::int8 FROM account"))
	var total, conflicts int64
	for client := range clients {
		n := count(t, c, "SELECT n FROM done WHERE client = $1", client)
		if !tallies[client].holds(n) {
			t.Errorf("client %d: %d transfers counted, but it knows of %+v", client, n, &tallies[client])
		}
		total += n
		conflicts += tallies[client].refused.Load()
	}
	t.Logf("%d transfers, %d conflicts, %d snapshots", total, conflicts, snapshots.Load())
	require.NotZero(t, total)
}

func transfer(ctx context.Context, c *pgx.Conn, client, from, to int) error {
	return pgx.BeginFunc(ctx, c, func(tx pgx.Tx) error {
		for _, step := range []struct {
			sql string
			arg int
		}{
			{"UPDATE account SET v = v - 1 WHERE id = $1", from},
			{"UPDATE account SET v = v + 1 WHERE id = $1", to},
			{"UPDATE done SET n = n + 1 WHERE client = $1", client},
		} {
			if _, err := tx.Exec(ctx, step.sql, step.arg); err != nil {
				return err
			}
		}
		return nil
	})
}

// TestRivals has 16 connections insert the same keys and count in the same rows while the server is killed:
// nobody who was told that he inserted a key is followed by another, and no count is lost or made twice.
//
// For longer: make storm
func TestRivals(t *testing.T) {
	gotest.Slow(t)
	inAllPlaces(t, testRivals)
}

func testRivals(t *testing.T, s place) {
	const clients, words = 16, 5
	_, err := s.Connect(t).Exec(t.Context(), `CREATE TABLE seat (id int PRIMARY KEY, client int) WITH (partitions = 8);
		CREATE TABLE word (w int PRIMARY KEY, n int) WITH (partitions = 8)`)
	require.NoError(t, err)

	var next atomic.Int64
	var winners sync.Map // by key
	var tallies [words]tally
	var steps []work
	for client := range clients {
		steps = append(steps, func(ctx context.Context, c *pgx.Conn) error {
			n := int(next.Add(1))
			key, word := n/clients, n%words
			switch _, err := c.Exec(ctx, "INSERT INTO seat VALUES ($1, $2)", key, client); {
			case err == nil:
				if other, taken := winners.LoadOrStore(key, client); taken {
					t.Errorf("clients %d and %d have both inserted %d", other, client, key)
				}
			case sqlstate(err) != "23505":
				return err
			}
			_, err := c.Exec(ctx, "INSERT INTO word VALUES ($1, 1) ON CONFLICT (w) DO UPDATE SET n = word.n + 1", word)
			tallies[word].add(outcome(err))
			return err
		})
	}
	storm(t, s, *stormFlag, *stormFlag/4, steps...)

	c := s.Connect(t)
	rows, err := c.Query(t.Context(), "SELECT id, client FROM seat")
	require.NoError(t, err)
	var key, client, inserted int
	_, err = pgx.ForEachRow(rows, []any{&key, &client}, func() error {
		if who, ok := winners.LoadAndDelete(key); ok && who != client {
			t.Errorf("%d was inserted by client %d, but %d is there", key, who, client)
		}
		inserted++
		return nil
	})
	require.NoError(t, err)
	winners.Range(func(key, client any) bool {
		t.Errorf("client %d has inserted %d, which is lost", client, key)
		return true
	})
	for word := range words {
		if n := count(t, c, "SELECT coalesce((SELECT n FROM word WHERE w = $1), 0)", word); !tallies[word].holds(n) {
			t.Errorf("%d is counted %d times, but clients know of %+v", word, n, &tallies[word])
		}
	}
	t.Logf("%d keys, %d attempts", inserted, next.Load())
}
