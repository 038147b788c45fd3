package socket

import (
	"errors"
	"net"
	"syscall"
	"time"
)

// Wrapper is a connection that passes its bytes through another one.
type Wrapper interface {
	// Unwrap returns that connection.
	Unwrap() net.Conn
}

func unwrap(c net.Conn) net.Conn {
	for {
		w, ok := c.(Wrapper)
		if !ok {
			return c
		}
		c = w.Unwrap()
	}
}

// control calls f with the file descriptor of a connection, unless that is no socket.
func control(c net.Conn, f func(fd int) error) error {
	socket, ok := unwrap(c).(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var failure error
	err = raw.Control(func(fd uintptr) { failure = f(int(fd)) })
	return errors.Join(err, failure)
}

// IsPeerGone reports whether the other end has closed a connection, or has failed its keepalive probes.
// It consumes no input and does not block. Any goroutine may call it.
func IsPeerGone(c net.Conn) (isGone bool) {
	if p, ok := unwrap(c).(*pipeEnd); ok {
		return p.isPeerGone()
	}
	_ = control(c, func(fd int) error { // it fails only if this end is closed
		isGone = hasHungUp(fd)
		return nil
	})
	return isGone
}

// Probes says how the kernel finds out that the other end of a TCP connection has vanished. A field that
// is 0 has its default.
type Probes struct {
	// After Idle without traffic, the kernel sends up to Count probes, one every Interval.
	Idle, Interval time.Duration
	Count          int
	// UserTimeout is how long data may stay unacknowledged. It works only on Linux.
	UserTimeout time.Duration
}

// SetProbes configures a connection. It does nothing unless that uses TCP.
func SetProbes(c net.Conn, p Probes) error {
	tcp, ok := unwrap(c).(*net.TCPConn)
	if !ok {
		return nil
	}
	return errors.Join(
		tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: p.Idle, Interval: p.Interval, Count: p.Count}),
		control(tcp, func(fd int) error { return setUserTimeout(fd, p.UserTimeout) }),
	)
}
