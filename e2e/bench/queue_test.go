package bench

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// claimed is how many messages a consumer of TestQueue takes at once.
const claimed = 20

// TestQueue has consumers take what is due from a queue with a backlog, the earliest first,
// and put it off for as long as they work on it. They remove most of it, and send as many new
// messages; a tenth they leave to whoever finds it due again. With -bench-report the backlog
// is a million messages, and it prints what a claim costs as time goes by.
func TestQueue(t *testing.T) {
	gotest.Slow(t)
	_, _, systems := start(t)
	backlog, clients, spans, span := 2000, 8, 2, 100*time.Millisecond
	if *reportFlag {
		backlog, clients, spans, span = 1_000_000, 16, 6, 10*time.Second
	}
	var b strings.Builder
	b.WriteString("| | messages/s | claim p50 | p99 | removal p50 | p99 |\n| --- | ---: | ---: | ---: | ---: | ---: |\n")
	for _, s := range systems {
		s.exec(t, "CREATE TABLE job (id int8 PRIMARY KEY, due timestamptz NOT NULL, attempts int NOT NULL DEFAULT 0, body text)")
		s.exec(t, "CREATE INDEX ON job (due)")
		s.exec(t, fmt.Sprintf("INSERT INTO job SELECT i, now() - '1 hour'::interval + i * '1 ms'::interval, 0, 'message ' || i FROM generate_series(1, %d) i", backlog))
		s.exec(t, "VACUUM ANALYZE")
		for n := range spans {
			claims, removals := s.consume(t, clients, span, (n+1)*clients)
			slices.Sort(claims)
			slices.Sort(removals)
			ms := func(list []time.Duration, q int) float64 {
				if len(list) == 0 { // on a busy machine
					return math.NaN()
				}
				return list[(len(list)-1)*q/100].Seconds() * 1000
			}
			fmt.Fprintf(&b, "| %s, second %.0f | %.0f | %.1f ms | %.1f ms | %.1f ms | %.1f ms |\n", s.name, float64(n+1)*span.Seconds(),
				float64(len(claims)*claimed)/span.Seconds(), ms(claims, 50), ms(claims, 99), ms(removals, 50), ms(removals, 99))
		}
		// Who removes a message adds one.
		require.Equal(t, fmt.Sprint(backlog), s.rows(t, "SELECT count(*) FROM job")[1], s.name)
	}
	if *reportFlag {
		_, err := fmt.Fprintf(os.Stdout, "\n%s\n", &b)
		require.NoError(t, err)
	}
}

// consume runs consumers for a time and returns how long their statements took. The ids of
// their messages begin with epoch and the numbers after it.
func (s *system) consume(t *testing.T, clients int, span time.Duration, epoch int) (claims, removals []time.Duration) {
	t.Helper()
	var mu sync.Mutex
	var all sync.WaitGroup
	start := time.Now()
	for client := range clients {
		c, err := pgx.Connect(t.Context(), s.dsn)
		require.NoError(t, err)
		defer func() { _ = c.Close(context.Background()) }()
		all.Go(func() {
			next := int64(epoch+client) << 32
			for time.Since(start) < span {
				began := time.Now()
				rows, err := c.Query(t.Context(), `UPDATE job SET due = now() + '30 s', attempts = attempts + 1 WHERE id IN
					(SELECT id FROM job WHERE due <= now() ORDER BY due LIMIT $1 FOR UPDATE SKIP LOCKED) RETURNING id`, claimed)
				if err != nil {
					t.Errorf("%s: claim: %v", s.name, err)
					return
				}
				ids, err := pgx.CollectRows(rows, pgx.RowTo[int64])
				claim := time.Since(began)
				if err != nil || len(ids) != claimed {
					t.Errorf("%s: claim of %d: %v", s.name, len(ids), err)
					return
				}
				ids = ids[:claimed*9/10]
				began = time.Now()
				_, err = c.Exec(t.Context(), "DELETE FROM job WHERE id = ANY($1)", ids)
				removal := time.Since(began)
				if err == nil {
					_, err = c.Exec(t.Context(), "INSERT INTO job SELECT $1::int8 + i, now(), 0, 'a new message' FROM generate_series(1, $2::int) i", next, len(ids))
					next += int64(len(ids))
				}
				if err != nil {
					t.Errorf("%s: %v", s.name, err)
					return
				}
				mu.Lock()
				claims, removals = append(claims, claim), append(removals, removal)
				mu.Unlock()
			}
		})
	}
	all.Wait()
	return claims, removals
}
