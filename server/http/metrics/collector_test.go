package metrics

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/due"
)

// gather returns the gauges and counters of a scrape by their names and label values.
func gather(t *testing.T, c *Collector) map[string]float64 {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	require.NoError(t, registry.Register(c))
	families, err := registry.Gather()
	require.NoError(t, err)
	values := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			name := []string{f.GetName()}
			for _, l := range m.GetLabel() {
				name = append(name, l.GetValue())
			}
			values[strings.Join(name, " ")] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	return values
}

func TestStuckProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCollector()
		gauge, proceed := c.gauge("runs", "Runs of the probe."), make(chan error, 1)
		var runs atomic.Int64
		c.addProbe("p", func(_ context.Context, s *samples) error {
			s.add(gauge, float64(runs.Add(1)))
			return <-proceed // ignores its context, like a call that waits for the disk
		})
		proceed <- nil
		require.Equal(t, map[string]float64{"runs": 1, "fasti_probe_failed p": 0}, gather(t, c))

		// Scrapes of a stuck probe return its last result, and start no further runs.
		for range 3 {
			require.Equal(t, map[string]float64{"runs": 1, "fasti_probe_failed p": 1}, gather(t, c))
		}
		require.EqualValues(t, 2, runs.Load())
		proceed <- nil
		synctest.Wait()

		proceed <- errors.New("incomplete")
		require.Equal(t, map[string]float64{"runs": 3, "fasti_probe_failed p": 1}, gather(t, c))
		proceed <- nil
		require.Equal(t, map[string]float64{"runs": 4, "fasti_probe_failed p": 0}, gather(t, c))

		c.Close()
		require.Empty(t, gather(t, c))
	})
}

func TestQueuesAreBounded(t *testing.T) {
	c := newCollector()
	defer c.Close()
	c.wait = time.Hour
	c.addQueues(func(context.Context) (list []due.Lateness, _ error) {
		for i := range 3 * maxQueues {
			table := &schema.Table{ID: schema.TableID(i), Namespace: "public", Name: fmt.Sprintf("q\"%d", i)}
			list = append(list, due.Lateness{Database: "db", Table: table, Oldest: time.Duration(i) * time.Second, Rows: int64(1000 - i)})
		}
		return list, nil
	}, NewCounters().dueDelay)
	values := gather(t, c)
	require.Len(t, values, 2*maxQueues+2) // with the histogram and fasti_probe_failed
	require.InDelta(t, 299, values[`fasti_queue_lateness_seconds db public q"299`], 0)
	require.Contains(t, values, `fasti_queue_lateness_seconds db public q"200`)
	require.InDelta(t, 1000, values[`fasti_queue_length db public q"0`], 0)
}

// Queues of one name in two databases are two series, and a repeated series does not fail the scrape.
func TestQueuesOfOneName(t *testing.T) {
	c := newCollector()
	defer c.Close()
	c.wait = time.Hour
	table := &schema.Table{Namespace: "public", Name: "q"}
	c.addQueues(func(context.Context) ([]due.Lateness, error) {
		return []due.Lateness{{Database: "a", Table: table}, {Database: "b", Table: table}, {Database: "b", Table: table, Oldest: time.Second}}, nil
	}, NewCounters().dueDelay)
	require.Subset(t, gather(t, c), map[string]float64{"fasti_queue_lateness_seconds a public q": 0, "fasti_queue_lateness_seconds b public q": 1})
}
