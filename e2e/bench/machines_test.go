package bench

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	machinesFlag   = flag.Bool("machines", false, "run TestMachines")
	machinesNodes  = flag.String("machines-nodes", "1,3,5", "the sizes of the clusters; the others are compared with the first")
	machinesOnly   = flag.String("machines-only", "", "a regular expression for the names of workloads")
	machinesCores  = flag.Float64("machines-cores", 0.3, "the cores of each node, which needs root; 0 for no limit")
	machinesWarm   = flag.Duration("machines-warm", 30*time.Second, "the time in which a cluster may adapt to each workload")
	machinesRounds = flag.Int("machines-rounds", 3, "runs on new clusters; each figure is a median")
)

const machineClients = 60

// machineWorkloads returns the workloads of TestMachines. {n} is the number of a client.
func machineWorkloads() []crowdWorkload {
	job := func(table, topic, columns, values string) []string {
		return []string{
			fmt.Sprintf("INSERT INTO %s (%s due, body) VALUES (%s now(), repeat('x', 200))", table, columns, values),
			fmt.Sprintf(`UPDATE %s SET due = now() + interval '1 minute' WHERE %s id =
				(SELECT id FROM %[1]s WHERE %[2]s due <= now() ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id`, table, topic),
			fmt.Sprintf("DELETE FROM %s WHERE %s id = @got", table, topic),
		}
	}
	const (
		queue = `CREATE TABLE queue{n} (id bigserial PRIMARY KEY, due timestamptz NOT NULL, body text); CREATE INDEX ON queue{n} (due);
			INSERT INTO queue{n} (due, body) SELECT now(), repeat('x', 200) FROM generate_series(1, 1000)`
		tenant = `CREATE TABLE orders{n} (id bigserial PRIMARY KEY, item int); CREATE TABLE stock{n} (item int PRIMARY KEY, sold bigint);
			INSERT INTO stock{n} SELECT generate_series(0, 99), 0`
		mail = `CREATE TABLE mail (topic int, id uuid DEFAULT gen_random_uuid(), due timestamptz NOT NULL, body text, PRIMARY KEY (topic, id));
			CREATE INDEX ON mail (topic, due); INSERT INTO mail (topic, due, body) SELECT g % 60, now(), repeat('x', 200) FROM generate_series(1, 60000) g`
		keyed = `CREATE TABLE people (id int PRIMARY KEY, team int, name text); CREATE TABLE teams (id int PRIMARY KEY, name text);
			INSERT INTO people SELECT g, g % 50, md5(g::text) FROM generate_series(0, 99999) g; INSERT INTO teams SELECT g, g::text FROM generate_series(0, 49) g`
		series = "CREATE TABLE %s (ts timestamptz NOT NULL, device int NOT NULL, v float8); CREATE INDEX ON %[1]s (device, ts)"
		day    = "; INSERT INTO %s SELECT now() - g / 1000 * interval '1 minute', g %% 1000, g %% 97 FROM generate_series(1, 1440000) g"
		device = "device = @n % 1000 AND ts > now() - interval"
	)
	return []crowdWorkload{
		{name: "topics", setup: queue, round: job("queue{n}", "", "", "")},
		{name: "tenants", setup: tenant, round: []string{
			"BEGIN", "INSERT INTO orders{n} (item) VALUES (@n % 100)", "UPDATE stock{n} SET sold = sold + 1 WHERE item = @n % 100", "COMMIT",
		}},
		{name: "one-table", setup: mail, round: job("mail", "topic = {n} AND", "topic,", "{n},")},
		{name: "keys", setup: keyed, round: []string{"SELECT name FROM people WHERE id = @n"}},
		{name: "joins", setup: keyed, round: []string{"SELECT p.name, t.name FROM people p JOIN teams t ON t.id = p.team WHERE p.id = @n"}},
		{name: "charts", setup: fmt.Sprintf(series, "meter") + fmt.Sprintf(day, "meter"), round: []string{
			"SELECT date_bin('15 min', ts, '2020-01-01'), avg(v) FROM meter WHERE " + device + " '6 hours' GROUP BY 1 ORDER BY 1",
		}},
		{name: "sensors", setup: fmt.Sprintf(series, "meter") + fmt.Sprintf(day, "meter"), round: []string{
			"INSERT INTO meter VALUES (now(), @n % 1000, 1)", "SELECT max(v) FROM meter WHERE " + device + " '1 hour'",
		}},
		{name: "ingest", setup: fmt.Sprintf(series, "inflow"), round: []string{
			"INSERT INTO inflow SELECT now(), (@n + g) % 1000, g FROM generate_series(1, 100) g",
		}},
	}
}

// capacity is the result of one workload on one cluster.
type capacity struct {
	rate float64
	// busiest is the CPU time that the busiest node has used for a round.
	busiest time.Duration
}

// TestMachines measures what each further machine adds. Nodes that share the cores of one machine gain nothing by
// spreading their work, so each gets a small share of its own, and the busiest one bounds the rate.
func TestMachines(t *testing.T) {
	gotest.Slow(t)
	if !*machinesFlag {
		t.Skip("run by make bench NAME=machines")
	}
	only, sizes := regexp.MustCompile(*machinesOnly), parseNumbers(t, *machinesNodes)
	workloads := slices.DeleteFunc(machineWorkloads(), func(w crowdWorkload) bool { return !only.MatchString(w.name) })
	results := map[int][][]capacity{} // by size, round and workload
	for range *machinesRounds {
		for _, nodes := range sizes {
			require.True(t, t.Run(fmt.Sprint(nodes, "-nodes"), func(t *testing.T) {
				results[nodes] = append(results[nodes], measureMachines(t, nodes, workloads))
			}))
		}
	}
	printf(t, "\n| | nodes | rounds/s | ÷ %d node(s) | busiest node's µs for a round | %[1]d node(s) ÷ that |\n| --- |%s\n", sizes[0], strings.Repeat(" ---: |", 5))
	for i, w := range workloads {
		for _, nodes := range sizes {
			column := func(of func(c, first capacity) float64) string {
				var values []float64
				for round, list := range results[nodes] {
					values = append(values, of(list[i], results[sizes[0]][round][i]))
				}
				return number(median(values))
			}
			printf(t, "| %s | %d | %s | %s | %s | %s |\n", w.name, nodes,
				column(func(c, _ capacity) float64 { return c.rate }), column(func(c, first capacity) float64 { return c.rate / first.rate }),
				column(func(c, _ capacity) float64 { return float64(c.busiest.Microseconds()) }),
				column(func(c, first capacity) float64 { return float64(first.busiest) / float64(c.busiest) }))
		}
	}
}

func measureMachines(t *testing.T, nodes int, workloads []crowdWorkload) (results []capacity) {
	var machines []machine
	c := new(fastitest.Cluster)
	var dsns []string
	for i := range nodes {
		if *machinesCores > 0 {
			machines = append(machines, newMachine(t, i))
			c.Program = machines[i].launcher
		}
		dsns = append(dsns, c.Add(t, fastitest.NodeSpec{Args: []string{"--cache", "1GiB"}}).DSN())
	}
	if nodes > 1 {
		c.Await(t)
		fastitest.AwaitLeaders(t, c.DSN(), nodes)
	}
	s := newSystem(t, "server", dsns[0])
	s.exec(t, "CREATE TABLE bystander (id int PRIMARY KEY, n bigint); INSERT INTO bystander VALUES (1, 0)")
	done := map[string]bool{}
	for _, w := range workloads {
		for client := range machineClients {
			if setup := strings.ReplaceAll(w.setup, "{n}", fmt.Sprint(client)); !done[setup] {
				done[setup] = true
				s.exec(t, setup)
			}
		}
	}
	s.exec(t, "VACUUM ANALYZE")
	for _, m := range machines {
		m.limit(t, *machinesCores)
	}
	for _, w := range workloads {
		load := crowd{w.name, machineClients, 30 * time.Second, w.round}
		warm := *machinesWarm
		if nodes == 1 { // it only has to fill its caches
			warm /= 3
		}
		require.NoError(t, load.run(t, dsns, warm).failure, w.name)
		var used []time.Duration
		for _, n := range c.Nodes {
			used = append(used, n.CPU(t))
		}
		r := load.run(t, dsns, *spanFlag)
		require.NoError(t, r.failure, w.name)
		for i, n := range c.Nodes {
			used[i] = time.Duration(float64(n.CPU(t)-used[i]) / (r.rate * spanFlag.Seconds()))
		}
		t.Logf("%s: %.0f a second; CPU time of each node for a round: %v", w.name, r.rate, used)
		results = append(results, capacity{r.rate, slices.Max(used)})
	}
	return results
}

// machine is a control group of Linux, and a script that runs the server in it.
type machine struct {
	dir, launcher string
	isVersion1    bool
}

func newMachine(t *testing.T, number int) (m machine) {
	root := "/sys/fs/cgroup"
	if info, err := os.Stat(root + "/cpu"); err == nil && info.IsDir() {
		root, m.isVersion1 = root+"/cpu", true
	}
	m.dir, m.launcher = fmt.Sprintf("%s/fasti-%d-%d", root, os.Getpid(), number), filepath.Join(t.TempDir(), "fasti")
	require.NoError(t, os.Mkdir(m.dir, 0o755), "limits need root; -machines-cores 0 does without")
	t.Cleanup(func() { require.NoError(t, os.Remove(m.dir)) })
	binary, err := fastitest.Binary()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(m.launcher, fmt.Appendf(nil, "#!/bin/sh\necho $$ >'%s/cgroup.procs' && exec '%s' \"$@\"\n", m.dir, binary), 0o755))
	m.limit(t, 2) // for the setup; the node also takes its number of cores from this
	return m
}

func (m machine) limit(t *testing.T, cores float64) {
	// The period is short, because a node that has used its share stands still for the rest of it.
	const period = 10_000
	files := [][2]string{{"cpu.max", fmt.Sprintf("%.0f %d", cores*period, period)}}
	if m.isVersion1 {
		files = [][2]string{{"cpu.cfs_period_us", fmt.Sprint(period)}, {"cpu.cfs_quota_us", fmt.Sprintf("%.0f", cores*period)}}
	}
	for _, f := range files {
		require.NoError(t, os.WriteFile(filepath.Join(m.dir, f[0]), []byte(f[1]), 0o644))
	}
}
