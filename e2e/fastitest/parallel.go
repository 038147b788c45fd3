package fastitest

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	// minOverlap tests of a process may always run at once. Further tests start only while the
	// machine has processor time to spare, up to -parallel, which Main raises to maxOverlap.
	minOverlap = 2
	maxOverlap = 6
	// idleInterval is how long the machine is watched before one further test starts. It is long
	// enough for the previous test's servers to show in the measurement.
	idleInterval = 500 * time.Millisecond
	// spareCores is how much of the machine must have been idle during that interval.
	spareCores = 0.5
)

// Parallel is t.Parallel for tests that start servers. Such tests spend much of their time waiting
// for elections, leases and timers, so more of them than cores should overlap. But servers that get
// no processor time miss their heartbeats, and their test then fails for no fault of theirs. Parallel
// therefore lets many tests overlap on an idle machine, and only two on a busy one.
//
// A test that measures time, or that needs all cores, should not call it. The duration that go test
// prints for a test includes its wait for a place.
func Parallel(t *testing.T) {
	t.Helper()
	overlapping.dismissParents(t.Name())
	t.Parallel()
	overlapping.enter(t.Name())
	t.Cleanup(func() { overlapping.leave(t.Name()) })
}

var overlapping = newGate(machineHasSpareTime)

// gate decides when the next test starts.
type gate struct {
	// hasSpareTime watches the machine for a while.
	hasSpareTime func() bool
	// head is held by the test that starts next, so that one measurement admits one test.
	head    sync.Mutex
	mu      sync.Mutex
	running map[string]bool // by the test's name
}

func newGate(hasSpareTime func() bool) *gate {
	return &gate{hasSpareTime: hasSpareTime, running: map[string]bool{}}
}

// enter returns when the named test may start.
func (g *gate) enter(name string) {
	g.head.Lock()
	defer g.head.Unlock()
	for admitted := false; !admitted; {
		admitted = g.count() < minOverlap || g.hasSpareTime()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running[name] = true
}

// dismissParents gives up the places of a subtest's parents, which only wait for it from now on. That
// must happen before the subtest waits for anything, or they could keep it from ever starting.
func (g *gate) dismissParents(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.running, func(other string, _ bool) bool { return strings.HasPrefix(name, other+"/") })
}

func (g *gate) leave(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.running, name)
}

func (g *gate) count() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.running)
}

// machineHasSpareTime waits for idleInterval, and reports whether spareCores were idle meanwhile.
func machineHasSpareTime() bool {
	began, before := time.Now(), idleTime()
	time.Sleep(idleInterval)
	return (idleTime() - before).Seconds() >= spareCores*time.Since(began).Seconds()
}

// idleTime returns for how long all cores together have been idle. It is 0 on systems other than Linux.
func idleTime() time.Duration {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0
	}
	// Waiting for the disk (the fifth number) is not counted: more tests would only wait longer.
	var user, nice, system, idle int64
	if _, err := fmt.Sscanf(string(stat), "cpu %d %d %d %d", &user, &nice, &system, &idle); err != nil {
		return 0
	}
	return time.Duration(idle) * 10 * time.Millisecond
}
