package bench

import (
	"flag"
	"fmt"
	"math"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	librariesFlag  = flag.Bool("libraries", false, "compare the CPU time that queue libraries cost")
	libraryJobs    = flag.Int("library-jobs", 20_000, "the jobs that wait when a library's workers start")
	libraryWorkers = flag.Int("library-workers", 24, "the jobs that a library works on at a time")
	libraryNodes   = flag.Int("library-nodes", 1, "1, or 3 beside a PostgreSQL with two standbys")
)

// TestLibraries runs queue libraries unchanged on both systems, and compares the servers' CPU time for a job.
//
// The drivers are in testdata/libraries. A driver installs the library's schema, adds the jobs and prints their
// number. After it has read a line, it works until no job is left or the time is over, and prints how many jobs it has
// done. It fails if a job runs twice.
func TestLibraries(t *testing.T) {
	gotest.Slow(t)
	if !*librariesFlag {
		t.Skip("needs -libraries; e2e/clients tests the libraries")
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/libraries")))
	for _, install := range [][]string{{"npm", "ci", "--engine-strict", "--ignore-scripts"}, {"go", "build", "-o", "driver", "."}} {
		cmd := fastitest.Command(t, install[0], install[1:]...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	inGo, inNode := []string{filepath.Join(dir, "driver")}, []string{"node", filepath.Join(dir, "driver.js")}
	table, product, count := "", 1.0, 0.0
	for _, library := range []struct {
		name   string
		driver []string
	}{{"BullMQ", inNode}, {"graphile-worker", inNode}, {"pg-boss", inNode}, {"River", inGo}, {"watermill-sql", inGo}} {
		var cost []time.Duration
		// Each run has its own servers, which end with it, because idle ones use CPU time too.
		for i, start := range []func(*testing.T) (string, []int){startFastiForLibrary, startPostgresForLibrary} {
			t.Run(library.name+"/"+[]string{"Fasti", "PostgreSQL"}[i], func(t *testing.T) {
				dsn, pids := start(t)
				cost = append(cost, costOfJob(t, append(library.driver, library.name), dsn, pids))
			})
		}
		if len(cost) == 2 {
			ratio := float64(cost[0]) / float64(cost[1])
			table += fmt.Sprintf("| %s | %d µs | %d µs | %.2g |\n", library.name, cost[0].Microseconds(), cost[1].Microseconds(), ratio)
			product, count = product*ratio, count+1
		}
	}
	printf(t, "\n| CPU time for a job; %d waiting, %d workers, %d nodes | Fasti | PostgreSQL 18 | Quotient |\n| --- | ---: | ---: | ---: |\n%s",
		*libraryJobs, *libraryWorkers, *libraryNodes, table)
	printf(t, "| Geometric mean | | | %.2g |\n", math.Pow(product, 1/count))
}

func startFastiForLibrary(t *testing.T) (dsn string, pids []int) {
	if *libraryNodes == 1 {
		server := fastitest.Start(t, "--data", t.TempDir())
		return server.DSN(), []int{server.PID()}
	}
	spec := fastitest.NodeSpec{Args: []string{"--cache", "1GiB"}} // test clusters have a tiny cache
	cluster := fastitest.StartNodes(t, spec, spec, spec)
	fastitest.AwaitLeaders(t, cluster.DSN(), len(cluster.Nodes))
	for _, node := range cluster.Nodes {
		pids = append(pids, node.PID())
	}
	return cluster.Nodes[0].DSN(), pids
}

func startPostgresForLibrary(t *testing.T) (dsn string, pids []int) {
	start := fastitest.StartPostgresOnTCP
	if *libraryNodes > 1 {
		start = fastitest.StartReplicatedPostgres
	}
	// BullMQ has a further connection for each four workers.
	config, err := pgx.ParseConfig(start(t, "-c", fmt.Sprint("max_connections=", 2**libraryWorkers+50)))
	require.NoError(t, err)
	pids = childProcesses(t)
	require.Len(t, pids, *libraryNodes)
	address := url.URL{Scheme: "postgres", User: url.User(config.User), Host: fmt.Sprint(config.Host, ":", config.Port), Path: config.Database}
	return address.String(), pids
}

// childProcesses returns the IDs of the test's children, which are its servers unless it runs another program.
func childProcesses(t *testing.T) (pids []int) {
	lists, err := filepath.Glob("/proc/self/task/*/children")
	require.NoError(t, err)
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have ended
		for child := range strings.FieldsSeq(string(children)) {
			pid, err := strconv.Atoi(child)
			require.NoError(t, err)
			pids = append(pids, pid)
		}
	}
	return pids
}

func totalCPU(t *testing.T, servers []int) (total time.Duration) {
	for _, pid := range servers {
		total += serverCPU(t, pid)
	}
	return total
}

// costOfJob runs a driver, and returns the CPU time that the servers have used for each job, including the workers' logins.
func costOfJob(t *testing.T, driver []string, dsn string, pids []int) time.Duration {
	args := []string{dsn, strconv.Itoa(*libraryJobs), strconv.Itoa(*libraryWorkers), strconv.Itoa(int(spanFlag.Seconds()))}
	cmd := fastitest.Command(t, driver[0], append(driver[1:], args...)...)
	cmd.Stderr = t.Output()
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	readCount := func() (jobs int) {
		_, err := fmt.Fscanln(out, &jobs)
		require.NoError(t, err)
		require.Positive(t, jobs)
		return jobs
	}
	readCount()
	newSystem(t, t.Name(), dsn).exec(t, "ANALYZE") // as autovacuum would in a longer run
	before := totalCPU(t, pids)
	_, err = fmt.Fprintln(in)
	require.NoError(t, err)
	jobs := readCount()
	cost := (totalCPU(t, pids) - before) / time.Duration(jobs)
	require.NoError(t, cmd.Wait())
	return cost
}
