package cluster

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/live"
)

var stormFlag = flag.Duration("storm", 0, "for how long TestStorm runs; also enables the slow tests of single faults")

var stormNodes = flag.Int("storm-nodes", 7, "the most nodes that TestStorm runs, for a machine that cannot carry seven")

var onlyFaults = flag.String("storm-faults", "", "a regular expression that selects the faults of TestStorm by name")

func skipUnlessStorm(t *testing.T) {
	if *stormFlag == 0 {
		t.Skip("slow; make cluster-storm runs it")
	}
}

// fault is a kind of harm that is done to one node, or to the link between two.
type fault struct {
	name string
	// onLink is true if the fault touches the peer as well as the victim.
	onLink bool
	// begin starts the fault and returns the function that ends it.
	begin func(w *workload, victim, peer *member) (end func())
}

var faults = []fault{
	{"kill -9", false, func(w *workload, victim, _ *member) func() {
		victim.Kill()
		return func() { victim.Restart(w.t) }
	}},
	{"SIGSTOP", false, func(w *workload, victim, _ *member) func() {
		require.NoError(w.t, victim.Signal(syscall.SIGSTOP))
		return func() { require.NoError(w.t, victim.Signal(syscall.SIGCONT)) }
	}},
	{"two-way cut of a node", false, cutNode(twoWay)},
	{"one-way cut of a node", false, cutNode(oneWay)},
	{"two-way cut of a link", true, cutLink(twoWay)},
	{"one-way cut of a link", true, cutLink(oneWay)},
	{"stalled disk", false, sicken("stalled", "the disk stalls")},
	{"clock ahead", false, sicken("ahead", "clock differs")},
	{"full disk", false, sicken("full", "the disk is nearly full")},
	{"clock behind", false, sicken("behind", "clock differs")},
	{"slow disk", false, sicken("slow", "the disk is slow")},
	{"corrupt files", false, corruptFiles},
}

// cutShape chooses how a link breaks. It returns a description, and the cuts for a link.
type cutShape func() (string, func(victim, peer *fastitest.ClusterNode) []fastitest.Cut)

func twoWay() (string, func(victim, peer *fastitest.ClusterNode) []fastitest.Cut) {
	return "both ways", func(victim, peer *fastitest.ClusterNode) []fastitest.Cut {
		return []fastitest.Cut{{From: victim, To: peer}, {From: peer, To: victim}}
	}
}

func oneWay() (string, func(victim, peer *fastitest.ClusterNode) []fastitest.Cut) {
	inbound, firewall := rand.IntN(2) == 0, rand.IntN(2) == 0
	return fmt.Sprintf("inbound=%t firewall=%t", inbound, firewall), func(from, to *fastitest.ClusterNode) []fastitest.Cut {
		if inbound {
			from, to = to, from
		}
		return []fastitest.Cut{{From: from, To: to, Firewall: firewall}}
	}
}

func cutNode(shape cutShape) func(*workload, *member, *member) func() {
	return func(w *workload, victim, _ *member) func() { return w.cut(shape, victim, w.cluster.Nodes...) }
}

func cutLink(shape cutShape) func(*workload, *member, *member) func() {
	return func(w *workload, victim, peer *member) func() { return w.cut(shape, victim, peer.ClusterNode) }
}

// cut breaks the links between victim and peers, and returns the function that heals them.
func (w *workload) cut(shape cutShape, victim *member, peers ...*fastitest.ClusterNode) (heal func()) {
	description, link := shape()
	w.t.Logf("  cut: %s", description)
	var cuts []fastitest.Cut
	for _, peer := range peers {
		if peer != victim.ClusterNode {
			cuts = append(cuts, link(victim.ClusterNode, peer)...)
		}
	}
	w.cluster.SetCuts(cuts...)
	return func() { w.cluster.SetCuts() }
}

// strike lets a fault last for the given time, and waits until every node commits again. It returns
// how long it took from the start of the fault until a new insert had committed through every
// untouched node, and the longest time without an insert on one of them. Both include a client's pause.
func (w *workload) strike(f fault, victim, peer *member, length time.Duration) (resumed, stall time.Duration) {
	touched, name := []*member{victim}, fmt.Sprint(victim.id)
	if f.onLink {
		touched, name = append(touched, peer), fmt.Sprint(victim.id, " and ", peer.id)
	}
	w.t.Logf("%s %s: node %s, for %v", time.Now().Format("15:04:05.000"), f.name, name, length.Round(100*time.Millisecond))
	witness := victim.Connect(w.t)
	for _, m := range touched {
		m.phase.Add(1)
	}
	logs := w.followLogs()
	end := f.begin(w, victim, peer)
	began := time.Now()
	time.Sleep(length)

	// The victim's usual reader has been stuck since the fault began. This read asks for a write
	// that the victim has missed, and reaches it while it still believes that it leads its groups.
	var reading sync.WaitGroup
	defer reading.Wait()
	reading.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), hangAfter)
		defer cancel()
		_ = w.read(ctx, witness, victim) // it may fail, but read reports a wrong answer
		_ = witness.Close(ctx)
	})
	time.Sleep(50 * time.Millisecond)
	end()
	ended := time.Now()

	w.awaitProgress()
	for _, m := range w.members {
		if slices.Contains(touched, m) {
			m.phase.Add(1)
		} else {
			resumed = max(resumed, w.awaitInsert(m, began).Sub(began))
			stall = max(stall, w.longestStall(m, began))
		}
	}
	w.t.Logf("  writes resumed after %v; longest stall %v; all nodes work %v after the fault's end",
		resumed.Round(10*time.Millisecond), stall.Round(10*time.Millisecond), time.Since(ended).Round(10*time.Millisecond))
	if stall > slowResume {
		w.t.Logf("  the nodes logged:\n%s", logs())
	}
	return resumed, stall
}

// slowResume is the time without writes from which the test shows the nodes' logs.
const slowResume = 5 * time.Second

// followLogs returns a function that returns what the nodes have logged since, in order of time.
func (w *workload) followLogs() func() string {
	seen := map[*fastitest.Server]int{}
	for _, n := range w.cluster.Nodes {
		seen[n.Server] = len(n.Log())
	}
	return func() string {
		var lines []string
		for _, n := range w.cluster.Nodes {
			for line := range strings.Lines(n.Log()[seen[n.Server]:]) {
				lines = append(lines, strings.Replace(line, " ", fmt.Sprintf(" on=%d ", n.ID), 1))
			}
		}
		slices.Sort(lines) // they begin with the time
		return strings.Join(lines, "")
	}
}

// TestStorm grows a cluster from three nodes to five and seven, and shrinks it to four. Meanwhile
// one fault follows another, and clients on every node run transfers, inserts, COPY and queue claims.
// Shards move, merge and close all the time, a continuous aggregate is refreshed, and backups are taken.
// Consumers that never poll must get every message of a queue. No acknowledged write may be lost or
// doubled, no read may be stale, and connections to untouched nodes must stay open.
func TestStorm(t *testing.T) {
	gotest.Slow(t)
	skipUnlessStorm(t)
	wanted := regexp.MustCompile(*onlyFaults)
	faults := slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return !wanted.MatchString(f.name) })
	require.NotEmpty(t, faults)
	w := startWorkload(t, startSickCluster(t), 200*time.Millisecond)
	defer w.stop()
	checkCanaries := w.plantCanaries()
	stopChores, checkChores := w.startChores()
	w.awaitProgress()

	resumed, stalls := map[string][]time.Duration{}, map[string][]time.Duration{}
	started := processes{}
	next, began := rand.IntN(len(faults)), time.Now()
	for _, stage := range []struct {
		size  int
		until float64 // as a share of the storm's length
	}{{3, 0.1}, {5, 0.65}, {7, 0.8}, {4, 1}} {
		stage.size = min(stage.size, *stormNodes)
		t.Logf("%s the cluster goes to %d nodes", time.Now().Format("15:04:05.000"), stage.size)
		w.resize(stage.size) // the next faults hit while replicas move
		for first := true; !t.Failed() && (first || time.Since(began).Seconds() < stage.until*stormFlag.Seconds()); first = false {
			time.Sleep(500*time.Millisecond + rand.N(2*time.Second))
			f := faults[next%len(faults)]
			next++
			// Every fault outlasts an election, and some also outlast the victim's lease.
			length := 3500*time.Millisecond + rand.N(2*time.Second)
			if rand.IntN(3) == 0 {
				length += live.LeaseTTL
			}
			victim, peer := w.chooseVictims()
			if victim.id == embeddedNode && (strings.Contains(f.name, "disk") || strings.Contains(f.name, "clock")) {
				victim, peer = peer, victim // package embedded has no hooks for these
			}
			started.add(w.cluster)
			after, stall := w.strike(f, victim, peer, length)
			for _, name := range []string{f.name, "all"} {
				resumed[name], stalls[name] = append(resumed[name], after), append(stalls[name], stall)
			}
		}
	}
	stopChores()
	w.awaitSettled()
	checkChores()
	w.audit()
	started.add(w.cluster)
	w.auditAging(started)
	checkCanaries()
	w.checkDirectories()

	summarize := func(times []time.Duration) string {
		slices.Sort(times)
		return fmt.Sprintf("median %5.2f s, worst %5.2f s", times[len(times)/2].Seconds(), times[len(times)-1].Seconds())
	}
	for _, name := range slices.Sorted(maps.Keys(resumed)) {
		t.Logf("%-21s %2d faults; writes resumed: %s; longest stall: %s", name, len(resumed[name]), summarize(resumed[name]), summarize(stalls[name]))
	}
}

// chooseVictims returns two different members. The first is the manager more often than by chance.
func (w *workload) chooseVictims() (victim, peer *member) {
	order := slices.Clone(w.members)
	rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	manager := w.cluster.Manager(w.t) + 1
	if i := slices.IndexFunc(order, func(m *member) bool { return m.id == manager }); i > 0 && rand.IntN(4) == 0 {
		order[0], order[i] = order[i], order[0]
	}
	w.t.Logf("node %d is the manager", manager)
	return order[0], order[1]
}
