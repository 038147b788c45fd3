package layering

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Go finds a cached test result by the hash of the linker's output. If the stand-ins of link-once.sh were
// equal, one package's result would count for others, whose tests would not run.
func TestKeptBinariesDiffer(t *testing.T) {
	kept := t.TempDir()
	standIn := func(inputs string) string {
		require.NoError(t, os.WriteFile(filepath.Join(kept, "p@"+inputs), []byte("binary"), 0o600))
		output := filepath.Join(t.TempDir(), "p.test")
		cmd := exec.CommandContext(t.Context(), "bash", "../link-once.sh", kept, "/unused/link", "-o", output, "-buildid="+inputs+"/rest")
		cmd.Env = append(os.Environ(), "TOOLEXEC_IMPORTPATH=p")
		require.NoError(t, cmd.Run())
		script, err := os.ReadFile(output)
		require.NoError(t, err)
		return string(script)
	}
	require.NotEqual(t, standIn("one"), standIn("other"))
}
