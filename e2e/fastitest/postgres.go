package fastitest

import (
	"context"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// postgres15Bin is where Debian and Ubuntu put the programs of PostgreSQL 15.
const postgres15Bin = "/usr/lib/postgresql/15/bin/"

// postgresBin returns where e2e/deps.sh puts the programs of PostgreSQL 18. It resolves links, because
// the user postgres may have no access to the repository.
func postgresBin() string {
	bin := filepath.Join(gotest.Root, "bin", "postgres18", "bin")
	if resolved, err := filepath.EvalSymlinks(bin); err == nil {
		bin = resolved
	}
	return bin + "/"
}

// PostgresProgram returns the path of a program of PostgreSQL 18.
func PostgresProgram(name string) string { return postgresBin() + name }

// Postgres15Program returns the path of a program of PostgreSQL 15, the oldest version whose tools are supported.
func Postgres15Program(name string) string { return postgres15Bin + name }

// StartPostgres starts a PostgreSQL 18 of the test's own, with the configuration
// that initdb writes (fsync is on) and no TCP port, and returns a connection string
// for pgx and psql. Text is ordered by bytes and has the letters of Unicode, as in
// Fasti. It is gone when the test ends. Root may not run it: it runs as the user
// postgres then. The flags are passed to the server.
func StartPostgres(t testing.TB, flags ...string) (dsn string) {
	t.Helper()
	return startPostgres(t, postgresBin(), initdb(), defaultPort, flags...)
}

// StartPostgres15 is StartPostgres for PostgreSQL 15.
func StartPostgres15(t testing.TB, flags ...string) (dsn string) {
	t.Helper()
	return startPostgres(t, postgres15Bin, initdb(), defaultPort, flags...)
}

// StartPostgresOnTCP is StartPostgres for clients that connect through loopback TCP.
func StartPostgresOnTCP(t testing.TB, flags ...string) (dsn string) {
	t.Helper()
	host, port, err := net.SplitHostPort(FreeAddress(t))
	require.NoError(t, err)
	startPostgres(t, postgresBin(), initdb(), port, append([]string{"-c", "listen_addresses=" + host}, flags...)...)
	return "host=" + host + " port=" + port + " user=postgres dbname=postgres sslmode=disable"
}

// StartReplicatedPostgres is StartPostgres with two standbys, one of which must confirm each commit.
// All connections use loopback TCP, like those of a cluster.
func StartReplicatedPostgres(t testing.TB, flags ...string) (dsn string) {
	t.Helper()
	dsn = StartPostgresOnTCP(t, append([]string{"-c", "synchronous_standby_names=ANY 1 (one, two)"}, flags...)...)
	for _, name := range []string{"one", "two"} {
		backup := []string{"pg_basebackup", "-d", dsn + " application_name=" + name, "--write-recovery-conf", "--checkpoint=fast", "--no-sync"}
		startPostgres(t, postgresBin(), backup, defaultPort, flags...)
	}
	AwaitValue(t, dsn, "SELECT count(*)::text FROM pg_stat_replication WHERE sync_state = 'quorum'", "2")
	return dsn
}

// defaultPort only names the socket of a server that has no TCP port.
const defaultPort = "5432"

func initdb() []string {
	return []string{"initdb", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale=C.UTF-8", "--lc-collate=C", "--no-sync"}
}

// startPostgres starts a server whose data directory the given program creates. The flags override the defaults.
func startPostgres(t testing.TB, bin string, create []string, port string, flags ...string) (dsn string) {
	t.Helper()
	Need(t, bin+"postgres")
	dir, err := os.MkdirTemp("", "fasti-pg-")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	attr := EndWithParent(syscall.SIGQUIT)
	if os.Geteuid() == 0 {
		u, err := user.Lookup("postgres")
		require.NoError(t, err)
		uid, err := strconv.Atoi(u.Uid)
		require.NoError(t, err)
		gid, err := strconv.Atoi(u.Gid)
		require.NoError(t, err)
		require.NoError(t, os.Chown(dir, uid, gid))
		attr.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(bin+name, args...)
		cmd.Dir, cmd.SysProcAttr = dir, attr
		return cmd
	}
	data := filepath.Join(dir, "data")
	out, err := command(create[0], append(create[1:], "-D", data)...).CombinedOutput()
	require.NoError(t, err, "%s", out)

	flags = append([]string{"-D", data, "-k", dir, "-p", port, "-c", "listen_addresses=", "-c", "max_connections=200"}, flags...)
	server, log := command("postgres", flags...), &lockedBuffer{}
	server.Stdout, server.Stderr = log, log
	require.NoError(t, server.Start())
	exit := make(chan error, 1)
	go func() { exit <- server.Wait() }()
	t.Cleanup(func() {
		_ = server.Process.Signal(syscall.SIGQUIT)
		<-exit
		if t.Failed() {
			t.Logf("PostgreSQL's log:\n%s", log)
		}
	})
	dsn = "host=" + dir + " user=postgres dbname=postgres"
	require.Eventually(t, func() bool { return ping(dsn+" port="+port) == nil }, 30*time.Second, 50*time.Millisecond, "PostgreSQL does not answer: %s", log)
	return dsn
}

func ping(dsn string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	c, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close(ctx) }()
	return c.Ping(ctx)
}
