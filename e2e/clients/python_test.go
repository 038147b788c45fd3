package clients

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestPythonDrivers runs programs that use asyncpg and psycopg 3, unchanged, and check their own
// results. With -record it runs them against PostgreSQL instead, to confirm what they expect.
func TestPythonDrivers(t *testing.T) {
	gotest.Slow(t)
	start := func(t *testing.T) string { return fastitest.StartSuite(t, "--in-memory").DSN() }
	if *record {
		start = func(t *testing.T) string { return fastitest.StartPostgres(t) }
	}
	for _, driver := range []string{"asyncpg", "psycopg"} {
		t.Run(driver, func(t *testing.T) {
			fastitest.NeedToSucceed(t, fastitest.Tool("python"), "-c", "import "+driver)
			out, err := fastitest.Command(t, fastitest.Tool("python"), "testdata/use_"+driver+".py", start(t)).CombinedOutput()
			require.NoError(t, err, "%s\n(bash e2e/deps.sh installs the drivers)", out)
			require.Equal(t, "ok\n", string(out))
		})
	}
}
