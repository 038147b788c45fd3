package embedded_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/embedded"
)

// A program backs its database up and restores it into another one, whole and by table.
func TestBackupAndRestore(t *testing.T) {
	location, source, target := t.TempDir(), open(t, "", embedded.Options{}), open(t, "", embedded.Options{})
	run(t, connect(t, source), "CREATE TABLE jobs AS SELECT generate_series(1, 100) AS id")
	written, err := source.Backup(t.Context(), location, embedded.BackupOptions{})
	require.NoError(t, err)
	require.EqualValues(t, 100, written.Rows)
	require.Equal(t, source.ClusterID(), written.Cluster)
	list, err := embedded.ListBackups(t.Context(), location)
	require.NoError(t, err)
	require.Len(t, list, 1)

	restored, err := target.Restore(t.Context(), location, embedded.RestoreOptions{})
	require.NoError(t, err)
	require.Equal(t, written.ID, restored.ID)
	_, err = target.Restore(t.Context(), location, embedded.RestoreOptions{})
	require.ErrorContains(t, err, "RestoreOptions.Overwrite replaces what exists")
	require.NotContains(t, err.Error(), " --")
	_, err = target.Restore(t.Context(), location, embedded.RestoreOptions{
		Backup: list[0].ID, Table: embedded.TableName{Table: "jobs"}, As: embedded.TableName{Table: "old_jobs"},
	})
	require.NoError(t, err)
	require.Equal(t, "100", value(t, connect(t, target), "SELECT count(*) FROM jobs JOIN old_jobs USING (id)"))

	require.NoError(t, source.Close())
	_, err = source.Backup(t.Context(), location, embedded.BackupOptions{})
	require.ErrorIs(t, err, embedded.ErrClosed)
}
