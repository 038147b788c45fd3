package socket

import (
	"time"

	"golang.org/x/sys/unix"
)

// hasHungUp also notices a close behind input that has not been read.
func hasHungUp(fd int) bool {
	events := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
	n, err := unix.Poll(events, 0)
	return err == nil && n > 0 // errors and hang-ups are reported without being asked for
}

func setUserTimeout(fd int, d time.Duration) error {
	return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
}
