package bench

import (
	"flag"
	"fmt"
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
	crowdsFlag   = flag.Bool("crowds", false, "run TestCrowds")
	crowdsNodes  = flag.String("crowds-nodes", "1,3", "1, or 3 beside a PostgreSQL with two standbys")
	crowdsOnly   = flag.String("crowds-only", "^(jobs|held-jobs|counter|empty-polls)$", "a regular expression for the names of workloads")
	crowdsSizes  = flag.String("crowds-clients", "", "the sizes of the crowds, in place of each workload's own")
	crowdsRounds = flag.Int("crowds-rounds", 3, "runs on new servers; each figure is a median")
	crowdsPeer   = flag.Bool("crowds-postgres", true, "also measure PostgreSQL")
)

// fewClients is what each crowd is compared with.
const fewClients = 16

// crowdWorkload is a round of statements on a queue of 50,000 messages, and the sizes of its crowds.
type crowdWorkload struct {
	name string
	// setup creates the table jobs. A comment that begins with "fasti:" counts as SQL on Fasti.
	setup string
	round []string
	sizes []int
}

func crowdWorkloads() []crowdWorkload {
	const (
		columns = "CREATE TABLE jobs (id bigserial, topic int NOT NULL, due timestamptz NOT NULL, priority int DEFAULT 0, state text DEFAULT 'new', body text, "
		index   = "; CREATE INDEX ON jobs (topic, due)"
		plain   = columns + "PRIMARY KEY (id))" + index
		send    = "INSERT INTO jobs (topic, due, body) VALUES (0, now(), repeat('x', 200))"
		pick    = "SELECT id FROM jobs WHERE topic = 0 AND due <= now() ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED"
		delay   = "UPDATE jobs SET due = now() + interval '1 minute' WHERE id "
		lease   = delay + "= (" + pick + ") RETURNING id"
		remove  = "DELETE FROM jobs WHERE id = @got"
	)
	cycle := []string{send, lease, remove}
	return []crowdWorkload{
		{"jobs", plain, cycle, []int{600, 1500}},
		{"held-jobs", plain, []string{"BEGIN", pick, send, remove, "COMMIT"}, []int{300, 1500}},
		{"counter", plain, []string{"BEGIN", send, "UPDATE topics SET sent = sent + 1 WHERE id = 1", "COMMIT"}, []int{300}},
		{"empty-polls", plain, []string{delay + "IN (" + strings.Replace(pick, "topic = 0", "topic = 2 + @n % 90", 1) + ") RETURNING id"}, []int{300}},
		{"batch", plain, []string{
			"INSERT INTO jobs (topic, due, body) SELECT 0, now(), repeat('x', 200) FROM generate_series(1, 10)",
			"WITH leased AS (" + delay + "IN (" + strings.Replace(pick, "LIMIT 1", "LIMIT 10", 1) + ") RETURNING id) SELECT array_agg(id) FROM leased",
			"DELETE FROM jobs WHERE id = ANY(@got)",
		}, []int{600}},
		{"delete", plain, []string{send, "DELETE FROM jobs WHERE id = (" + pick + ") RETURNING id"}, []int{600}},
		{"priority", columns + "PRIMARY KEY (id)); CREATE INDEX ON jobs (priority DESC, id) WHERE state = 'new'", []string{
			"INSERT INTO jobs (topic, due, priority, body) VALUES (0, now(), @n % 5, repeat('x', 200))",
			"UPDATE jobs SET state = 'running' WHERE id = (SELECT id FROM jobs WHERE state = 'new' ORDER BY priority DESC, id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id",
			remove,
		}, []int{600}},
		{
			"function", plain + "; CREATE FUNCTION lease() RETURNS SETOF bigint LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY " + lease + "; END $$",
			[]string{send, "SELECT * FROM lease()", remove},
			[]int{600},
		},
		{"sliced", columns + "PRIMARY KEY (id)) /*fasti: WITH (time_column = 'due') */" + index, cycle, []int{600}},
		{
			"partitioned", columns + `PRIMARY KEY (id)) PARTITION BY HASH (id);
				CREATE TABLE even PARTITION OF jobs FOR VALUES WITH (MODULUS 2, REMAINDER 0);
				CREATE TABLE odd PARTITION OF jobs FOR VALUES WITH (MODULUS 2, REMAINDER 1)` + index,
			cycle,
			[]int{600},
		},
	}
}

// crowds returns a few clients, the patient crowds, and for the first workload a crowd that gives up.
func (w *crowdWorkload) crowds(t *testing.T) (list []crowd) {
	sizes := w.sizes
	if *crowdsSizes != "" {
		sizes = parseNumbers(t, *crowdsSizes)
	}
	for _, clients := range slices.Concat([]int{fewClients}, sizes) {
		list = append(list, crowd{w.name, clients, 30 * time.Second, w.round})
	}
	if w.name == "jobs" {
		list = append(list, crowd{"jobs, impatient", sizes[0], 300 * time.Millisecond, w.round})
	}
	return list
}

// measure gives the workload new tables, and runs each of its crowds.
func (w *crowdWorkload) measure(t *testing.T, isFasti bool, dsns []string) (results []crowdResult) {
	setup, s := w.setup, newSystem(t, "server", dsns[0])
	if isFasti {
		setup = regexp.MustCompile(`/\*fasti:(.*?)\*/`).ReplaceAllString(setup, "$1")
	}
	s.exec(t, "DROP TABLE IF EXISTS jobs, topics, bystander; DROP FUNCTION IF EXISTS lease")
	s.exec(t, setup)
	s.exec(t, `CREATE TABLE bystander (id int PRIMARY KEY, n bigint); INSERT INTO bystander VALUES (1, 0);
		CREATE TABLE topics (id int PRIMARY KEY, sent bigint); INSERT INTO topics SELECT generate_series(0, 99), 0`)
	s.exec(t, "INSERT INTO jobs (topic, due, body) SELECT 0, now(), repeat('x', 200) FROM generate_series(1, 50000)")
	s.exec(t, "ANALYZE")
	crowds := w.crowds(t)
	require.NoError(t, crowds[0].run(t, dsns, *spanFlag/4).failure, w.name) // it warms the caches
	for _, c := range crowds {
		results = append(results, c.run(t, dsns, *spanFlag))
	}
	return results
}

// TestCrowds measures how much work gets done when far more clients press on a server than it has cores.
func TestCrowds(t *testing.T) {
	gotest.Slow(t)
	if !*crowdsFlag {
		t.Skip("run by make bench NAME=crowds")
	}
	only := regexp.MustCompile(*crowdsOnly)
	workloads := slices.DeleteFunc(crowdWorkloads(), func(w crowdWorkload) bool { return !only.MatchString(w.name) })
	for _, nodes := range parseNumbers(t, *crowdsNodes) {
		// These have the results of each workload, by round and then by crowd.
		fasti, postgres := map[string][][]crowdResult{}, map[string][][]crowdResult{}
		measure := func(name string, results map[string][][]crowdResult, start func(*testing.T, int) []string) {
			require.True(t, t.Run(fmt.Sprintf("%s-%d-nodes", name, nodes), func(t *testing.T) {
				dsns := start(t, nodes)
				for _, w := range workloads {
					results[w.name] = append(results[w.name], w.measure(t, name == "Fasti", dsns))
				}
			}))
		}
		for range *crowdsRounds {
			if measure("Fasti", fasti, startCrowdedFasti); *crowdsPeer {
				measure("PostgreSQL", postgres, startCrowdedPostgres)
			}
		}
		printf(t, "\n| %d node(s) | clients | rounds/s | ÷ %d clients | ÷ PostgreSQL | p99 ÷ median | bystander, ms | ÷ PostgreSQL | failures |\n", nodes, fewClients)
		printf(t, "| --- |%s\n", strings.Repeat(" ---: |", 8))
		for _, w := range workloads {
			for i, c := range w.crowds(t) {
				printCrowd(t, c, i, fasti[w.name], postgres[w.name])
			}
		}
	}
}

// printCrowd prints the medians over the rounds of a workload's i-th crowd. Each ratio is from one round.
func printCrowd(t *testing.T, c crowd, i int, fasti, postgres [][]crowdResult) {
	column := func(rounds int, of func(round int) float64) string {
		if rounds == 0 {
			return ""
		}
		values := make([]float64, rounds)
		for round := range values {
			values[round] = of(round)
		}
		return number(median(values))
	}
	failures := 0
	for _, round := range fasti {
		failures += round[i].failures
	}
	printf(t, "| %s | %d | %s | %s | %s | %s | %s | %s | %d |\n", c.name, c.clients,
		column(len(fasti), func(r int) float64 { return fasti[r][i].rate }),
		column(len(fasti), func(r int) float64 { return fasti[r][i].rate / fasti[r][0].rate }),
		column(len(postgres), func(r int) float64 { return fasti[r][i].rate / postgres[r][i].rate }),
		column(len(fasti), func(r int) float64 { return millis(fasti[r][i].p99) / millis(fasti[r][i].median) }),
		column(len(fasti), func(r int) float64 { return millis(fasti[r][i].bystander) }),
		column(len(postgres), func(r int) float64 { return millis(fasti[r][i].bystander) / millis(postgres[r][i].bystander) }),
		failures)
}

func startCrowdedFasti(t *testing.T, nodes int) (dsns []string) {
	if nodes == 1 {
		return []string{fastitest.Start(t, "--data", t.TempDir()).DSN()}
	}
	// Test clusters have a tiny cache. This is the largest that a node gets by default.
	c := fastitest.StartNodes(t, slices.Repeat([]fastitest.NodeSpec{{Args: []string{"--cache", "4GiB"}}}, nodes)...)
	fastitest.AwaitLeaders(t, c.DSN(), nodes)
	for _, n := range c.Nodes {
		dsns = append(dsns, n.DSN())
	}
	return dsns
}

// startCrowdedPostgres returns a server that listens on TCP, like Fasti.
func startCrowdedPostgres(t *testing.T, nodes int) []string {
	flags := []string{"-c", "max_connections=2000"}
	if nodes > 1 {
		return []string{fastitest.StartReplicatedPostgres(t, flags...)}
	}
	return []string{fastitest.StartPostgresOnTCP(t, flags...)}
}
