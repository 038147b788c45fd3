// Package socket reads and writes network connections without telling Go's scheduler, and finds out
// whether their other end is still there (peer.go). It also connects clients in the same process (pipe.go).
//
// Package net treats each read and write as a system call that may block. If the process was idle,
// that wakes the runtime's monitor thread, which then polls every 20 µs. A node that answers short
// requests is idle between most of them, and the monitor took a tenth of its time. Go's sockets never
// block, so Wrap makes raw system calls. It still waits for a socket in Go's poller, so deadlines and
// Close work as usual.
//
// Wrap changes nothing on other systems than Linux. Neither does it under the race detector, which
// learns from package syscall that a write happens before the read of its bytes.
package socket
