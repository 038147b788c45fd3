package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/internal/gotest"
)

var (
	seeds = flag.Uint64("seeds", 0, "how many worlds TestSeeds runs so that they replay; 0: two that do not")
	seed  = flag.Uint64("seed", 1, "the first of their seeds")
)

const (
	// replayEvery says which seeds run twice, to see that they replay.
	replayEvery = 50
	// worldTimeout is the real time after which a world, which takes half a second, counts as hung.
	worldTimeout = 3 * time.Minute
	// outcome stands before the counts in what a world prints.
	outcome = "outcome: "
)

// TestSeeds runs worlds in which the seed decides everything, each in a process of its own, on all cores.
//
// That needs a changed Go runtime, and compiling everything with it takes minutes. Without -seeds, the
// test therefore runs one world of each kind in this very program, where Go schedules the goroutines.
func TestSeeds(t *testing.T) {
	gotest.Slow(t)
	var sum counts
	if *seeds == 0 {
		program, err := os.Executable()
		require.NoError(t, err)
		for s := uint64(simWorlds + 1); s <= simWorlds+2; s++ {
			c, err := runSeed(program, s)
			require.NoError(t, err, "seed %d", s)
			sum.add(&c)
		}
	} else {
		var err error
		sum, err = runSeeds(t, build(t, ".", withTurns(t, map[string]string{})), *seed, *seeds)
		require.NoError(t, err)
	}
	sum.Trace = 0
	t.Logf("%+v", sum)
	require.Positive(t, sum.Commits, "the worlds had no history to check")
}

// runSeeds has a program of this package run n worlds, or until one fails.
func runSeeds(t *testing.T, program string, first, n uint64) (sum counts, err error) {
	var mu sync.Mutex
	g, ctx := errgroup.WithContext(t.Context())
	g.SetLimit(runtime.GOMAXPROCS(0))
	for s := first; s < first+n && ctx.Err() == nil; s++ {
		g.Go(func() error {
			c, err := runSeed(program, s)
			if err == nil && s%replayEvery < 2 { // one of each kind
				var again counts
				if again, err = runSeed(program, s); err == nil && again != c {
					t.Errorf("seed %d does not replay: %+v, then %+v", s, c, again)
				}
			}
			if err != nil {
				return fmt.Errorf("make sim SEEDS=1 SEED=%d\n%w", s, err)
			}
			mu.Lock()
			defer mu.Unlock()
			sum.add(&c)
			if s%1000 == 0 {
				t.Logf("at seed %d", s)
			}
			return nil
		})
	}
	err = g.Wait()
	return sum, err
}

// runSeed has it run one.
func runSeed(program string, seed uint64) (c counts, err error) {
	cmd := exec.Command(program, "-test.run", "^TestWorld$", "-test.timeout", worldTimeout.String())
	// The number of processors decides on that of raft's workers.
	cmd.Env = append(os.Environ(), fmt.Sprint("SIM_SEED=", seed), "GOMAXPROCS=1")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return c, fmt.Errorf("%w\n%s", err, out)
	}
	_, line, _ := strings.Cut(string(out), outcome)
	err = json.NewDecoder(strings.NewReader(line)).Decode(&c)
	return c, err
}

// TestWorld is such a process.
func TestWorld(t *testing.T) {
	gotest.Slow(t)
	text, ok := os.LookupEnv("SIM_SEED")
	if !ok {
		t.Skip("TestSeeds runs it")
	}
	s, err := strconv.ParseUint(text, 10, 64)
	require.NoError(t, err)
	debug.SetGCPercent(400)          // worlds are small and short
	cryptotest.SetGlobalRandom(t, s) // raft draws its timeouts from there
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, s)
		w.run()
		fmt.Print(outcome)
		require.NoError(t, json.NewEncoder(os.Stdout).Encode(w.counts))
	})
}

// withTxn reports whether the clients of a seed's world speak to package txn.
func withTxn(seed uint64) bool { return seed%2 == 1 }
