//go:build !race

package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// maxTransfer bounds the bytes of one system call, because the garbage collector cannot stop a
// goroutine during a raw one.
const maxTransfer = 256 << 10

// Wrap returns a connection with cheaper reads and writes, or c itself if that is not a socket.
func Wrap(c net.Conn) net.Conn {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return c
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return c
	}
	wrapped := &conn{Conn: c}
	wrapped.in.init(syscall.SYS_READ, "read", raw.Read)
	wrapped.out.init(syscall.SYS_WRITE, "write", raw.Write)
	return wrapped
}

type conn struct {
	net.Conn
	in, out direction
}

// direction has the arguments and results of the current read or write, so that none allocates a closure.
type direction struct {
	trap uintptr
	name string
	// poll calls attempt, and again whenever the socket has become ready, until it returns true.
	poll    func(attempt func(fd uintptr) bool) error
	attempt func(fd uintptr) bool

	mu     sync.Mutex // held during a Read or Write
	buffer []byte
	// isHeld makes the next write wait in the kernel.
	isHeld bool
	count  int
	errno  syscall.Errno
}

func (d *direction) init(trap uintptr, name string, poll func(func(uintptr) bool) error) {
	d.trap, d.name, d.poll, d.attempt = trap, name, poll, d.call
}

func (d *direction) call(fd uintptr) (isDone bool) {
	trap, flags := d.trap, uintptr(0)
	if d.isHeld {
		trap, flags = syscall.SYS_SENDTO, syscall.MSG_MORE|syscall.MSG_NOSIGNAL
	}
	for {
		n, _, errno := syscall.RawSyscall6(trap, fd, uintptr(unsafe.Pointer(&d.buffer[0])), uintptr(len(d.buffer)), flags, 0, 0)
		if errno != syscall.EINTR {
			d.count, d.errno = int(n), errno
			return errno != syscall.EAGAIN
		}
	}
}

// transfer reads or writes the beginning of b, which is not empty. The caller holds d.mu.
func (c *conn) transfer(d *direction, b []byte) (int, error) {
	d.buffer = b[:min(len(b), maxTransfer)]
	err := d.poll(d.attempt)
	d.buffer, d.isHeld = nil, false
	switch {
	case err != nil:
		return 0, err
	case d.errno != 0:
		local := c.LocalAddr()
		return 0, &net.OpError{Op: d.name, Net: local.Network(), Source: local, Addr: c.RemoteAddr(), Err: os.NewSyscallError(d.name, d.errno)}
	}
	return d.count, nil
}

// Unwrap implements Wrapper.
func (c *conn) Unwrap() net.Conn { return c.Conn }

// HoldNextWrite lets the next Write leave together with the one after it. The kernel sends it by itself after
// 200 ms, or when this process ends.
func (c *conn) HoldNextWrite() {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.isHeld = true
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return c.Conn.Read(b)
	}
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	n, err := c.transfer(&c.in, b)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (written int, err error) {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	for n := 0; written < len(b) && err == nil; written += n {
		n, err = c.transfer(&c.out, b[written:])
	}
	return written, err
}
