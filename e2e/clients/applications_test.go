package clients

import (
	"context"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// startForApplication starts Fasti and returns its connection string. With -record it starts
// PostgreSQL instead, to confirm what a test expects.
func startForApplication(t *testing.T) string {
	if *record {
		return fastitest.StartPostgres(t)
	}
	return fastitest.StartSuite(t, "--in-memory").DSN()
}

// TestApplications runs programs that take an unchanged framework through its installation, its work
// and its clean-up. Each program checks its own results.
func TestApplications(t *testing.T) {
	gotest.Slow(t)
	for _, app := range []struct {
		name, dir string
		command   []string
		success   string
	}{
		{"graphile-worker", "node", []string{"node", "graphile-worker.js"}, "^ok\n$"},
		{"bullmq", "node", []string{"node", "bullmq.js"}, "^ok\n$"},
		{"pg-boss", "node", []string{"node", "pg-boss.js"}, "^ok\n$"},
		{"sequelize", "node", []string{"node", "sequelize.js"}, "^ok\n$"},
		{"postgres.js", "node", []string{"node", "postgres.js"}, "^ok\n$"},
		{"sqlalchemy", "", []string{fastitest.Tool("python"), "use_sqlalchemy.py"}, "^ok\n$"},
		{"django", "django", []string{fastitest.Tool("python"), "-B", "-m", "django", "test", "--noinput", "--settings", "settings"}, `Ran 6 tests .*\s+OK\n`},
	} {
		t.Run(app.name, func(t *testing.T) {
			fastitest.Need(t, app.command[0])
			if app.dir == "node" {
				fastitest.NeedToSucceed(t, "test", "-d", "testdata/node/node_modules")
			} else {
				fastitest.NeedToSucceed(t, app.command[0], "-c", "import "+app.name)
			}
			server, err := pgconn.ParseConfig(startForApplication(t))
			require.NoError(t, err)
			// A program that misses a job or a notification would wait for ever.
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			cmd := exec.CommandContext(ctx, app.command[0], app.command[1:]...)
			cmd.Dir = "testdata/" + app.dir
			cmd.Env = append(os.Environ(),
				"PGHOST="+server.Host, "PGPORT="+strconv.Itoa(int(server.Port)), "PGUSER="+server.User, "PGDATABASE="+server.Database)
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s\n(make deps installs the frameworks)", out)
			require.Regexp(t, app.success, string(out))
		})
	}
}
