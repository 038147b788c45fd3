package clock

import "golang.org/x/sys/unix"

// uptimeClock is mach_continuous_time, which counts the time that the machine sleeps.
const uptimeClock = unix.CLOCK_MONOTONIC_RAW
