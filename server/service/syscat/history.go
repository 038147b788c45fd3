package syscat

import (
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
)

const historyColumns = "node_id int4, time timestamptz, statements_per_second float8, errors_per_second float8, mean_ms float8, p99_ms float8, " +
	"cpu_cores float8, memory_bytes int8, disk_free_bytes int8, disk_size_bytes int8"

// historyRows are the rows of fasti.node_history. Every role may read them, because /metrics serves
// the same figures without a login.
func (r *Reader) historyRows(e *emitter) error {
	nodes, silent := r.monitor.Histories(r.q.Go)
	r.warnOfSilent(silent)
	for _, n := range nodes {
		for _, s := range n.Samples {
			perSecond := func(amount float64) vector.Datum { return vector.FloatDatum(amount / s.Elapsed.Seconds()) }
			latency := func(d time.Duration) vector.Datum {
				return orNull(s.Statements == 0, vector.FloatDatum(float64(d)/float64(time.Millisecond)))
			}
			e.add(number(n.Node), timestamp(s.Time), perSecond(float64(s.Statements)), perSecond(float64(s.Errors)), latency(s.Mean), latency(s.P99),
				perSecond(s.CPU.Seconds()), s.Memory, orNull(s.DiskSize == 0, number(s.DiskFree)), orNull(s.DiskSize == 0, number(s.DiskSize)))
		}
	}
	return nil
}
