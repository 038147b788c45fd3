//go:build !linux

package socket

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"
)

// hasHungUp misses a close behind input that has not been read.
func hasHungUp(fd int) bool {
	n, _, err := unix.Recvfrom(fd, make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
	if err != nil {
		return !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EINTR)
	}
	return n == 0
}

func setUserTimeout(int, time.Duration) error { return nil }
