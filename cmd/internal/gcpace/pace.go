package gcpace

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	// defaultPercent is Go's own GOGC.
	defaultPercent = 100
	// minGarbage is always allowed, because more frequent collections of a small heap would save little.
	minGarbage = 256 << 20
)

// Start paces the collector for a cache of so many bytes until the process ends. It does nothing if the
// GOGC variable is set.
func Start(cache int64) {
	if os.Getenv("GOGC") == "" {
		adjustAfterCollection(cache, defaultPercent)
	}
}

// adjustAfterCollection sets GOGC after the next collection, and after each later one.
func adjustAfterCollection(cache int64, current int) {
	// The cleanup of an unreachable object is Go's only notice of a collection. The object is a pointer,
	// because small objects without pointers are freed only together with their neighbours.
	runtime.AddCleanup(new(*byte), func(current int) {
		wanted := percentFor(int64(readMetric("/gc/heap/live:bytes")), cache)
		if wanted != current { // a change stops all goroutines for a moment
			debug.SetGCPercent(wanted)
		}
		adjustAfterCollection(cache, wanted)
	}, current)
}

// percentFor returns the GOGC for a heap with so many live bytes.
func percentFor(live, cache int64) int {
	// The heap may always grow to 7/4 of the cache, which leaves room for the program's code and for
	// fragmentation within twice the cache. A larger heap has other data too, which may double as usual.
	garbage := max(cache*7/4-live, live-cache*3/4, minGarbage)
	if garbage >= live {
		return defaultPercent
	}
	return int(garbage * defaultPercent / live)
}

func readMetric(name string) uint64 {
	samples := []metrics.Sample{{Name: name}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()
}
