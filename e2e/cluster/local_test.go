package cluster

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// The script of make cluster prints a connection string that works, and stops all nodes on Ctrl-C.
func TestLocalCluster(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	bin, err := fastitest.Binary()
	require.NoError(t, err)
	dir, port := t.TempDir(), fastitest.FreePorts(t, 15)
	script := exec.CommandContext(t.Context(), "bash", "../local-cluster.sh", bin, dir)
	script.Env = append(os.Environ(), fmt.Sprint("SQL_PORT=", port), fmt.Sprint("HTTP_PORT=", port+5), fmt.Sprint("RPC_PORT=", port+10))
	script.Cancel = func() error { return script.Process.Signal(syscall.SIGTERM) } // so that it stops its nodes
	script.SysProcAttr = fastitest.EndWithParent(syscall.SIGTERM)
	script.Stderr = t.Output()
	stdout, err := script.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, script.Start())
	t.Cleanup(func() { _ = script.Wait() })
	var printed string
	for lines := bufio.NewScanner(stdout); !strings.Contains(printed, "Ctrl-C") && lines.Scan(); {
		printed += lines.Text() + "\n"
	}
	dsn := regexp.MustCompile(`psql (\S+)`).FindStringSubmatch(printed)
	require.NotNil(t, dsn, printed)
	fastitest.AwaitValue(t, dsn[1], "SELECT count(*) FROM fasti.nodes WHERE state = 'active'", "5")

	require.NoError(t, script.Process.Signal(syscall.SIGINT))
	require.NoError(t, script.Wait())
	for node := 1; node <= 5; node++ {
		require.Contains(t, readFile(t, dir, fmt.Sprintf("node%d.log", node)), "msg=stopping")
		_, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port+9+node))
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	}
}
