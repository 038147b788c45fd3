package install

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

const (
	root   = "../.."
	deploy = root + "/cmd/fasti/deploy"
	// waitLimit is generous, because it matters only when a test is about to fail.
	waitLimit = 3 * time.Minute
)

func TestMain(m *testing.M) { fastitest.Main(m) }

// sandboxSetup runs in new namespaces, and keeps them alive until its input is closed. The changes
// to the system directories go to a tmpfs. An empty /run hides the machine's service manager.
const sandboxSetup = `set -e
mount -t tmpfs tmpfs "$1"
for dir in etc usr var; do
	mkdir "$1/$dir" "$1/$dir.work"
	mount -t overlay overlay -o "lowerdir=/$dir,upperdir=$1/$dir,workdir=$1/$dir.work" "/$dir"
done
mount -t tmpfs -o mode=755 tmpfs /run
ip link set lo up
echo ready
exec cat`

// sandbox is a set of mount, network and host name namespaces.
type sandbox struct {
	t *testing.T
	// pid is the process that holds the namespaces.
	pid string
	// env is the environment of the sandbox's commands.
	env []string
}

func newSandbox(t *testing.T) *sandbox {
	t.Helper()
	fastitest.Need(t, "unshare", "nsenter", "setpriv", "ip", "curl", "psql")
	for _, path := range []string{"/var/lib/fasti", "/etc/fasti"} {
		if _, err := os.Lstat(path); err == nil {
			t.Skipf("this machine has a real installation in %s, which the sandbox would see", path)
		}
	}
	holder := exec.Command("unshare", "--mount", "--propagation=private", "--net", "--uts", "sh", "-c", sandboxSetup, "sh", t.TempDir())
	var stderr bytes.Buffer
	holder.Stderr = &stderr
	stdin, err := holder.StdinPipe()
	require.NoError(t, err)
	stdout, err := holder.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, holder.Start())
	if line, _ := bufio.NewReader(stdout).ReadString('\n'); line != "ready\n" {
		exit := holder.Wait()
		t.Skipf("this test needs root and the right to mount: %v: %s", exit, &stderr)
	}
	t.Cleanup(func() {
		require.NoError(t, stdin.Close())
		require.NoError(t, holder.Wait())
	})
	return &sandbox{t, strconv.Itoa(holder.Process.Pid), []string{"PATH=/run/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}}
}

func (s *sandbox) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), "nsenter", append([]string{"--target", s.pid, "--mount", "--net", "--uts", "--"}, args...)...)
	cmd.Env = s.env
	return cmd
}

// try runs a command and returns all that it printed.
func (s *sandbox) try(args ...string) (string, error) {
	out, err := s.command(args...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// run is try for a command that must succeed.
func (s *sandbox) run(args ...string) string {
	s.t.Helper()
	out, err := s.try(args...)
	require.NoError(s.t, err, "%q: %s", args, out)
	return out
}

// shell runs a script, whose $1, $2 and so on are args.
func (s *sandbox) shell(script string, args ...string) string {
	s.t.Helper()
	return s.run(append([]string{"sh", "-ec", script, "sh"}, args...)...)
}

// await repeats a command until it succeeds.
func (s *sandbox) await(args ...string) string {
	s.t.Helper()
	for deadline := time.Now().Add(waitLimit); ; time.Sleep(100 * time.Millisecond) {
		out, err := s.try(args...)
		if err == nil {
			return out
		}
		require.True(s.t, time.Now().Before(deadline), "%q: %v: %s", args, err, out)
	}
}

// asUser returns a command line that runs args without root's privileges.
func asUser(user, group string, args ...string) []string {
	return append([]string{"setpriv", "--reuid", user, "--regid", group, "--clear-groups", "--no-new-privs", "--pdeathsig", "KILL", "--"}, args...)
}

// start runs a server in the background. The function that it returns stops the server with
// SIGTERM, as systemd and container engines do, and requires exit status 0.
func (s *sandbox) start(args ...string) (stop func()) {
	s.t.Helper()
	log, err := os.Create(filepath.Join(s.t.TempDir(), "log"))
	require.NoError(s.t, err)
	cmd := s.command(args...)
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(s.t, cmd.Start())
	s.t.Cleanup(func() {
		_ = cmd.Wait() // the end of the test's context has killed it
		require.NoError(s.t, log.Close())
		if s.t.Failed() {
			s.t.Logf("output of %q:\n%s", args, read(s.t, log.Name()))
		}
	})
	return func() {
		s.t.Helper()
		require.NoError(s.t, cmd.Process.Signal(syscall.SIGTERM))
		require.NoError(s.t, cmd.Wait())
	}
}

// newNetwork returns a sandbox with a bridge, to which connect attaches other sandboxes.
func newNetwork(t *testing.T) *sandbox {
	t.Helper()
	network := newSandbox(t)
	network.shell("ip link add bridge0 up type bridge")
	return network
}

// connect attaches another sandbox to the bridge, as the host with the given index.
func (s *sandbox) connect(other *sandbox, index int) {
	s.t.Helper()
	s.shell(`ip link add "$1" type veth peer name eth0 netns "$2"; ip link set "$1" master bridge0 up`, fmt.Sprint("veth", index), other.pid)
	other.shell(`ip address add "$1/24" dev eth0; ip link set eth0 up`, hostAddress(index))
}

func hostAddress(index int) string { return fmt.Sprint("192.0.2.", index+1) }

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// binary returns the absolute path of the fasti binary.
func binary(t *testing.T) string {
	t.Helper()
	path, err := fastitest.Binary()
	require.NoError(t, err)
	path, err = filepath.Abs(path)
	require.NoError(t, err)
	return path
}
