package aging

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// This file tests the dropping of slices whose merged shard stays.

const (
	dropFirstDay = "SELECT count(*) FROM drop_chunks('aged.t', timestamp '2020-01-02')"
	inFirstDay   = "SELECT count(*) FROM aged.t WHERE at < '2020-01-02'"
	tornMinutes  = "SELECT count(*) FROM (SELECT FROM aged.t WHERE at < '2020-01-02' GROUP BY at HAVING count(*) < 20) s"
)

// interruptDrop drops the first day of a merged shard, and calls interrupt when a writer of current rows finds that
// half done. The writer must never see a part of a slice. It returns the answer of drop_chunks.
func interruptDrop(t *testing.T, server *fastitest.Suite, interrupt func(w *twins, dropper uint32)) string {
	// On a busy machine the drop may be over before the writer has had a turn.
	for range 10 {
		w, dropper := newTwins(t, server.Connect(t), columns+", PRIMARY KEY (device, at)", merging, keeping), server.Connect(t).PgConn()
		w.must(`INSERT INTO aged.t SELECT timestamp '2020-01-01' + g / 20 * interval '1 minute', g % 20, g, g FROM generate_series(0, 29999) g;
			CREATE INDEX ON aged.t (n); CREATE INDEX ON aged.t (note); CREATE INDEX ON aged.t (md5(note))`)
		w.must("CREATE MATERIALIZED VIEW aged.days WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', at), count(*) FROM aged.t GROUP BY 1")
		w.vacuumUntil(1)
		answer := make(chan string, 1)
		go func() {
			results, err := dropper.Exec(t.Context(), dropFirstDay).ReadAll()
			if err != nil {
				answer <- err.Error()
				return
			}
			answer <- string(results[0].Rows[0][0])
		}()
		for len(answer) == 0 {
			w.must("BEGIN; INSERT INTO aged.t VALUES (clock_timestamp(), 0)")
			left, torn := w.must(inFirstDay), w.must(tornMinutes)
			w.must("COMMIT")
			require.Equal(t, "0", torn)
			if left != "0" && left != "28800" {
				interrupt(w, dropper.PID())
				return <-answer
			}
		}
	}
	require.FailNow(t, "the writer has always waited for the whole drop")
	return ""
}

const refreshFirstDay = "CALL refresh_continuous_aggregate('aged.days', '2020-01-01', '2020-01-02')"

// requireDropped checks that the first day is gone, and that a refresh leaves its frozen bucket alone.
func (w *twins) requireDropped() {
	w.t.Helper()
	w.must(refreshFirstDay)
	require.Equal(w.t, "28800", w.must("SELECT count FROM aged.days WHERE time_bucket = '2020-01-01'"))
	require.Equal(w.t, "0", w.must(inFirstDay))
	require.Equal(w.t, "0", w.must("SELECT count(*) FROM show_chunks('aged.t', older_than => timestamp '2020-01-02')"))
	require.Equal(w.t, "1200", w.must("SELECT count(*) FROM aged.t WHERE n >= 0"))
}

// A drop that has removed a row goes on to its end, although it is cancelled and its buckets are refreshed.
func TestCancelledDrop(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.StartSuite(t, "--data", t.TempDir())
	require.Equal(t, "96", interruptDrop(t, server, func(w *twins, dropper uint32) {
		_, err := w.conn.Exec(t.Context(), "SELECT pg_cancel_backend($1)", dropper)
		require.NoError(t, err)
		w.must(refreshFirstDay)
		fastitest.AwaitValue(t, server.DSN(), inFirstDay, "0")
		w.requireDropped()
	}))
}

// A drop that has removed a row is completed after a crash, without a statement that needs it.
func TestKilledDrop(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.StartSuite(t, "--data", t.TempDir())
	interruptDrop(t, server, func(*twins, uint32) { server.Crash(t) })
	fastitest.AwaitValue(t, server.DSN(), inFirstDay, "0")
	(&twins{t, server.Connect(t)}).requireDropped()
}

// Writers of the slices that are being dropped come after the drop: they find no row, and their own rows stay.
func TestWritersOfDroppedSlices(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.StartSuite(t, "--data", t.TempDir())
	const lastRow = " WHERE device = 19 AND at = '2020-01-01 23:59'"
	for sql, rows := range map[string]string{
		"INSERT INTO aged.t VALUES ('2020-01-01 23:59', 19)":                                                  "1",
		"BEGIN; INSERT INTO aged.t VALUES ('2020-01-01 23:59', 19) ON CONFLICT DO NOTHING; COMMIT":            "1",
		"BEGIN; UPDATE aged.t SET at = '2020-01-01 23:58' WHERE device = 1 AND at = '2020-01-02'; COMMIT":     "1",
		"BEGIN; SELECT FROM aged.t" + lastRow + " FOR UPDATE; UPDATE aged.t SET n = 0" + lastRow + "; COMMIT": "0",
		"ALTER TABLE aged.t SET (slice = '1 day')":                                                            "0",
	} {
		require.Equal(t, "96", interruptDrop(t, server, func(w *twins, _ uint32) {
			w.must("SET fasti.late_rows = 'discard'")
			w.must(sql)
		}), sql)
		require.Equal(t, rows, (&twins{t, server.Connect(t)}).must(inFirstDay), sql)
	}
}

// A slice is dropped in one transaction even if its index entries are more than a transaction may write.
func TestDropOfLargeSlice(t *testing.T) {
	gotest.Slow(t)
	w := newTwins(t, fastitest.Start(t, "--data", t.TempDir(), "--max-txn-bytes", "1MiB").Connect(t), columns, merging, keeping)
	w.same(fill+" AND g < 1500", "INSERT INTO @.t SELECT '2020-01-01', g, g, g FROM generate_series(1, 1000) g", "CREATE INDEX ON @.t (repeat(md5(note), 60))")
	w.vacuumUntil(1)
	w.same("SELECT drop_chunks('@.t', timestamp '2020-01-01 06:00')", digest)
}
