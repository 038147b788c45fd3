// Package fastitest runs the real fasti binary for end-to-end tests: built once
// per test process, on free loopback ports, and gone when the test ends.
//
// A test can cut links only in a Cluster that is Breakable. TEST_PORTS=20000-20099 keeps the nodes
// of one test process within those ports. Up to six tests of a package that call Parallel overlap,
// but only two while the machine is busy.
package fastitest

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// binary is built when first asked for; buildDir is where, "" before.
var (
	buildDir string
	binary   = sync.OnceValues(func() (string, error) {
		var err error
		if buildDir, err = os.MkdirTemp("", "fasti-bin-"); err != nil {
			return "", err
		}
		bin := filepath.Join(buildDir, "fasti")
		cmd := exec.Command("go", "build", "-o", bin, "./cmd/fasti")
		cmd.Dir = gotest.Root
		if os.Getenv("FASTI_BUILD") == "release" {
			// Like "make build". Without cgo Pebble keeps its cache on the Go heap, so the server
			// uses memory differently. The default build is quicker, as it shares the tests' cache.
			cmd.Args = slices.Insert(cmd.Args, 2, "-trimpath")
			cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		} else {
			cmd.Args = slices.Insert(cmd.Args, 2, "-ldflags=-X github.com/dejaq/fasti/planner.checksPlans=on")
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("build fasti: %w\n%s", err, out)
		}
		return bin, nil
	})
)

// Binary returns the path of the fasti binary, built when first asked for. The
// environment variable FASTI_BINARY names one to use instead, and FASTI_BUILD=release
// builds it the way it is shipped. The package's TestMain is Main, which removes
// what was built.
func Binary() (string, error) {
	// Go's cache of test results must know what the server is made of.
	if err := gotest.DependOnSources(); err != nil {
		return "", err
	}
	if b := os.Getenv("FASTI_BINARY"); b != "" {
		// The cache must also notice a new build. It does so only for a file inside the repository.
		_, _ = os.Stat(b)
		return b, nil
	}
	return binary()
}

// Main runs the tests of a package that starts servers and exits.
func Main(m *testing.M) {
	// The command line, which Run parses, can still override this. See Parallel.
	if err := flag.Set("test.parallel", strconv.Itoa(max(maxOverlap, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
	// make test sets GOGC for this process. The servers must collect garbage as they do in production.
	_ = os.Unsetenv("GOGC")
	code := m.Run()
	if buildDir != "" {
		_ = os.RemoveAll(buildDir)
	}
	os.Exit(code)
}

// Server is a running fasti process.
type Server struct {
	// SQL, HTTP and RPC are HOST:PORT.
	SQL, HTTP, RPC string
	// Ready is the line the process printed when it could serve.
	Ready string
	// ID is the node's ID and ClusterID its cluster's, as that line says.
	ID        int
	ClusterID string

	firstLine chan string
	cmd       *exec.Cmd
	log       *lockedBuffer
	exit      chan error
}

var ready = regexp.MustCompile(`^fasti ready sql=(\S+) http=(\S+) rpc=(\S+) node=(\d+) cluster=(\S+)$`)

// Start runs `fasti start` on free ports with the given further arguments and
// waits until it serves. The process is killed at the end of the test.
func Start(t testing.TB, args ...string) *Server {
	t.Helper()
	s, err := TryStart(t, args...)
	require.NoError(t, err)
	return s
}

// TryStart is Start for a process that may refuse: the error then holds what it
// wrote to stderr.
func TryStart(t testing.TB, args ...string) (*Server, error) {
	t.Helper()
	s := Launch(t, args...)
	if err := s.AwaitReady(); err != nil {
		return nil, err
	}
	return s, nil
}

// Launch is Start without the wait. The addresses are set by AwaitReady. They stay reserved until the
// test ends, so a later process of the test can use them again.
func Launch(t testing.TB, args ...string) *Server {
	t.Helper()
	bin, err := Binary()
	require.NoError(t, err)
	return LaunchProgram(t, bin, args...)
}

// LaunchProgram is Launch with another binary, such as that of an earlier release.
func LaunchProgram(t testing.TB, bin string, args ...string) *Server {
	t.Helper()
	args = append([]string{"start", "--sql", FreeAddress(t), "--http", FreeAddress(t), "--rpc", FreeAddress(t)}, args...)
	s := &Server{cmd: exec.Command(bin, args...), log: &lockedBuffer{}, exit: make(chan error, 1)}
	s.cmd.Stderr = s.log
	// A server in memory that is killed leaves its files for metadata behind.
	s.cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
	s.cmd.SysProcAttr = EndWithParent(syscall.SIGKILL)
	stdout, err := s.cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, s.cmd.Start())
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			t.Logf("server log:\n%s", s.log)
		}
	})
	s.firstLine = make(chan string, 1)
	go func() {
		r := bufio.NewReader(stdout)
		line, _ := r.ReadString('\n')
		s.firstLine <- strings.TrimSpace(line)
		_, _ = io.Copy(io.Discard, r)
		s.exit <- s.cmd.Wait()
	}()
	return s
}

// AwaitReady waits until a launched process serves. If it does not, the error holds its log.
func (s *Server) AwaitReady() error {
	select {
	case s.Ready = <-s.firstLine:
	case <-time.After(60 * time.Second):
		s.Kill()
		return fmt.Errorf("not ready after 60 s; log:\n%s", s.log)
	}
	m := ready.FindStringSubmatch(s.Ready)
	if m == nil {
		err := s.Wait(10 * time.Second)
		return fmt.Errorf("not ready: %q, exit %w; log:\n%s", s.Ready, err, s.log)
	}
	s.SQL, s.HTTP, s.RPC = m[1], m[2], m[3]
	var err error
	s.ID, err = strconv.Atoi(m[4])
	s.ClusterID = m[5]
	return err
}

// Run runs a fasti command to its end, and returns what it wrote to stdout and stderr.
func Run(t testing.TB, args ...string) (string, error) {
	t.Helper()
	bin, err := Binary()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, bin, args...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// DSN returns a connection string for pgx and psql.
func (s *Server) DSN() string {
	return "postgres://postgres@" + s.SQL + "/fasti?sslmode=disable"
}

// Connect opens a pgx connection that ends with the test.
func (s *Server) Connect(t testing.TB) *pgx.Conn {
	t.Helper()
	return connect(t, s.DSN())
}

func connect(t testing.TB, dsn string) *pgx.Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := pgx.Connect(ctx, dsn)
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = c.Close(ctx)
	})
	return c
}

// Signal sends a signal to the process. After SIGSTOP it waits until the process stands still, because on a busy
// machine its threads can go on answering requests until one of them has handled the signal.
func (s *Server) Signal(sig syscall.Signal) error {
	err := s.cmd.Process.Signal(sig)
	for began := time.Now(); err == nil && sig == syscall.SIGSTOP && s.isRunning() && time.Since(began) < 5*time.Second; {
		time.Sleep(time.Millisecond)
	}
	return err
}

// isRunning reports whether Linux shows a thread of the process that is neither stopped nor dead.
func (s *Server) isRunning() bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", s.PID()))
	for _, thread := range threads {
		status, _ := os.ReadFile(thread)
		if _, state, _ := strings.Cut(string(status), "State:\t"); state != "" && strings.ContainsAny(state[:1], "RSD") {
			return true
		}
	}
	return false
}

// PID returns the process id.
func (s *Server) PID() int { return s.cmd.Process.Pid }

// Log returns what the process has written to stderr.
func (s *Server) Log() string { return s.log.String() }

// Wait waits for the process to end and returns its exit status.
func (s *Server) Wait(limit time.Duration) error {
	select {
	case err := <-s.exit:
		s.exit <- err
		return err
	case <-time.After(limit):
		return errors.New("still running")
	}
}

// Kill ends the process with SIGKILL and waits until it is gone.
func (s *Server) Kill() {
	_ = s.cmd.Process.Kill()
	_ = s.Wait(time.Minute) // a process that waits for the disk dies only afterwards
}

// Stop ends the process with SIGTERM and fails the test unless it exits with 0.
func (s *Server) Stop(t testing.TB) {
	t.Helper()
	require.NoError(t, s.Signal(syscall.SIGTERM))
	require.NoError(t, s.Wait(time.Minute))
}

// MaxRSS returns the process's peak resident memory in bytes.
func (s *Server) MaxRSS(t testing.TB) int64 {
	t.Helper()
	return MaxRSS(t, s.PID())
}

// MaxRSS returns the peak resident memory of any process in bytes.
func MaxRSS(t testing.TB, pid int) int64 {
	t.Helper()
	NeedLinux(t)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	require.NoError(t, err)
	for _, line := range strings.Split(string(status), "\n") {
		var kb int64
		if n, _ := fmt.Sscanf(line, "VmHWM: %d kB", &kb); n == 1 {
			return kb << 10
		}
	}
	t.Fatal("no VmHWM")
	return 0
}

// CPU returns the processor time that the process's threads have used.
func (s *Server) CPU(t testing.TB) (used time.Duration) {
	t.Helper()
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", s.PID()))
	require.NoError(t, err)
	for _, name := range threads {
		var ns int64
		if b, err := os.ReadFile(name); err == nil { // else the thread has ended
			_, err = fmt.Sscan(string(b), &ns)
			require.NoError(t, err)
		}
		used += time.Duration(ns)
	}
	return used
}

// lockedBuffer is a log that is written and read at once. It keeps the first
// 4 MiB.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.b.Len() < 4<<20 {
		l.b.Write(p)
	}
	return len(p), nil
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}
