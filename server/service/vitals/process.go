package vitals

import (
	"fmt"
	"os"
	"runtime/metrics"
)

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
