package clock

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// Method is the name under which a node serves Clock.Answer.
	Method = "clock.compare"
	// CompareEvery is how often a node should call Clock.Compare. An answer that takes longer is ignored.
	CompareEvery = time.Second
	// tolerance is how far a clock may be from the median. It is well above the error of a reading.
	tolerance = 5 * time.Second
	// maxMissed is for how many comparisons the last reading of a silent node still counts.
	maxMissed = 60
)

// Options connect a Clock to its node.
type Options struct {
	Self schema.NodeID
	// Own is the machine's clock.
	Own func() time.Time
	// Uptime is the function of that name. If it is nil, the machine never sleeps.
	Uptime func() time.Duration
	// Last is a recent result of Clock.Memory from the node's last run, or zero.
	Last Memory
	// Others returns the other nodes of the cluster that can answer when they run.
	Others func() []schema.NodeID
	// Call is wire.Network's.
	Call func(ctx context.Context, node schema.NodeID, method string, request []byte) ([]byte, error)
}

// Clock is a node's time, checked against the other nodes. It is safe for concurrent use.
type Clock struct {
	opts Options
	// The start of watch is called the base.
	watch stopwatch
	// middle is nil without readings.
	middle atomic.Pointer[middle]
	trust  trust

	mu       sync.Mutex
	readings map[schema.NodeID]reading
}

// reading is another node's clock.
type reading struct {
	// atBase is what it would have shown at the base, in µs since the Unix epoch.
	atBase int64
	missed int
}

// middle is the range of reading.atBase in which this node's clock is the median itself. Otherwise
// the nearer end is the median. Of an even number of clocks, it is the earlier median up to to, and
// one of the two medians up to tied.
type middle struct {
	from, to, tied int64
	// others has reading.atBase of all other nodes.
	others []int64
}

// New returns a Clock that has no readings yet.
func New(o Options) *Clock {
	c := &Clock{opts: o, readings: map[schema.NodeID]reading{}}
	c.watch.start(o.Uptime)
	c.beginTrust()
	return c
}

// Now returns the machine's time, or the median of the cluster if the two are far apart. If half
// of the clocks disagree with the others, the node keeps its own. Otherwise one slow clock of two
// would backdate the new rows of both nodes.
func (c *Clock) Now() time.Time {
	m := c.middle.Load()
	if m == nil {
		return c.opts.Own()
	}
	now, _ := c.read(&middle{from: m.from, to: m.tied})
	return now
}

// Range returns the earliest and the latest time that Now returns on any node. Both err on the early
// side, by the delay of an answer. They follow a jump of another node's clock at the next comparison.
func (c *Clock) Range() (slowest, fastest time.Time) {
	m := c.middle.Load()
	elapsed := c.watch.elapsed() // first, so that a pause cannot make the result late
	now := c.Now()
	if m == nil {
		return now, now
	}
	own := now.UnixMicro() - elapsed
	median, low, high := min(max(own, m.from), m.tied), own, own
	for _, other := range m.others {
		// A node that is further from the median uses the median. A reading can be off by CompareEvery.
		if max(other-median, median-other) <= (tolerance + CompareEvery).Microseconds() {
			low, high = min(low, other), max(high, other)
		}
	}
	return now.Add(time.Duration(low-own) * time.Microsecond), now.Add(time.Duration(high-own) * time.Microsecond)
}

// Cautious is Now, except that the earlier half of the clocks wins a tie.
func (c *Clock) Cautious() time.Time {
	now, _ := c.read(c.middle.Load())
	return now
}

// Confirmed is Trusted for deleting data. It fails if this node's clock is the only one that it knows,
// although the cluster has others.
func (c *Clock) Confirmed() (time.Time, error) {
	m := c.middle.Load()
	if m == nil && len(c.opts.Others()) > 0 {
		return time.Time{}, sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "old rows stay because no other node confirms this node's clock").
			WithHint("Start the other nodes, or remove them from the cluster.")
	}
	return c.Trusted(), nil
}

// Skew returns how far the machine's clock is ahead of Cautious. It is 0 while that clock is trusted.
func (c *Clock) Skew() time.Duration {
	now, own := c.read(c.middle.Load())
	return own.Sub(now)
}

func (c *Clock) own() time.Time {
	now := c.opts.Own()
	c.watch.noticeSleep(now)
	return now
}

func (c *Clock) read(m *middle) (now, own time.Time) {
	if m == nil {
		own = c.own()
		return own, own
	}
	// The process may be paused between two lines, so the clock is read between two monotonic instants.
	before := c.watch.elapsed()
	own = c.own()
	after := c.watch.elapsed()
	switch us := own.UnixMicro(); {
	case us-after-tolerance.Microseconds() > m.to:
		return time.UnixMicro(m.to + after), own
	case us-before+tolerance.Microseconds() < m.from:
		return time.UnixMicro(m.from + after), own
	}
	return own, own
}

// Compare asks all other nodes for their clocks.
func (c *Clock) Compare(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, CompareEvery)
	defer cancel()
	others := c.opts.Others()
	var calls sync.WaitGroup
	for _, node := range others {
		calls.Go(func() {
			sent := time.Now()
			answer, err := c.opts.Call(ctx, node, Method, c.message())
			if _, r, ok := c.decode(answer); ok && err == nil && time.Since(sent) < CompareEvery {
				c.update(func() { c.readings[node] = r })
			}
		})
	}
	calls.Wait()
	c.update(func() {
		others := c.opts.Others()
		for node, r := range c.readings {
			r.missed++
			if c.readings[node] = r; r.missed > maxMissed || !slices.Contains(others, node) {
				delete(c.readings, node)
			}
		}
	})
}

// Answer is the wire.Handler of Method.
func (c *Clock) Answer(_ context.Context, request []byte) ([]byte, error) {
	node, r, ok := c.decode(request)
	if !ok {
		return nil, wire.ErrCorrupt
	}
	// The request's delay is unknown, so it only serves as a first reading. With it, both of two nodes
	// that start one after the other have a reading before they elect a manager.
	c.update(func() {
		if _, known := c.readings[node]; !known {
			c.readings[node] = r
		}
	})
	return c.message(), nil
}

// update calls change, which may modify the readings, and computes their middle.
func (c *Clock) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	if len(c.readings) == 0 {
		c.middle.Store(nil)
		return
	}
	sorted := []int64{math.MinInt64, math.MaxInt64}
	for _, r := range c.readings {
		sorted = append(sorted, r.atBase)
	}
	slices.Sort(sorted)
	earlier, later := len(c.readings)/2, (len(c.readings)+1)/2 // so many clocks are before each median
	c.middle.Store(&middle{sorted[earlier], sorted[earlier+1], sorted[later+1], sorted[1 : len(sorted)-1]})
}

func (c *Clock) message() []byte {
	return binary.AppendVarint(binary.AppendUvarint(nil, uint64(c.opts.Self)), c.own().UnixMicro())
}

func (c *Clock) decode(message []byte) (schema.NodeID, reading, bool) {
	node, n := binary.Uvarint(message)
	if n <= 0 || node > math.MaxUint16 {
		return 0, reading{}, false
	}
	us, n := binary.Varint(message[n:])
	return schema.NodeID(node), reading{atBase: us - c.watch.elapsed()}, n > 0
}
