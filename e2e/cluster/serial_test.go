package cluster

import (
	"fmt"
	"io"
	"math"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// testSerialQueue counts the requests that a gateway makes for the usual statements of a queue: one for
// the statement, and one more if it takes values of a sequence.
func testSerialQueue(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	gateway, node := s[len(s)-1], c.Nodes[len(s)-1]
	const calls = `fasti_rpc_requests_total{kind="call"}`
	bound := func(most float64, sql string) {
		for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeSimpleProtocol, pgx.QueryExecModeCacheStatement} {
			fewest := math.Inf(1) // the first runs take timestamps, and heartbeats count too
			for try := 0; try < 50 && fewest > most; try++ {
				// Calls are read closest to the statement, so that fewer heartbeats fall between the readings.
				before := node.Metric(t, fastitest.Streams) + node.Metric(t, calls)
				tag, err := gateway.Exec(t.Context(), sql, mode, "x")
				require.NoError(t, err, sql)
				require.Positive(t, tag.RowsAffected(), sql)
				fewest = min(fewest, node.Metric(t, calls)+node.Metric(t, fastitest.Streams)-before)
			}
			require.LessOrEqual(t, fewest, most, sql)
		}
	}
	s[0].run("CREATE SEQUENCE job_ids")
	for key, most := range map[string]float64{
		"bigserial": 2, "int GENERATED ALWAYS AS IDENTITY": 2, "bigint DEFAULT nextval('job_ids')": 2, "uuid DEFAULT uuidv7()": 1,
	} {
		s[0].run("CREATE TABLE jobs (id %s PRIMARY KEY, due timestamptz DEFAULT now(), body text); CREATE INDEX ON jobs (due)", key)
		s[0].run("INSERT INTO jobs (body) SELECT 'x' FROM generate_series(1, 500)")
		bound(most, "INSERT INTO jobs (body) VALUES ($1) RETURNING id")
		bound(most, "INSERT INTO jobs (id, body) VALUES (DEFAULT, $1), (DEFAULT, $1), (DEFAULT, $1)")
		bound(most, "INSERT INTO jobs (body) VALUES ($1) ON CONFLICT DO NOTHING")
		const first = " LIMIT 1 FOR UPDATE SKIP LOCKED)"
		bound(1, "UPDATE jobs SET body = $1, due = clock_timestamp() + random() * interval '1h' WHERE id = (SELECT id FROM jobs ORDER BY due"+first)
		bound(1, "WITH j AS (SELECT id FROM jobs WHERE due <= now() ORDER BY id"+first+" UPDATE jobs SET body = $1 FROM j WHERE j.id = jobs.id")
		bound(1, "DELETE FROM jobs WHERE ctid = (SELECT ctid FROM jobs WHERE body = $1"+first)
		const who = "current_user || pg_backend_pid(), clock_timestamp() >= now()"
		require.Equal(t, gateway.run("SELECT %s", who), gateway.run("DELETE FROM jobs WHERE id = (SELECT id FROM jobs%s RETURNING %s", first, who))
		s[0].run("DROP TABLE jobs")
		require.NoError(t, gateway.DeallocateAll(t.Context()))
	}
}

// testNoGaps makes provisional statements run twice. Their sequence must count as on one server.
func testNoGaps(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	s[0].run("CREATE TABLE tickets (id serial PRIMARY KEY, n int CHECK (n > 0))")
	id := 0
	for i, x := range s {
		other := s[(i+1)%len(s)]
		insert := func() {
			for _, clause := range []string{"", "ON CONFLICT DO NOTHING", ""} {
				id++
				require.Equal(t, fmt.Sprint(id), x.run("INSERT INTO tickets (n) VALUES (1) %s RETURNING id", clause))
				require.Equal(t, fmt.Sprint(id, "|", id), x.run("SELECT currval('tickets_id_seq'), lastval()"))
			}
		}
		insert()

		// The leader declines a statement that fails, or whose result is large.
		_, err := x.try("INSERT INTO tickets (n) VALUES (0) ON CONFLICT DO NOTHING")
		requireState(t, "23514", err)
		x.run("INSERT INTO tickets (n) VALUES (1), (1) ON CONFLICT DO NOTHING RETURNING repeat('x', 1000000 + id)")
		id += 3
		insert()

		// The catalog changes while a COPY runs.
		const copyTickets = "COPY tickets (n) FROM STDIN"
		_, err = x.PgConn().CopyFrom(t.Context(), strings.NewReader("1\n"), copyTickets)
		require.NoError(t, err)
		rows, feed := io.Pipe()
		done := make(chan error, 1)
		go func() { _, err := x.PgConn().CopyFrom(t.Context(), rows, copyTickets); done <- err }()
		other.await("1", "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query = '%s'", copyTickets)
		other.run("CREATE ROLE onlooker%d", i)
		_, err = io.WriteString(feed, "1\n")
		require.NoError(t, err)
		require.NoError(t, feed.Close())
		require.NoError(t, <-done)
		id += 2
		insert()

		for _, move := range []string{"ALTER SEQUENCE tickets_id_seq RESTART %d", "SELECT setval('tickets_id_seq', %d, false)"} {
			id += 100
			other.run(move, id+1)
			insert()
		}
		other.run("TRUNCATE tickets RESTART IDENTITY")
		id = 0
		insert()

		const draw = "UPDATE tickets SET n = 2 WHERE id = 1 RETURNING random()"
		x.run("SELECT setseed(0.5)")
		want := x.run("SELECT random()")
		x.run("SELECT setseed(0.5)")
		require.Equal(t, want, x.run(draw))
	}

	// Concurrent sessions of a node share their calls, also across the end of a reserved block.
	var running []<-chan error
	for range 4 {
		for _, x := range connectAll(t, c) {
			running = append(running, x.start(strings.Repeat("INSERT INTO tickets (n) VALUES (1), (1), (1);", 20)))
			id += 60
		}
	}
	for _, done := range running {
		require.NoError(t, <-done)
	}
	require.Equal(t, fmt.Sprint(id, "|", id), s[0].run("SELECT count(*), max(id) FROM tickets"))
	s[0].run("DROP TABLE tickets")
}
