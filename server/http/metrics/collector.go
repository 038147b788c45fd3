package metrics

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// scrapeWait is how long a scrape waits for the probes.
	scrapeWait = time.Second
	// probeTimeout ends a probe that waits for another node.
	probeTimeout = 10 * time.Second
)

// Collector is a prometheus.Collector of a node's metrics.
type Collector struct {
	descs []*prometheus.Desc
	// readers take their values from memory, and never wait.
	readers     []func(*samples)
	probes      []*probe
	probeFailed family
	wait        time.Duration

	ctx     context.Context // ends when Close begins
	cancel  context.CancelFunc
	running sync.WaitGroup // of the probes
	// mu is held for reading during a scrape, so that Close can wait for the scrapes.
	mu sync.RWMutex
}

func newCollector() *Collector {
	c := &Collector{wait: scrapeWait}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.probeFailed = c.gauge("fasti_probe_failed", "1 if a probe failed or was too slow, so that its metrics are incomplete or old.", "probe")
	return c
}

// Close waits until nothing reads the node any more. Later scrapes get no metrics.
func (c *Collector) Close() {
	c.cancel()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running.Wait()
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range c.descs {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(out chan<- prometheus.Metric) {
	// A repeated series would fail the scrape of a program that has this Collector in its own registry.
	seen := map[series]bool{}
	for _, m := range c.scrape() {
		if s, ok := m.(labelled); ok {
			if seen[s.series] {
				continue
			}
			seen[s.series] = true
		}
		out <- m
	}
}

func (c *Collector) scrape() (all samples) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.ctx.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.wait)
	defer cancel()
	done := make([]<-chan struct{}, len(c.probes))
	for i, p := range c.probes {
		done[i] = p.start(c.ctx, &c.running)
	}
	for _, read := range c.readers {
		read(&all)
	}
	for _, d := range done {
		select {
		case <-d:
		case <-ctx.Done():
		}
	}
	for i, p := range c.probes {
		last, ok := p.result(done[i])
		all = append(all, last...)
		all.add(c.probeFailed, oneIf(!ok), p.name)
	}
	return all
}

// probe measures something that may take long. It runs only on demand, and only once at a time, so
// scrapes do not pile up behind a probe that is stuck.
type probe struct {
	name    string
	measure func(context.Context, *samples) error

	mu     sync.Mutex
	done   chan struct{} // of the run in progress, nil if there is none
	last   samples
	failed bool
}

// start returns a channel that is closed when the present run has ended. It starts one if necessary.
func (p *probe) start(ctx context.Context, running *sync.WaitGroup) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.done == nil {
		p.done = make(chan struct{})
		running.Go(func() { p.run(ctx) })
	}
	return p.done
}

func (p *probe) run(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var measured samples
	err := p.measure(ctx, &measured)
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.done)
	p.done, p.last, p.failed = nil, measured, err != nil
}

// result returns the samples of the last run that has ended. ok is false if that run failed, or if
// the run to which done belongs is still in progress.
func (p *probe) result(done <-chan struct{}) (last samples, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last, !p.failed && p.done != done
}

// family is a metric with all values of its labels.
type family struct {
	desc      *prometheus.Desc
	valueType prometheus.ValueType
}

func (c *Collector) describe(name, help string, labels ...string) *prometheus.Desc {
	desc := prometheus.NewDesc(name, help, labels, nil)
	c.descs = append(c.descs, desc)
	return desc
}

func (c *Collector) gauge(name, help string, labels ...string) family {
	return family{c.describe(name, help, labels...), prometheus.GaugeValue}
}

func (c *Collector) counter(name, help string, labels ...string) family {
	return family{c.describe(name, help, labels...), prometheus.CounterValue}
}

func (c *Collector) addReader(read func(*samples)) { c.readers = append(c.readers, read) }

func (c *Collector) addProbe(name string, measure func(context.Context, *samples) error) {
	c.probes = append(c.probes, &probe{name: name, measure: measure})
}

// samples are the values of one scrape.
type samples []prometheus.Metric

// series identifies a metric with the values of its labels.
type series struct {
	desc   *prometheus.Desc
	labels string
}

// labelled is a value that knows its series.
type labelled struct {
	prometheus.Metric
	series series
}

// add appends a value. It leaves out a value whose label is not UTF-8, which would fail the scrape.
func (s *samples) add(f family, value float64, labels ...string) {
	if m, err := prometheus.NewConstMetric(f.desc, f.valueType, value, labels...); err == nil {
		*s = append(*s, labelled{m, series{f.desc, strings.Join(labels, "\x00")}})
	}
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
