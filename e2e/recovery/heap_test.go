package recovery

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// TestHeap writes rows without a key in batches of many, which come to rest in segments (VACUUM),
// are changed and removed there as a whole, and read by all ways that there are.
func TestHeap(t *testing.T) {
	gotest.Slow(t)
	inAllPlaces(t, testHeap)
}

func testHeap(t *testing.T, s place) {
	_, err := s.Connect(t).Exec(t.Context(), `CREATE TABLE heap (ts timestamp NOT NULL, batch int8, i int8, v int8)`)
	require.NoError(t, err)
	type life struct {
		inserted, deleted fate
		least, most       int64 // updates that have, and that may have happened
		busy              bool
	}
	var mu sync.Mutex
	var all []*life
	size := func(batch int) int { return 17 + batch*37%400 }
	pick := func() (int, *life) {
		mu.Lock()
		defer mu.Unlock()
		for range 10 {
			if len(all) == 0 {
				break
			}
			n := rand.IntN(len(all))
			if l := all[n]; !l.busy && l.inserted == committed && l.deleted == refused {
				l.busy = true
				return n, l
			}
		}
		return 0, nil
	}
	free := func(l *life) {
		mu.Lock()
		l.busy = false
		mu.Unlock()
	}
	insert := func(ctx context.Context, c *pgx.Conn) error {
		mu.Lock()
		n, l := len(all), &life{inserted: unknown, deleted: refused, busy: true}
		all = append(all, l)
		mu.Unlock()
		_, err := c.Exec(ctx, fmt.Sprintf(`INSERT INTO heap SELECT timestamp '2026-01-01' + (%d + i %% 3) * interval '10 minutes', %d, i, 0 FROM generate_series(1, %d) i`, n%8, n, size(n)))
		l.inserted = outcome(err)
		free(l)
		return err
	}
	update := func(ctx context.Context, c *pgx.Conn) error {
		n, l := pick()
		if l == nil {
			return nil
		}
		defer free(l)
		var err error
		if rand.IntN(2) == 0 {
			_, err = c.Exec(ctx, "UPDATE heap SET v = v + 1 WHERE batch = $1", n)
		} else {
			_, err = c.PgConn().Exec(ctx, fmt.Sprintf("BEGIN; SELECT * FROM heap WHERE batch = %d FOR UPDATE; UPDATE heap SET v = v + 1 WHERE batch = %d; COMMIT", n, n)).ReadAll()
		}
		switch outcome(err) {
		case committed:
			l.least++
			l.most++
		case unknown:
			l.most++
		}
		return err
	}
	remove := func(ctx context.Context, c *pgx.Conn) error {
		if rand.IntN(4) > 0 {
			return nil
		}
		n, l := pick()
		if l == nil {
			return nil
		}
		defer free(l)
		_, err := c.Exec(ctx, "DELETE FROM heap WHERE batch = $1", n)
		l.deleted = outcome(err)
		return err
	}
	vacuum := func(ctx context.Context, c *pgx.Conn) error {
		_, err := c.Exec(ctx, "VACUUM heap")
		return err
	}
	read := func(ctx context.Context, c *pgx.Conn) (map[int64]int64, error) {
		found := map[int64]int64{}
		rows, err := c.Query(ctx, "SELECT batch, count(*), count(DISTINCT i), min(v), max(v) FROM heap GROUP BY batch")
		if err != nil {
			return nil, err
		}
		var batch, n, distinct, least, most int64
		_, err = pgx.ForEachRow(rows, []any{&batch, &n, &distinct, &least, &most}, func() error {
			if want := int64(size(int(batch))); n != want || distinct != want || least != most {
				t.Errorf("batch %d of %d rows has %d, %d different, changed %d to %d times", batch, want, n, distinct, least, most)
			}
			found[batch] = least
			return nil
		})
		return found, err
	}
	check := func(ctx context.Context, c *pgx.Conn) error { _, err := read(ctx, c); return err }
	steps := []work{insert, insert, update, update, remove, vacuum, check}
	for i, f := range steps {
		steps[i] = func(ctx context.Context, c *pgx.Conn) error {
			err := f(ctx, c)
			if outcome(err) == refused { // maybe in a transaction, which ends with the connection
				return errors.New("refused")
			}
			return err
		}
	}
	storm(t, s, *stormFlag, *stormFlag/5, steps...)

	for range 2 {
		c := s.Connect(t)
		found, err := read(t.Context(), c)
		require.NoError(t, err)
		for n, l := range all {
			v, ok := found[int64(n)]
			require.False(t, l.inserted == committed && l.deleted == refused && !ok, "batch %d is lost", n)
			require.False(t, (l.inserted == refused || l.deleted == committed) && ok, "batch %d is there", n)
			if ok {
				require.True(t, l.least <= v && v <= l.most, "batch %d was changed %d times, not %d to %d", n, v, l.least, l.most)
			}
		}
		t.Logf("%d batches, %d left", len(all), len(found))
		_, err = c.Exec(t.Context(), "VACUUM heap")
		require.NoError(t, err)
	}
}
