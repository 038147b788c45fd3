package install

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// shellBlock matches an indented block of the checklist. Its first line says where it runs.
var shellBlock = regexp.MustCompile("(?s)\n( +)```sh\n +# on ([^,\n]*)[^\n]*\n(.*?) +```")

// startService is the checklist's line for which the test stands in, because a sandbox has no systemd.
const startService = "systemctl enable --now fasti\n"

// newProductionMachine returns a machine as the first step of the checklist leaves it. All machines
// work in the same directory, which stands for copying files between them.
func newProductionMachine(t *testing.T, network *sandbox, index int, shared string) *sandbox {
	t.Helper()
	s := newSandbox(t)
	network.connect(s, index)
	hosts := fmt.Sprintf("127.0.0.1 localhost\n%s db1\n%s db2\n%s db3\n", hostAddress(0), hostAddress(1), hostAddress(2))
	s.shell(`umask 022; mkdir /run/bin /etc/fasti; touch /run/bin/fasti; mount --bind -o ro "$1" /run/bin/fasti
		hostname "$2"; rm -f /etc/hosts /etc/resolv.conf; printf %s "$3" >/etc/hosts; touch /etc/resolv.conf
		useradd --system --user-group fasti
		install -d -m 700 -o fasti -g fasti /var/lib/fasti /var/lib/fasti/backups "$4/backups"
		mount --bind "$4/backups" /var/lib/fasti/backups`, binary(t), fmt.Sprint("db", index+1), hosts, shared)
	return s
}

// The commands of docs/production.md, run as they stand, give a cluster that refuses clients without TLS or a
// password, keeps an audit trail, can be restored from its backup, and survives the loss of a node.
func TestGoingToProduction(t *testing.T) {
	gotest.Slow(t)
	fastitest.Need(t, "openssl", "pg_isready")
	network, shared := newNetwork(t), t.TempDir()
	repository, err := filepath.Abs(root)
	require.NoError(t, err)
	require.NoError(t, os.Symlink(repository, filepath.Join(shared, "fasti")))
	var machines []*sandbox
	for i := range 4 {
		machines = append(machines, newProductionMachine(t, network, i, shared))
	}
	admin := machines[3]
	places := map[string][]*sandbox{"each node": machines[:3], "db1": machines[:1], "db3": machines[2:3], "the administrator's machine": {admin}}

	var stops []func()
	var printed []string
	for _, block := range shellBlock.FindAllStringSubmatch(read(t, root+"/docs/production.md"), -1) {
		script, startsService := strings.CutSuffix(strings.ReplaceAll("\n"+block[3], "\n"+block[1], "\n"), startService)
		require.NotEmpty(t, places[block[2]], "where does this run: %s", block[0])
		for _, s := range places[block[2]] {
			printed = append(printed, s.run("timeout", fmt.Sprint(waitLimit.Seconds()), "env", "--chdir="+shared, "sh", "-ec", "umask 022"+script))
			if startsService {
				stops = append(stops, s.start(asUser("fasti", "fasti", "sh", "-c", "exec fasti start --config /etc/fasti/fasti.yaml 2>/var/lib/fasti/log")...))
			}
		}
	}
	require.Len(t, stops, 3)
	require.Contains(t, strings.Join(printed, "\n"), "9.90", "the scratch node has the order")

	log := machines[0].run("cat", "/var/lib/fasti/log")
	require.Contains(t, log, "CREATE DATABASE shop")
	require.NotContains(t, log, "first secret")
	targets := regexp.MustCompile(`db\d:8433`).FindAllString(read(t, shared+"/prometheus.yml"), -1)
	require.Len(t, targets, 3)
	for _, target := range targets {
		admin.await("sh", "-c", `curl --silent "http://$1/metrics" | grep -x 'fasti_backup_interval_seconds 3600'`, "sh", target)
	}

	psql := func(options, sql string) []string {
		return []string{"psql", "--no-password", "-At", "port=5433 user=shop " + options, "-c", sql}
	}
	const login = " password='second secret'"
	for options, refusal := range map[string]string{"host=db2 sslmode=disable" + login: "no pg_hba.conf entry", "host=127.0.0.1 sslmode=require user=fasti": "no password supplied"} {
		out, err := machines[0].try(psql(options, "SELECT 1")...)
		require.Error(t, err)
		require.Contains(t, out, refusal)
	}
	stops[0]()
	verified := "host=db1,db2,db3 sslmode=verify-full sslrootcert=" + shared + "/server.crt" + login
	admin.await(psql(verified, "INSERT INTO orders VALUES (2, 5) ON CONFLICT DO NOTHING")...)
	require.Equal(t, "14.90", admin.await(psql(verified, "SELECT sum(total) FROM orders")...))
}
