package vitals

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/server/service/stats"
)

const (
	// interval is the time between two samples, and window the time for which they are kept.
	interval = 10 * time.Second
	window   = time.Hour
	// tolerance is how early a reading may be for its sample. It is also the shortest time between
	// two readings.
	tolerance = time.Second
)

// Sources are the parts of a node that a History reads. They must not wait for a disk or a network.
type Sources struct {
	Statements func() stats.Totals
	// Disk returns zeros for a node in memory.
	Disk func() (free, size uint64)
}

func (s Sources) read() *reading {
	r := &reading{at: time.Now(), totals: s.Statements(), cpu: admission.ProcessorTime(), memory: residentBytes()}
	r.diskFree, r.diskSize = s.Disk()
	return r
}

// History holds the samples of one node. The zero value is empty. It is safe for concurrent use.
type History struct {
	mu sync.Mutex
	// samples has distinct, ascending times within one window, so it has at most 360 elements.
	samples []Sample
}

// Job returns the background job that takes the samples.
func (h *History) Job(from Sources) background.Job {
	last := from.read()
	untilNext := func() time.Duration { return sampleTime(last.at).Add(interval).Sub(last.at) }
	sample := func(ctx context.Context) {
		next := from.read()
		h.add(next.since(last))
		last = next
		background.RunAgainIn(ctx, untilNext())
	}
	return background.Job{Name: "node_history", Class: admission.Vital, Every: interval, Delay: untilNext(), Run: background.Do(sample)}
}

// sampleTime returns a multiple of interval, so that the samples of all nodes line up.
func sampleTime(readAt time.Time) time.Time { return readAt.Add(tolerance).Truncate(interval) }

func (h *History) add(s Sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples = append(slices.DeleteFunc(h.samples, func(old Sample) bool {
		age := s.Time.Sub(old.Time)
		return age >= window || age <= 0 // the latter after the clock was set back
	}), s)
}

// Samples returns a copy of the samples, oldest first.
func (h *History) Samples() []Sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.samples)
}
