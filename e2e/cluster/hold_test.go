package cluster

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/meta/cluster"
)

const levelQuery = "SELECT string_agg(DISTINCT cluster_level || ' ' || holds_level, ', ') FROM fasti.nodes"

// These are the results of levelQuery during an upgrade from the previous release, and after it.
var heldLevel, finalLevel = fmt.Sprint(cluster.PreviousLevel, " true"), fmt.Sprint(cluster.MaxLevel, " false")

// --hold-level keeps the level and the format of what the previous release has stored. TestRollBack
// runs that release itself.
func TestHoldLevel(t *testing.T) {
	fastitest.Parallel(t)
	t.Run("upgrade", func(t *testing.T) {
		dir := filepath.Join(unpack(t, release15, "single.tar.gz"), "single")
		format := readFile(t, dir, "FASTI")
		s := fastitest.Start(t, "--data", dir, "--hold-level")
		requireOldAnswers(t, release15, s)
		level15.requireWorks(t, s)
		level15.requireUnreadChanges(t, s)
		requireLevel16Refused(t, s)
		require.InDelta(t, 15, s.Metric(t, "fasti_cluster_level"), 0)
		require.InDelta(t, 1, s.Metric(t, "fasti_cluster_level_held"), 0)
		fastitest.AwaitValue(t, s.DSN(), levelQuery, "15 true")
		require.Contains(t, s.Log(), "holding the cluster's level")
		s.Kill()
		require.Equal(t, format, readFile(t, dir, "FASTI"))

		s = fastitest.Start(t, "--data", dir)
		awaitLog(t, s, "raised the cluster's level")
		fastitest.AwaitValue(t, s.DSN(), levelQuery, finalLevel)
		require.Zero(t, s.Metric(t, "fasti_cluster_level_held"))
		s.Kill()
		awaitLog(t, fastitest.Start(t, "--data", dir, "--hold-level"), "--hold-level comes too late")
	})
	t.Run("below the floor", func(t *testing.T) {
		dir := filepath.Join(unpack(t, release14, "single.tar.gz"), "single")
		for range 2 { // the first attempt has not lifted the level
			_, err := fastitest.TryStart(t, "--data", dir, "--hold-level")
			require.ErrorContains(t, err, "the cluster is at level 14")
		}
	})
	t.Run("new store", func(t *testing.T) {
		s := fastitest.Start(t, "--in-memory", "--hold-level")
		fastitest.AwaitValue(t, s.DSN(), levelQuery, heldLevel)
		conn := s.Connect(t)
		for _, sql := range []string{"CREATE TABLE t (s uddsketch)", "CREATE VIEW v AS SELECT median(1)", "SELECT hyperloglog(64, 1)", "SELECT lag(1) IGNORE NULLS OVER ()"} {
			_, err := conn.Exec(t.Context(), sql)
			require.ErrorContains(t, err, "0A000", sql)
		}
	})
	t.Run("older format", func(t *testing.T) {
		dir := filepath.Join(unpack(t, format1, "single.tar.gz"), "single")
		_, err := fastitest.TryStart(t, "--data", dir, "--hold-level")
		require.ErrorContains(t, err, "this upgrade cannot be rolled back")
		require.Equal(t, "fasti 1\n", readFile(t, dir, "FASTI"))
	})
}

// requireLevel16Refused checks that a node which holds a lower level stores nothing that its previous release would misread.
func requireLevel16Refused(t *testing.T, s *fastitest.Server) {
	t.Helper()
	c, place := s.Connect(t), filepath.Join(t.TempDir(), "place")
	_, err := c.Exec(t.Context(), `CREATE SCHEMA held; SET search_path = held; CREATE TABLE m (ts timestamptz NOT NULL, sensor int, v int);
		CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS SELECT time_bucket('1 hour', ts), sensor, count(*) FROM m GROUP BY 1, 2 WITH NO DATA`)
	require.NoError(t, err)
	for _, sql := range []string{
		"SELECT fasti.archive_slices('m', '" + place + "')",
		"ALTER TABLE m SET (archive = '" + place + "')",
		"CREATE TABLE bounded (id int PRIMARY KEY) WITH (max_size = '1MB')",
		"ALTER MATERIALIZED VIEW hourly ADD peak int GENERATED ALWAYS AS (max(v)) STORED",
		"ALTER TABLE m ALTER sensor TYPE bigint",
	} {
		_, err = c.Exec(t.Context(), sql)
		require.Equal(t, "0A000", sqlstate(err), sql)
	}
	require.NoDirExists(t, place)
}

// While the level is held, nothing is stored that the previous release would misread as a function or as a wider privilege.
func TestHoldLevelOfAggregatesAndPrivileges(t *testing.T) {
	conn := fastitest.Start(t, "--data", t.TempDir(), "--hold-level").Connect(t)
	_, err := conn.Exec(t.Context(), `CREATE ROLE top; CREATE ROLE clerk; GRANT top TO clerk WITH INHERIT TRUE, SET TRUE; ALTER ROLE clerk NOINHERIT;
		ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO top; CREATE TABLE t (); GRANT ALL ON t TO clerk;
		CREATE TABLE cpu (ts timestamptz NOT NULL);
		CREATE FUNCTION plus(int, int) RETURNS int RETURN $1 + $2`)
	require.NoError(t, err)
	var folder string
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT fasti.archive_slices('cpu', '"+t.TempDir()+"')").Scan(&folder))
	for _, sql := range []string{
		"CREATE AGGREGATE total(int) (SFUNC = plus, STYPE = int)", "GRANT MAINTAIN ON t TO top", "GRANT pg_maintain TO top",
		"GRANT SELECT ON t TO pg_maintain", "ALTER TABLE t OWNER TO pg_maintain",
		"ALTER TABLE t ADD a int, ADD NOT NULL a NOT VALID", "ALTER TABLE t SET (archive_history = '{}')",
		"CREATE VIEW archived AS SELECT * FROM read_parquet('" + folder + "/*.parquet')",
		"GRANT top TO clerk WITH INHERIT TRUE", "REVOKE SET OPTION FOR top FROM clerk",
	} {
		_, err := conn.Exec(t.Context(), sql)
		require.ErrorContains(t, err, "SQLSTATE 0A000", sql)
	}
	var stored string
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT concat(relacl, pg_has_role('clerk', 'top', 'USAGE')) FROM pg_class WHERE relname = 't'").Scan(&stored))
	require.Equal(t, "{postgres=arwdDxt/postgres,top=arwdDxt/postgres,clerk=arwdDxt/postgres}f", stored)
}
