package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

const (
	keyedReadings = "(device int, ts timestamptz, v float8, PRIMARY KEY (device, ts))"
	upsertReading = " ON CONFLICT (device, ts) DO UPDATE SET v = excluded.v"
)

// TestKeyedWrites writes to tables with a primary key on both systems, and checks what the tables
// have afterwards. With -bench-report it does so at full size and prints the rates.
func TestKeyedWrites(t *testing.T) {
	gotest.Slow(t)
	rows, span := int64(4000), 20*time.Millisecond
	if *reportFlag {
		rows, span = 2_000_000, *spanFlag
	}
	server, _, systems := start(t)
	file := writeKeyedReadings(t, rows)
	measure := func(s *system) (rates []float64, contents []string) {
		w := workload{t: t, s: s}
		rates = append(rates, singleJobRate(w, rows/10, span), upsertRate(w, span))
		rates = append(rates, perSecond(rows, s.load(t, "readings", keyedReadings, file)))
		for _, statement := range []struct {
			sql  string
			rows int64
		}{
			{"INSERT INTO readings SELECT device, ts, -1 FROM readings WHERE device < 250" + upsertReading, rows / 4},
			{"CREATE INDEX ON readings (v)", rows},
			{"DELETE FROM readings WHERE device % 4 = 0", rows / 4},
		} {
			began := time.Now()
			s.exec(t, statement.sql)
			rates = append(rates, perSecond(statement.rows, time.Since(began)))
		}
		return rates, s.rows(t, "SELECT count(*), sum(v), sum(device) FROM readings")
	}
	fasti, got := measure(systems[0])
	server.Kill() // its compactions would slow PostgreSQL down
	postgres, want := measure(systems[1])
	require.Equal(t, want, got)
	if !*reportFlag {
		return
	}
	printf(t, "\n| | Fasti | PostgreSQL 18 | Ratio |\n| --- | ---: | ---: | ---: |\n")
	for i, name := range []string{
		"One job is inserted, leased and deleted, 8 connections; jobs/s",
		"Upsert of 500 new readings, 4 connections; statements/s",
		"COPY; rows/s",
		"Upsert of a quarter of the rows; rows/s",
		"CREATE INDEX; rows/s",
		"DELETE of a quarter of the rows; rows/s",
	} {
		printf(t, "| %s | %.0f | %.0f | %.2f |\n", name, fasti[i], postgres[i], fasti[i]/postgres[i])
	}
	printf(t, "\n")
}

// writeKeyedReadings writes a CSV file in which each of 1,000 devices has a reading every six seconds.
// The values are multiples of a quarter, so their sum does not depend on the order of the additions.
func writeKeyedReadings(t *testing.T, rows int64) string {
	var csv strings.Builder
	csv.WriteString("device,ts,v\n")
	first := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	for i := range rows {
		at := first.Add(time.Duration(i/1000) * 6 * time.Second)
		fmt.Fprintf(&csv, "%d,%s,%g\n", i%1000, at.Format(time.RFC3339), float64(i%401)/4)
	}
	path := filepath.Join(t.TempDir(), "readings.csv")
	require.NoError(t, os.WriteFile(path, []byte(csv.String()), 0o600))
	return path
}

// singleJobRate measures a queue without batches, in which each job costs three commits.
func singleJobRate(w workload, backlog int64, span time.Duration) float64 {
	w.s.exec(w.t, "CREATE TABLE jobs (id bigserial PRIMARY KEY, due timestamptz NOT NULL, body text); CREATE INDEX ON jobs (due)")
	w.s.exec(w.t, fmt.Sprintf("INSERT INTO jobs (due, body) SELECT now(), repeat(md5(i::text), 6) FROM generate_series(1, %d) i", backlog))
	w.s.exec(w.t, "ANALYZE jobs")
	ctx := w.t.Context()
	rate := perSecond(w.run(w.connect(8), span, func(c *pgx.Conn, _ int64) (int64, error) {
		if _, err := c.Exec(ctx, "INSERT INTO jobs (due, body) VALUES (now(), repeat('x', 200))"); err != nil {
			return 0, err
		}
		var id int64
		err := c.QueryRow(ctx, `UPDATE jobs SET due = now() + interval '1 hour'
			WHERE id = (SELECT id FROM jobs WHERE due <= now() ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id`).Scan(&id)
		if err != nil {
			return 0, err
		}
		_, err = c.Exec(ctx, "DELETE FROM jobs WHERE id = $1", id)
		return 1, err
	}))
	require.Equal(w.t, backlog, w.count("SELECT count(*) FROM jobs"), w.s.name)
	return rate
}

// upsertRate measures statements that upsert the next readings of 500 of 100,000 devices.
func upsertRate(w workload, span time.Duration) float64 {
	const batch, batchesPerRound = 500, 200
	w.s.exec(w.t, "CREATE TABLE live "+keyedReadings)
	statements, elapsed := w.run(w.connect(4), span, func(c *pgx.Conn, n int64) (int64, error) {
		_, err := c.Exec(w.t.Context(), `INSERT INTO live SELECT $1::int + i, timestamptz '2024-01-01' + $2::int * interval '10 s', i
			FROM generate_series(1, $3::int) i`+upsertReading, n%batchesPerRound*batch, n/batchesPerRound, batch)
		return 1, err
	})
	require.Equal(w.t, statements*batch, w.count("SELECT count(*) FROM live"), w.s.name)
	return perSecond(statements, elapsed)
}
