package clock

import "golang.org/x/sys/unix"

// uptimeClock counts the time that the machine sleeps.
const uptimeClock = unix.CLOCK_BOOTTIME
