package wal

import "syscall"

// direct turns O_DIRECT on or off. A file system without O_DIRECT keeps using the page cache.
func direct(fd uintptr, on bool) {
	flags, _, err := syscall.Syscall(syscall.SYS_FCNTL, fd, syscall.F_GETFL, 0)
	if err != 0 {
		return
	}
	if flags &^= syscall.O_DIRECT; on {
		flags |= syscall.O_DIRECT
	}
	_, _, _ = syscall.Syscall(syscall.SYS_FCNTL, fd, syscall.F_SETFL, flags)
}
