package clients

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// While DROP INDEX CONCURRENTLY and REINDEX CONCURRENTLY write entries, another session commits a change of
// the table. Each build is then killed halfway, and ends by itself.
func TestRebuildBesideWriters(t *testing.T) {
	gotest.Slow(t)
	for _, sql := range []string{"DROP INDEX CONCURRENTLY leases", "REINDEX INDEX CONCURRENTLY leases"} {
		dir := t.TempDir()
		server := fastitest.Start(t, "--data", dir)
		w, builder := dueSession{server.Connect(t), t}, server.Connect(t)
		w.do("CREATE TABLE jobs (id int PRIMARY KEY, bucket int, at timestamptz) WITH (due_column = 'at', due_by = 'bucket')")
		w.do("INSERT INTO jobs SELECT i, 0, now() FROM generate_series(1, 20000) i")
		var done chan error
		for attempt, isBuilding := 0, false; !isBuilding; attempt++ { // a build may end before the writer's turn
			require.Less(t, attempt, 20, "no writer has got past %s", sql)
			w.do("CREATE INDEX IF NOT EXISTS leases ON jobs (bucket, at)")
			done = make(chan error, 1)
			go func() { _, err := builder.Exec(t.Context(), sql); done <- err }()
			for !isBuilding && len(done) == 0 {
				w.do("COMMIT; BEGIN; UPDATE jobs SET bucket = 1 WHERE id = 1")
				require.NoError(t, w.QueryRow(t.Context(), "SELECT count(*) = 1 FROM pg_index WHERE NOT indisvalid").Scan(&isBuilding))
			}
			if !isBuilding {
				w.do("COMMIT")
				require.NoError(t, <-done)
			}
		}
		// The open transaction keeps the build from ending.
		dueSession{server.Connect(t), t}.do("INSERT INTO jobs VALUES (0, 2, now())")
		server.Kill()
		require.Error(t, <-done)

		server = fastitest.Start(t, "--data", dir)
		fastitest.AwaitValue(t, server.DSN(), `SELECT string_agg(indexrelid::regclass || ' ' || indisvalid, ', ' ORDER BY indexrelid::regclass::text)
			FROM pg_index WHERE indrelid = 'jobs'::regclass`, "jobs_due_idx true, jobs_pkey true, leases true")
		listener := dueSession{server.Connect(t), t}
		listener.do("LISTEN jobs_due")
		listener.await("0", "2")
		server.Stop(t)
		out, err := fastitest.Run(t, "check", "--data", dir)
		require.NoError(t, err, out)
	}
}

// Every form of REINDEX gives just the indexes that it names a new OID, and so new entries. These are complete,
// and the definitions stay.
func TestReindex(t *testing.T) {
	gotest.Slow(t)
	dir := t.TempDir()
	server := fastitest.Start(t, "--data", dir)
	c := dueSession{server.Connect(t), t}
	c.do(`CREATE TABLE events (id int PRIMARY KEY, n int, tags int[], UNIQUE (n, id)) PARTITION BY HASH (id);
		CREATE TABLE all_events PARTITION OF events FOR VALUES WITH (modulus 1, remainder 0);
		CREATE INDEX by_size ON events (abs(n)) WHERE id > 1;
		CREATE INDEX ON events USING gin (tags);
		COMMENT ON INDEX all_events_abs_idx IS 'kept';
		INSERT INTO events SELECT i, -i, ARRAY[i] FROM generate_series(1, 2000) i;
		CREATE TABLE jobs (id int PRIMARY KEY, at timestamptz, name text UNIQUE) WITH (due_column = 'at', ttl_column = 'at');
		INSERT INTO jobs VALUES (1, 'infinity', 'taken')`)
	value := func(sql string) (text string) {
		require.NoError(t, c.QueryRow(t.Context(), sql).Scan(&text), sql)
		return text
	}
	const definitions = "SELECT string_agg(concat(indexdef, obj_description(indexname::regclass)), '' ORDER BY indexname) FROM pg_indexes WHERE schemaname = 'public'"
	before := value(definitions)
	for sql, rebuilt := range map[string]string{
		"REINDEX INDEX by_size":                                             "1",
		"REINDEX INDEX jobs_pkey":                                           "0",
		"REINDEX TABLE jobs":                                                "3",
		"REINDEX INDEX CONCURRENTLY jobs_due_idx":                           "1",
		"REINDEX TABLE CONCURRENTLY events":                                 "3",
		"REINDEX SCHEMA public":                                             "6",
		"REINDEX DATABASE fasti":                                            "6",
		"BEGIN; REINDEX TABLE events; ROLLBACK":                             "0",
		"BEGIN ISOLATION LEVEL REPEATABLE READ; REINDEX TABLE jobs; COMMIT": "3",
		"UPDATE events SET n = 0 WHERE id = 9; REINDEX TABLE events; REINDEX TABLE events": "3",
	} {
		newest := value("SELECT max(indexrelid)::text FROM pg_index WHERE NOT indisprimary")
		c.do("%s", sql)
		require.Equal(t, rebuilt, value("SELECT count(*)::text FROM pg_index WHERE NOT indisprimary AND indexrelid > "+newest), sql)
		require.Equal(t, "7", value("SELECT id::text FROM events WHERE abs(n) = 7 AND id > 1"), sql)
		require.Equal(t, "7", value("SELECT id::text FROM events WHERE tags @> '{7}'"), sql)
		require.Equal(t, before, value(definitions), sql)
		require.Equal(t, "1", value("SELECT count(*)::text FROM pg_inherits WHERE inhparent = 'by_size'::regclass"), sql)
		_, err := c.Exec(t.Context(), "INSERT INTO jobs VALUES (2, NULL, 'taken')")
		require.ErrorContains(t, err, `"jobs_name_key"`, sql)
	}
	server.Stop(t)
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
}
