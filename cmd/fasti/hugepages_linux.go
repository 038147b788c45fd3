package main

import (
	"runtime/debug"
	"syscall"
)

// adviseHugePages asks Linux to back the next so many bytes of the heap with huge pages. A queue's
// lookups are scattered over the cache, and with small pages most of them miss the TLB.
//
// Go has no option for this. But the runtime never unmaps its heap, so advice for a block of memory
// still holds when the block has been freed and is reused. The block is never touched, so it takes no memory.
func adviseHugePages(bytes int64) {
	// In a small heap, partly used huge pages would waste more than they gain.
	const minBytes, blockBytes = 512 << 20, 16 << 20
	if bytes < minBytes {
		return
	}
	// The runtime clears a block that overlaps used memory, so the blocks are small.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for range bytes / blockBytes {
		_ = syscall.Madvise(make([]byte, min(bytes, blockBytes)), syscall.MADV_HUGEPAGE) // the kernel may lack huge pages
	}
	debug.FreeOSMemory()
}
