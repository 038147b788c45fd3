package node

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"

	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/socket"
)

// listenSocket listens in a directory on the Unix socket where libpq, told the directory as its
// host, looks for the server of a port. As with the port on loopback, who is on this machine may come.
func listenSocket(dir string, port int) (net.Listener, error) {
	path := filepath.Join(dir, fmt.Sprintf(".s.PGSQL.%d", port))
	if c, err := net.Dial("unix", path); err == nil {
		return nil, errors.Join(fmt.Errorf("another server listens on %s", path), c.Close())
	}
	_ = os.Remove(path) // left by a process that was killed
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o777); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// dialBackground returns an in-process connection for the server's own work on behalf of a role.
func dialBackground(sessions *pgwire.Server, role string) net.Conn {
	client, server := socket.Pipe()
	sessions.ServeBackground(server, role)
	return client
}

// limitListeners wraps listeners so that together they have at most limit open connections.
// Further clients are not dropped: they wait in the kernel's listen queue, where they take no
// file descriptor. Nil listeners are skipped. (netutil.LimitListener cannot share its limit.)
func limitListeners(limit int, listeners ...*net.Listener) {
	slots := make(chan struct{}, limit)
	for _, l := range listeners {
		if *l != nil {
			closed := make(chan struct{})
			*l = &limitedListener{Listener: *l, slots: slots, closed: closed, wake: sync.OnceFunc(func() { close(closed) })}
		}
	}
}

type limitedListener struct {
	net.Listener
	slots  chan struct{} // holds one element for each open connection
	closed chan struct{}
	wake   func() // closes closed
}

func (l *limitedListener) Accept() (net.Conn, error) {
	select {
	case l.slots <- struct{}{}:
	case <-l.closed:
		return nil, net.ErrClosed
	}
	c, err := l.Listener.Accept()
	if err != nil {
		<-l.slots
		return nil, err
	}
	return &limitedConn{Conn: socket.Wrap(c), release: sync.OnceFunc(func() { <-l.slots })}, nil
}

func (l *limitedListener) Close() error {
	l.wake()
	return l.Listener.Close()
}

type limitedConn struct {
	net.Conn
	release func()
}

// Unwrap implements socket.Wrapper.
func (c *limitedConn) Unwrap() net.Conn { return c.Conn }

func (c *limitedConn) Close() error {
	defer c.release()
	return c.Conn.Close()
}
