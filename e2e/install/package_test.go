package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

const unitPath = "/usr/lib/systemd/system/fasti.service"

// TestRelease runs the script of make dist on the test binary, and uses what it builds.
func TestRelease(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	fastitest.Need(t, "dpkg-deb")
	dist, unpacked := t.TempDir(), t.TempDir()
	runIn(t, root, "env", "FASTI_BINARY="+binary(t), "COMPRESSION=1", "bash", "cmd/fasti/deploy/dist.sh", dist, "linux/"+runtime.GOARCH)
	require.Equal(t, 2, strings.Count(runIn(t, dist, "sha256sum", "--check", "SHA256SUMS"), ": OK"))

	runIn(t, unpacked, "tar", "--strip-components=1", "-xzf", onlyMatch(t, dist, "fasti-*-linux-*.tar.gz"))
	require.Equal(t, runIn(t, root, binary(t), "version"), runIn(t, unpacked, "./fasti", "version"))
	for _, name := range []string{"LICENSE", "docs/install.md", "completions/fasti.zsh"} {
		require.FileExists(t, filepath.Join(unpacked, name))
	}

	t.Run("Debian", func(t *testing.T) {
		fastitest.Need(t, "adduser", "deb-systemd-helper")
		s := newSandbox(t)
		later := t.TempDir()
		runIn(t, deploy, "env", "COMPRESSION=0", "bash", "debian/build.sh", unpacked, "999", runtime.GOARCH, later)
		testPackage(t, s, onlyMatch(t, dist, "*.deb"), onlyMatch(t, later, "*.deb"))
	})
}

// mockSystemd makes the package's scripts believe that systemd runs, and records what they ask of
// it. The service counts as active while /run/active exists.
const mockSystemd = `mkdir -p /run/systemd/system
for program in systemctl deb-systemd-invoke; do
	printf '%s\n' '#!/bin/sh' 'case "$*" in *is-active*) test -e /run/active ;; *) echo "$*" >>/run/calls ;; esac' >/usr/bin/$program
	chmod +x /usr/bin/$program
done`

// testPackage installs, upgrades, removes and purges the package, and runs the node in between.
func testPackage(t *testing.T, s *sandbox, first, later string) {
	const reload = "--system daemon-reload"
	const enabled = "/etc/systemd/system/multi-user.target.wants/fasti.service"
	s.shell(mockSystemd)
	dpkg := func(args ...string) (systemdCalls string) {
		s.run(append([]string{"dpkg", "--force-unsafe-io"}, args...)...)
		return s.shell("touch /run/calls; cat /run/calls; rm /run/calls")
	}
	sql := func(query string) string {
		return s.run("psql", "-XAtq", "host=127.0.0.1 port=5433 user=fasti", "-c", query)
	}

	require.Equal(t, reload, dpkg("--install", first), "the first installation must not start the node")
	require.Equal(t, "fasti fasti 700", s.run("stat", "--format=%U %G %a", "/var/lib/fasti"))
	require.Contains(t, s.run("getent", "passwd", "fasti"), "nologin")
	require.Contains(t, s.run("bash", "-c", ". /usr/share/bash-completion/completions/fasti; complete -p fasti"), "__start_fasti")
	if _, err := exec.LookPath("systemd-analyze"); err == nil {
		require.NotContains(t, s.run("systemd-analyze", "verify", unitPath), "fasti")
	}
	stop := startUnit(s)
	sql("CREATE TABLE kept (n int); INSERT INTO kept VALUES (42)")
	require.Equal(t, "fasti", s.run("stat", "--format=%U", "/var/lib/fasti/data/FASTI"))

	// An upgrade keeps the operator's configuration, and restarts the node only if it is running.
	s.shell("echo 'zone: edited' >>/etc/fasti/fasti.yaml; mkdir -p $(dirname $2); ln -s $1 $2; touch /run/active", unitPath, enabled)
	require.Equal(t, reload+"\nrestart fasti.service", dpkg("--install", later))
	stop()
	stop = startUnit(s)
	require.Equal(t, "42|edited", sql("SELECT n, zone FROM kept, fasti.nodes"))

	require.Equal(t, "stop fasti.service\n"+reload, dpkg("--remove", "fasti"))
	stop()
	s.shell("rm /run/active; test ! -e /usr/bin/fasti; grep edited /etc/fasti/fasti.yaml")
	require.Equal(t, reload, dpkg("--install", later), "a stopped node must stay stopped")

	dpkg("--purge", "fasti")
	s.shell("test ! -e /etc/fasti; test ! -e $1; test ! -L $2", unitPath, enabled)
	dpkg("--install", later)
	stop = startUnit(s)
	require.Equal(t, "42", sql("SELECT n FROM kept"), "a purge must keep the data")
	stop()
}

// startUnit runs the installed unit's command as its user, and waits until the node is ready.
func startUnit(s *sandbox) (stop func()) {
	s.t.Helper()
	unit := s.run("cat", unitPath)
	value := func(key string) string {
		match := regexp.MustCompile(`(?m)^` + key + `=(.*)$`).FindStringSubmatch(unit)
		require.NotNil(s.t, match, key)
		return match[1]
	}
	command := append([]string{"env", "--chdir=" + value("WorkingDirectory")}, strings.Fields(value("ExecStart"))...)
	stop = s.start(asUser(value("User"), value("Group"), command...)...)
	s.await("curl", "--fail", "--silent", "http://127.0.0.1:8433/readyz")
	return stop
}

func runIn(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%q: %s", args, out)
	return string(out)
}

func onlyMatch(t *testing.T, dir, pattern string) string {
	t.Helper()
	matches, err := filepath.Glob(filepath.Join(dir, pattern))
	require.NoError(t, err)
	require.Len(t, matches, 1, pattern)
	return matches[0]
}
