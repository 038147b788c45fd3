package vitals

import (
	"time"

	"github.com/dejaq/fasti/server/service/stats"
)

// Sample describes a node between two readings. Nodes exchange it as JSON, so its fields must keep
// their names.
type Sample struct {
	// Time is the end of the period, and Elapsed its measured length.
	Time    time.Time
	Elapsed time.Duration
	// Statements counts those that ended in the period, and Errors the errors sent to clients.
	Statements, Errors uint64
	// Mean and P99 are latencies of those statements, or 0 without any. P99 is an estimate.
	Mean, P99 time.Duration
	// CPU is the processor time that the process used in the period.
	CPU time.Duration
	// Memory, DiskFree and DiskSize are bytes at the end of the period.
	Memory, DiskFree, DiskSize uint64
}

// reading has the values of a node's counters and gauges at one moment.
type reading struct {
	at                         time.Time
	totals                     stats.Totals
	cpu                        time.Duration
	memory, diskFree, diskSize uint64
}

func (r *reading) since(earlier *reading) Sample {
	var ended stats.KindTotals
	for kind := range stats.NumKinds {
		now, before := &r.totals.Kinds[kind], &earlier.totals.Kinds[kind]
		ended.Count += now.Count - before.Count
		ended.Time += now.Time - before.Time
		for i := range ended.Buckets {
			ended.Buckets[i] += now.Buckets[i] - before.Buckets[i]
		}
	}
	s := Sample{
		Time: sampleTime(r.at), Elapsed: r.at.Sub(earlier.at), Statements: ended.Count,
		CPU: r.cpu - earlier.cpu, Memory: r.memory, DiskFree: r.diskFree, DiskSize: r.diskSize,
	}
	for class, n := range r.totals.Errors {
		s.Errors += n - earlier.totals.Errors[class]
	}
	if ended.Count > 0 {
		s.Mean = ended.Time / time.Duration(ended.Count)
		// No statement can have taken longer than all of them together.
		s.P99 = min(estimateQuantile(&ended, 0.99), ended.Time)
	}
	return s
}

// estimateQuantile interpolates within a bucket, as Prometheus's histogram_quantile does. Beyond
// the last bucket it returns that bucket's bound.
func estimateQuantile(k *stats.KindTotals, quantile float64) time.Duration {
	rank := quantile * float64(k.Count)
	var lower time.Duration
	for i, n := range k.Buckets {
		upper := stats.BucketBound(i)
		if rank <= float64(n) {
			return lower + time.Duration(float64(upper-lower)*rank/float64(n))
		}
		rank -= float64(n)
		lower = upper
	}
	return lower
}
