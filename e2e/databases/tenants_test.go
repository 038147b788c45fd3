package databases

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// The first writer of a table may create shards for the next tables of the same definition. Those tables must
// take any DDL all the same, whether it comes just then or later, and a crash must not lose a row.
func TestTablesOfManyTenants(t *testing.T) {
	fastitest.Parallel(t)
	const tenants, writers = 120, 8
	changes := []string{
		"DROP TABLE %[1]s; CREATE TABLE %[1]s (id int PRIMARY KEY, n int)",
		"TRUNCATE %s",
		"BEGIN; LOCK TABLE %s NOWAIT; COMMIT",
		"ALTER TABLE %s SET (partitions = 3)",
		"ALTER TABLE %s ALTER id TYPE bigint",
		"ALTER TABLE %s ADD at timestamptz NOT NULL DEFAULT '2020-01-01'",
		"CREATE UNIQUE INDEX ON %s (n)",
	}
	table := func(tenant int) string { return fmt.Sprint("tenant", tenant) }
	dir := t.TempDir()
	s := fastitest.Start(t, "--data", dir)
	admin := connect(t, s, "fasti", "fasti")
	for i := range tenants {
		admin.run("CREATE TABLE " + table(i) + " (id int PRIMARY KEY, n int)")
	}
	for i := range 4 {
		admin.run("INSERT INTO " + table(i) + " VALUES (0, 0)")
	}
	require.Equal(t, "0", admin.run("SELECT rows FROM fasti.shards WHERE table_name = 'tenant5'"), "an empty shard")

	// Odd tenants are changed while the even ones around them get their first rows.
	var all errgroup.Group
	for w := range writers {
		c := connect(t, s, "fasti", "fasti")
		all.Go(func() error {
			for i := 4 + w; i < tenants; i += writers {
				sql := "INSERT INTO " + table(i) + " VALUES (0, 0)"
				if i%2 == 1 {
					sql = fmt.Sprintf(changes[i/2%len(changes)], table(i))
				}
				if _, err := c.PgConn().Exec(t.Context(), sql).ReadAll(); err != nil {
					return fmt.Errorf("%s: %w", sql, err)
				}
			}
			return nil
		})
	}
	require.NoError(t, all.Wait())

	s.Kill()
	admin = connect(t, fastitest.Start(t, "--data", dir), "fasti", "fasti")
	for i := range tenants {
		want := "20 210"
		if i < 4 || i%2 == 0 {
			want = "21 210"
		}
		require.Equal(t, want, admin.run("INSERT INTO "+table(i)+" SELECT g, g FROM generate_series(1, 20) g", "SELECT count(*), sum(n) FROM "+table(i)), table(i))
	}
}
