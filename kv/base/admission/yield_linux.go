package admission

import "syscall"

// yieldThread makes a raw call, so that the Go runtime treats it like any preemption and wakes no other thread.
func yieldThread() { _, _, _ = syscall.RawSyscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) }
