package embedded_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/embedded"
)

// TestRulesSpareTheProgram connects in process to a node whose rules reject everybody. Passwords still apply.
func TestRulesSpareTheProgram(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pg_hba.conf")
	require.NoError(t, os.WriteFile(path, []byte("local all all reject\nhost all all all reject\n"), 0o600))
	db := open(t, "", embedded.Options{Configure: func(c *config.Config) { c.HBAFile = path }})
	conn, err := pgx.ConnectConfig(t.Context(), db.ConnConfig())
	require.NoError(t, err)
	defer conn.Close(t.Context())
	_, err = conn.Exec(t.Context(), "ALTER ROLE fasti PASSWORD 'pw'")
	require.NoError(t, err)
	_, err = pgx.ConnectConfig(t.Context(), db.ConnConfig())
	require.ErrorContains(t, err, "28P01")
}
