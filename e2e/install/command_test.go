package install

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// runFasti runs a command line, which is split at spaces, in an empty directory.
func runFasti(t *testing.T, line string, env ...string) (stdout, stderr string, code int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), binary(t), strings.Fields(line)...)
	var out, errs bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = t.TempDir(), env, &out, &errs
	require.NoError(t, cmd.Start())
	_ = cmd.Wait() // the caller checks the exit code
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// TestCompatibleCommandLines checks the forms and exit codes that scripts rely on.
func TestCompatibleCommandLines(t *testing.T) {
	server := fastitest.Start(t, "-in-memory", "-zone=-a", "-cache", "64MiB", "--insecure=false")
	csv := filepath.Join(t.TempDir(), "in.csv")
	require.NoError(t, os.WriteFile(csv, []byte("a,b\n-999,1\n"), 0o600))
	for _, c := range []struct {
		line   string
		code   int
		stdout string
	}{
		{"", 2, ""},
		{"unknown", 2, ""},
		{"help", 0, "start"},
		{"-h", 0, "start"},
		{"version", 0, "fasti 0.10.0"},
		{"version extra", 2, ""},
		{"--version", 0, "fasti 0.10.0"},
		{"-v", 2, ""},
		{"start -help", 0, ""},
		{"start --h", 0, ""},
		{"start -hello", 2, ""},
		{"start extra", 2, ""},
		{"start -in-memory true", 2, ""},
		{"start -cache=1", 2, ""},
		{"start --data", 2, ""},
		{"start -in-memory -http= -rpc= -sql " + server.SQL, 1, ""},
		{"init", 2, ""},
		{"token -new", 0, "\n"},
		{"token -new extra", 2, ""},
		{"start --memory", 2, ""},
		{"token -data missing", 1, ""},
		{"check -data=missing", 1, ""},
		{"check extra", 2, ""},
		{"node", 2, ""},
		{"node unknown", 2, ""},
		{"node drain", 2, ""},
		{"node drain 70000", 2, ""},
		{"node list extra", 2, ""},
		{"node list -url=::", 2, ""},
		{"node list", 0, " -a "},
		{"node -no-wait -url " + server.DSN() + " list", 0, " -a "},
		{"node -no-wait drain 9", 1, ""},
		{"import", 2, ""},
		{"import -table t -format unknown " + csv, 2, ""},
		{"import -null -999 " + csv + " -table=t", 0, "loaded 1 row"},
		{"export - -table t", 0, "a,b\n,1\n"},
		{"export -table t -- -out.csv", 0, ""},
		{"export -table t out.txt", 2, ""},
	} {
		stdout, stderr, code := runFasti(t, c.line, "FASTI_URL="+server.DSN())
		require.Equal(t, c.code, code, "fasti %s: %s", c.line, stderr)
		require.Contains(t, stdout, c.stdout, "fasti %s", c.line)
		if code != 0 {
			require.Empty(t, stdout, "fasti %s", c.line)
			require.NotEmpty(t, stderr, "fasti %s", c.line)
		}
	}
	_, stderr, _ := runFasti(t, "start -cache 2", "FASTI_CACHE=1", "FASTI_MAX_TXN_BYTES=3")
	require.Contains(t, stderr, "--cache=2")
	require.Contains(t, stderr, "--max-txn-bytes=3")
}

// TestSecretsAreNotPrinted gives a token in the wrong places, and asks for help with secrets set.
func TestSecretsAreNotPrinted(t *testing.T) {
	for _, line := range []string{
		"SECRET", "start SECRET", "start --replace SECRET", "start -tokenSECRET", "start --token SECRET --help",
		"start --config SECRET", "init SECRET", "node --help", "node SECRET", "import --help",
	} {
		stdout, stderr, _ := runFasti(t, strings.ReplaceAll(line, "SECRET", testToken), "FASTI_TOKEN="+testToken, "FASTI_URL=password="+testToken)
		require.NotEmpty(t, stdout+stderr, line)
		require.NotContains(t, stdout+stderr, testToken, line)
	}
}

// TestCompletion asks for completions as the shell scripts do. The last line is cobra's directive:
// 0 completes file names, 4 nothing else, and 16 directories.
func TestCompletion(t *testing.T) {
	for line, want := range map[string]string{
		"sta":                 "start\n:4\n",
		"node dec":            "decommission\n:4\n",
		"start --tls":         "--tls-cert\n--tls-client-ca\n--tls-key\n:4\n",
		"start --data d":      ":16\n",
		"start --config f":    ":0\n",
		"start --sql 1":       ":4\n",
		"export --format=":    "csv\nparquet\n:4\n",
		"import --table t in": ":0\n",
	} {
		stdout, stderr, _ := runFasti(t, "__completeNoDesc "+line)
		require.Equal(t, want, stdout, "%s: %s", line, stderr)
	}
}

// TestVersionLine checks the fields that follow the version.
func TestVersionLine(t *testing.T) {
	stdout, _, _ := runFasti(t, "version")
	require.Regexp(t, `^fasti \d\S+ \(commit ([0-9a-f]{12}(-dirty)?|unknown), go.+, linux/\w+\)\n$`, stdout)
}

// fasti start samples contended locks and waits. Even an idle node waits for its timers.
func TestContentionProfiles(t *testing.T) {
	server := fastitest.Start(t, "--in-memory")
	_, mutex := server.Get(t, "/debug/pprof/mutex?debug=1")
	require.Contains(t, mutex, "sampling period=100\n")
	for began := time.Now(); ; fastitest.PollPause(began) {
		if _, block := server.Get(t, "/debug/pprof/block?debug=1"); strings.Contains(block, "github.com/dejaq/fasti/") {
			return
		}
		require.Less(t, time.Since(began), fastitest.AwaitLimit, "the block profile stays empty")
	}
}
