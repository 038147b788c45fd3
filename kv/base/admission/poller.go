package admission

// KeepPolling lets the process notice new requests while the caller computes for a long time.
//
// Only one thread of a Go process waits for the network. When a request arrives, that thread runs the
// request's goroutine itself, and no other thread takes its place. Further requests then wait for up to
// 10 ms, even if processors are idle. Starting a goroutine wakes an idle thread, which afterwards
// waits for the network. That costs several system calls, so short statements should not call this.
func KeepPolling() {
	// Unlike runtime.Gosched, this does not put the caller behind others on a busy node.
	go func() {}()
}
