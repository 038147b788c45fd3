package models

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var (
	firstSeed   = flag.Uint64("seed", 1, "the first seed; the others follow it")
	nodeCount   = flag.Int("nodes", 1, "how many nodes the server has")
	exploreTime = flag.Duration("explore", 0, "how long each test runs consecutive seeds; by default it runs a few")
	stepCount   = flag.Int("steps", 60, "how many steps a run has")
	onlySteps   = flag.String("only", "", "run only the first seed, and only these of its steps, such as 0,7,12")
	shrinkTime  = flag.Duration("shrink", 2*time.Minute, "how long a failure may be shrunk")
)

// quickSeeds is the number of seeds that a test runs without -explore.
const quickSeeds = 3

func TestMain(m *testing.M) { fastitest.Main(m) }

// model describes one feature. All fields but actions may be nil.
type model struct {
	// setUp runs once, when the server has started.
	setUp   func()
	actions []action
	// check compares the server with the model. It runs after every step, also after those of other models.
	check func()
	// finish runs after the last step, for the checks that are too slow for every step.
	finish func()
}

// action is one kind of step. It must work in every state of its model, because shrinking drops
// the steps before it, and it may do nothing. It draws only from world.random.
type action struct {
	weight int
	run    func()
}

// newModel returns a model for one run. The server has not started yet, so the function may still
// change world.cluster.Program and world.flags.
type newModel func(*world) model

// explore runs the seeds that the flags ask for, each with a mix of the models' actions.
func explore(t *testing.T, models ...newModel) {
	fastitest.Parallel(t)
	steps, began := chosenSteps(t), time.Now()
	isOver := func(done uint64) bool {
		switch {
		case *onlySteps != "":
			return done > 0
		case *exploreTime > 0:
			return done > 0 && time.Since(began) > *exploreTime
		}
		return done == quickSeeds
	}
	done := uint64(0)
	for ; !isOver(done) && !t.Failed(); done++ {
		seed := *firstSeed + done
		try := func(steps []int) outcome { return run(t, models, seed, steps) }
		if o := try(steps); o.failure != "" {
			o = shrink(o, try, time.Now().Add(*shrinkTime))
			t.Fatalf("%s\n\nafter:\n%s\n\nRepeat it with:\n\tgo test ./e2e/histories/models -run '^%s$' -seed %d -nodes %d -only %s",
				o.failure, strings.Join(o.log, "\n"), t.Name(), seed, *nodeCount, formatSteps(o.steps))
		}
	}
	t.Logf("%d seeds from %d have run", done, *firstSeed)
}

// chosenSteps returns the numbers of the steps that each run takes.
func chosenSteps(t *testing.T) (steps []int) {
	if *onlySteps == "" {
		for step := range *stepCount {
			steps = append(steps, step)
		}
		return steps
	}
	for text := range strings.SplitSeq(*onlySteps, ",") {
		step, err := strconv.Atoi(text)
		require.NoError(t, err, "-only")
		steps = append(steps, step)
	}
	return steps
}

func formatSteps(steps []int) string {
	if len(steps) == 0 {
		return "0" // the set-up has failed, so any step will do
	}
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(steps), "[]"), " ", ",")
}

// outcome is the result of one run.
type outcome struct {
	// steps has the steps that were begun, and log what they did.
	steps []int
	log   []string
	// failure is empty if the run has passed.
	failure string
}

// run takes some steps of a seed on a new server. A model's failure does not fail the test, because
// the caller will try to shrink it first.
func run(t *testing.T, constructors []newModel, seed uint64, steps []int) (o outcome) {
	// The subtest ends the server and removes its data.
	t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
		w := &world{t: t, cluster: new(fastitest.Cluster), random: rand.New(rand.NewPCG(seed, 0))}
		var models []model
		for _, construct := range constructors {
			models = append(models, construct(w))
		}
		each := func(hook func(model) func()) {
			for _, m := range models {
				if f := hook(m); f != nil {
					f()
				}
			}
		}
		deck := newDeck(w, models)
		w.start(*nodeCount)
		o.failure = w.catch(func() {
			each(func(m model) func() { return m.setUp })
			for _, step := range steps {
				o.steps, w.random = append(o.steps, step), rand.New(rand.NewPCG(seed, uint64(step)+1))
				w.node = w.random.IntN(len(w.cluster.Nodes))
				oneOf(w, deck...).run()
				each(func(m model) func() { return m.check })
			}
			each(func(m model) func() { return m.finish })
			w.checkLogs()
		})
		o.log = w.log
	})
	return o
}

// newDeck returns the actions of one run, each as often as it should be drawn. It favours some
// actions, so that rare ones meet each other in some runs.
func newDeck(w *world, models []model) (deck []action) {
	for _, m := range models {
		for _, a := range m.actions {
			deck = append(deck, slices.Repeat([]action{a}, a.weight*oneOf(w, 1, 1, 1, 4))...)
		}
	}
	return deck
}

// shrink drops steps from a failed run for as long as it still fails: first halves, and in the end single steps.
func shrink(failed outcome, try func(steps []int) outcome, deadline time.Time) outcome {
	for size := len(failed.steps) / 2; size > 0; size /= 2 {
		for from := 0; from < len(failed.steps) && time.Now().Before(deadline); {
			fewer := slices.Delete(slices.Clone(failed.steps), from, min(from+size, len(failed.steps)))
			if len(fewer) == 0 {
				break
			}
			if o := try(fewer); o.failure != "" {
				failed = o
			} else {
				from += size
			}
		}
	}
	return failed
}

// TestShrink gives shrink a failure that needs three of sixty steps, and expects only those back.
func TestShrink(t *testing.T) {
	needed := []int{3, 17, 41}
	try := func(steps []int) outcome {
		if slices.ContainsFunc(needed, func(step int) bool { return !slices.Contains(steps, step) }) {
			return outcome{steps: steps}
		}
		return outcome{steps: steps, failure: "failed"}
	}
	all := make([]int, 60)
	for i := range all {
		all[i] = i
	}
	require.Equal(t, "3,17,41", formatSteps(shrink(try(all), try, time.Now().Add(time.Hour)).steps))
}
