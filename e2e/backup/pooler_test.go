package backup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/service/backup/archive"
	"github.com/dejaq/fasti/server/service/backup/place"
)

// TestSessionStaysAsItWas backs up and restores over a connection with unusual settings, as a pooler would lend one.
// The values must survive, and so must the settings. The restore must keep its session from its plan to its commit.
func TestSessionStaysAsItWas(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	_, err := c.Exec(t.Context(), `CREATE TABLE t AS SELECT date '2024-02-03' AS day, pi() AS x;
		SET DateStyle = 'SQL, DMY'; SET extra_float_digits = -3; SET TimeZone = 'Asia/Kolkata'; SET transaction_timeout = '1h'`)
	require.NoError(t, err)
	settings := func() (all string) {
		require.EqualValues(t, 'I', c.PgConn().TxStatus())
		require.NoError(t, c.QueryRow(t.Context(), "SELECT string_agg(name || '=' || setting, ' ' ORDER BY name) FROM pg_settings").Scan(&all))
		return all
	}
	before := settings()
	p, err := place.Open(t.Context(), t.TempDir(), place.S3Options{})
	require.NoError(t, err)
	defer p.Close()
	progress := func(phase string, _ int64) func(int64) {
		require.EqualValues(t, 'T', c.PgConn().TxStatus(), phase)
		if phase == "backing up" {
			var timeout string
			require.NoError(t, c.QueryRow(t.Context(), "SHOW transaction_timeout").Scan(&timeout))
			require.Equal(t, "0", timeout)
		}
		return func(int64) {}
	}
	written, err := archive.Write(t.Context(), c.PgConn(), p, archive.Options{Progress: progress, Note: func(string) {}})
	require.NoError(t, err)
	require.Equal(t, before, settings())
	for _, isDry := range []bool{true, false} {
		_, err = archive.Restore(t.Context(), c.PgConn(), p, written.Manifest, archive.RestoreOptions{
			Table: archive.Name{Table: "t"}, As: archive.Name{Table: "restored"}, DryRun: isDry, Progress: progress,
		})
		require.NoError(t, err)
		require.Equal(t, before, settings())
	}
	var isSame bool
	require.NoError(t, c.QueryRow(t.Context(), "SELECT t.day = r.day AND t.x = r.x FROM t, restored r").Scan(&isSame))
	require.True(t, isSame)
}
