package bench

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	workdayFlag     = flag.Bool("workday", false, "run TestWorkday")
	workdayNodes    = flag.String("workday-nodes", "1,3", "the sizes of the clusters, 1 or 3")
	workdayBacklog  = flag.Int("workday-backlog", 1_000_000, "waiting messages")
	workdayHistory  = flag.Int("workday-history", 2_000_000, "old readings")
	workdayRows     = flag.String("workday-rows", "300000", "the rows of a chore; with a list, the longest waits of the sizes are compared")
	workdayRest     = flag.Duration("workday-rest", 30*time.Second, "idle time after the load")
	workdaySpan     = flag.Duration("workday-span", 20*time.Second, "the least time for which a chore is watched")
	workdayRounds   = flag.Int("workday-rounds", 1, "runs on new servers; the ratios are those of the medians")
	workdaySlice    = flag.String("workday-slice", "", "slices Fasti's queue by its due time, with a width such as 15m")
	workdayChores   = flag.String("workday-chores", "usual", "the names of chores, or of the lists usual and further")
	workdayPostgres = flag.Bool("workday-postgres", true, "also measure PostgreSQL")
)

// TestWorkday measures how long the clients of a broker and a dashboard wait during an operator's chores.
// The systems run one after the other, so that the background work of one does not delay the other.
func TestWorkday(t *testing.T) {
	gotest.Slow(t)
	if !*workdayFlag {
		t.Skip("run by make bench NAME=workday")
	}
	chores, sizes := chooseChores(t, *workdayChores), parseNumbers(t, *workdayRows)
	for _, nodes := range parseNumbers(t, *workdayNodes) {
		require.Contains(t, []int{1, 3}, nodes)
		var first dayResults
		for _, rows := range sizes {
			var fasti, postgres dayResults
			measure := func(name string, results *dayResults, open func(*testing.T, int) string) {
				t.Run(fmt.Sprintf("%s-%d-nodes-%d-rows", name, nodes, rows), func(t *testing.T) {
					day := &workday{t: t, dsn: open(t, nodes), isFasti: results == &fasti, nodes: nodes, rows: rows}
					*results = append(*results, day.run(chores))
				})
			}
			for range *workdayRounds {
				if measure("Fasti", &fasti, startWorkdayFasti); *workdayPostgres {
					measure("PostgreSQL", &postgres, startWorkdayPostgres)
				}
			}
			require.NotEmpty(t, fasti)
			printf(t, "\n| %d node(s), chores of %d rows | measured | compared with | ratio |\n| --- | ---: | ---: | ---: |\n", nodes, rows)
			printWorkdayRatios(t, chores, fasti, postgres)
			if first == nil {
				first = fasti
			} else {
				printQuotient(t, fmt.Sprintf("longest wait ÷ with %d rows", sizes[0]), fasti.median(longestWait), first.median(longestWait))
			}
		}
	}
}

func parseNumbers(t *testing.T, list string) (numbers []int) {
	for word := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(word)
		require.NoError(t, err)
		numbers = append(numbers, n)
	}
	return numbers
}

func startWorkdayFasti(t *testing.T, nodes int) string {
	if nodes == 1 {
		return fastitest.Start(t, "--data", t.TempDir(), "--max-memory", "1GiB").DSN()
	}
	// Test clusters have a small cache. This one is the default for that memory.
	c := fastitest.StartNodes(t, slices.Repeat([]fastitest.NodeSpec{{Args: []string{"--max-memory", "1GiB", "--cache", "256MiB"}}}, nodes)...)
	fastitest.AwaitLeaders(t, c.DSN(), nodes)
	return c.Nodes[0].DSN()
}

func startWorkdayPostgres(t *testing.T, nodes int) string {
	flags := []string{"-c", "shared_buffers=256MB"}
	if slices.ContainsFunc(chooseChores(t, *workdayChores), func(c chore) bool { return c.name == "feed" }) {
		flags = append(flags, "-c", "wal_level=logical")
	}
	if nodes == 1 {
		return fastitest.StartPostgres(t, flags...)
	}
	return fastitest.StartReplicatedPostgres(t, flags...)
}

// choreResult is what one chore has cost. A chore that only Fasti has takes no time, so that the sums compare.
type choreResult struct{ took, longestWait, producersMedian time.Duration }

// dayResult has the chores of a run by name, and dayResults has the rounds.
type (
	dayResult  map[string]choreResult
	dayResults []dayResult
)

func (r dayResults) median(of func(dayResult) time.Duration) time.Duration {
	var values []time.Duration
	for _, day := range r {
		values = append(values, of(day))
	}
	return median(values)
}

func longestWait(day dayResult) (wait time.Duration) {
	for _, c := range day {
		wait = max(wait, c.longestWait)
	}
	return wait
}

func timeOfChores(day dayResult) (sum time.Duration) {
	for _, c := range day {
		sum += c.took
	}
	return sum
}

func printQuotient(t *testing.T, what string, a, b time.Duration) {
	printf(t, "| %s | %s ms | %s ms | %.2f |\n", what, number(millis(a)), number(millis(b)), float64(a)/float64(b))
}

func printWorkdayRatios(t *testing.T, chores []chore, fasti, postgres dayResults) {
	producers := func(name string) time.Duration {
		return fasti.median(func(day dayResult) time.Duration { return day[name].producersMedian })
	}
	if before, after := producers("nothing"), producers("nothing-again"); before > 0 && after > 0 {
		printQuotient(t, "producers' median in nothing-again ÷ in nothing", after, before)
	}
	longest := func(name string) time.Duration {
		return fasti.median(func(day dayResult) time.Duration { return day[name].longestWait })
	}
	for _, other := range []string{"nothing", "retention"} {
		if with, without := longest("archive"), longest(other); with > 0 && without > 0 {
			printQuotient(t, "longest wait in archive ÷ in "+other, with, without)
		}
	}
	if len(postgres) == 0 {
		return
	}
	printQuotient(t, "longest wait ÷ PostgreSQL's", fasti.median(longestWait), postgres.median(longestWait))
	printQuotient(t, "time of all chores ÷ PostgreSQL's", fasti.median(timeOfChores), postgres.median(timeOfChores))
	worst, own, theirs := "", time.Duration(0), time.Second
	for _, c := range chores {
		took := func(day dayResult) time.Duration { return day[c.name].took }
		if a, b := fasti.median(took), postgres.median(took); a > 2*time.Second && a.Seconds()/b.Seconds() > own.Seconds()/theirs.Seconds() {
			worst, own, theirs = c.name, a, b
		}
	}
	if worst != "" {
		printQuotient(t, "time of the worst chore over two seconds ("+worst+") ÷ PostgreSQL's", own, theirs)
	}
}
