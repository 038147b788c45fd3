package optest

import (
	"slices"
	"syscall"
	"testing"
	"time"
)

// Beside measures f and, in turns with it, bare: loops that do the same work over the
// same vectors without an operator. It reports the medians of CPU time per row.
func Beside(b *testing.B, rows int, f, bare func()) {
	f()
	bare()
	var ours, theirs []float64
	for b.Loop() {
		ours = append(ours, cpu(b, f)/float64(rows))
		theirs = append(theirs, cpu(b, bare)/float64(rows))
	}
	slices.Sort(ours)
	slices.Sort(theirs)
	o, t := ours[len(ours)/2], theirs[len(theirs)/2]
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(o, "cpu-ns/row")
	b.ReportMetric(t, "bare-ns/row")
	b.ReportMetric(o/t, "ratio")
}

// cpu returns the CPU time of f in ns, of all threads.
func cpu(b *testing.B, f func()) float64 {
	from := CPU(b)
	f()
	return float64(CPU(b) - from)
}

// CPU returns the CPU time that the process has taken: what a busy machine does not change.
func CPU(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
