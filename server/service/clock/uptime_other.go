//go:build !linux && !darwin

package clock

import "golang.org/x/sys/unix"

// uptimeClock may leave out sleep, which then counts as a step of the clock.
const uptimeClock = unix.CLOCK_MONOTONIC
