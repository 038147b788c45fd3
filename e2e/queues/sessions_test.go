package queues

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// Sessions that prepare the same statements share their operators. Each still gets its own process ID, sequence value
// and transaction, and its own checks of foreign keys, also after another session has ended.
func TestSessionsRunTheSameStatements(t *testing.T) {
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	admin := suite.Connect(t)
	exec(t, admin, `CREATE TABLE sent (id text PRIMARY KEY, pid int, number serial);
		CREATE TABLE tenants (id int PRIMARY KEY); CREATE TABLE jobs (id text PRIMARY KEY, tenant int REFERENCES tenants)`)
	const (
		sessions, rounds = 6, 12
		send             = `WITH fresh AS (INSERT INTO sent VALUES ($1, pg_backend_pid()) ON CONFLICT DO NOTHING RETURNING *)
			SELECT id, pid, number FROM fresh`
		find = "SELECT count(*), currval('sent_number_seq') FROM sent WHERE id = $1 AND pid = pg_backend_pid()"
	)
	var clients errgroup.Group
	for s := range sessions {
		conn, ctx := suite.Connect(t), t.Context()
		round := func(key, end string) error {
			var id string
			var pid uint32
			var number, found, current int
			if _, err := conn.Exec(ctx, "BEGIN"); err != nil {
				return err
			}
			if err := conn.QueryRow(ctx, send, key).Scan(&id, &pid, &number); err != nil {
				return err
			}
			if err := conn.QueryRow(ctx, find, key).Scan(&found, &current); err != nil {
				return err
			}
			if id != key || pid != conn.PgConn().PID() || found != 1 || current != number {
				return fmt.Errorf("%s gave %s, process %d, %d rows, and the numbers %d and %d", key, id, pid, found, number, current)
			}
			if _, err := conn.Exec(ctx, end); err != nil {
				return err
			}
			if _, err := conn.Exec(ctx, "INSERT INTO jobs VALUES ($1, 1)", key); codeOf(err) != "23503" {
				return fmt.Errorf("%s has no tenant, but gave %q", key, codeOf(err))
			}
			return nil
		}
		clients.Go(func() error {
			for i := range rounds * (s + 1) {
				if err := round(fmt.Sprintf("message %d of session %d", i, s), []string{"COMMIT", "ROLLBACK"}[i%2]); err != nil {
					return err
				}
			}
			return conn.Close(ctx)
		})
	}
	require.NoError(t, clients.Wait())
	expect(t, admin, "SELECT count(*), count(DISTINCT pid) FROM sent", fmt.Sprintf("(%d,%d)", rounds*sessions*(sessions+1)/4, sessions))
}
