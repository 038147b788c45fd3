package vitals

import (
	"fmt"
	"os"
	"runtime/metrics"
	"syscall"
	"time"
)

// ProcessorTime returns how long the process has used its cores, in the kernel and outside it.
func ProcessorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// residentBytes returns the resident memory of the process. Without /proc, as on macOS, it returns
// the memory that the Go runtime holds.
func residentBytes() uint64 {
	if text, err := os.ReadFile("/proc/self/statm"); err == nil {
		var size, resident uint64
		if _, err := fmt.Sscan(string(text), &size, &resident); err == nil {
			return resident * uint64(os.Getpagesize())
		}
	}
	values := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(values)
	return values[0].Value.Uint64() - values[1].Value.Uint64()
}
