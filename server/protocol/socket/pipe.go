package socket

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// pipeCapacity is how many unread bytes one direction of a pipe holds. Linux gives a Unix socket about as many.
const pipeCapacity = 256 << 10

// Pipe returns the two ends of a connection in memory. They behave like a pair of Unix sockets, but make no
// system calls.
//
// net.Pipe would not do, because it has no buffer. A driver that is still writing a large message, and a
// server that is writing the error for its first part, would wait for each other forever.
func Pipe() (client, server net.Conn) {
	up, down := newStream(), newStream()
	return &pipeEnd{in: down, out: up}, &pipeEnd{in: up, out: down}
}

type pipeEnd struct{ in, out *stream }

func (p *pipeEnd) Read(b []byte) (int, error)  { return p.in.read(b) }
func (p *pipeEnd) Write(b []byte) (int, error) { return p.out.write(b) }

// LocalAddr and RemoteAddr are those of a Unix socket without a name, so the rules for local logins apply.
func (*pipeEnd) LocalAddr() net.Addr  { return &net.UnixAddr{Net: "unix"} }
func (*pipeEnd) RemoteAddr() net.Addr { return &net.UnixAddr{Net: "unix"} }

func (p *pipeEnd) Close() error {
	p.in.change(func() { p.in.reader.isClosed = true })
	p.out.change(func() { p.out.writer.isClosed = true })
	return nil
}

func (p *pipeEnd) SetDeadline(t time.Time) error {
	_ = p.SetReadDeadline(t) // it cannot fail
	return p.SetWriteDeadline(t)
}

func (p *pipeEnd) SetReadDeadline(t time.Time) error {
	p.in.change(func() { p.in.reader.deadline = t })
	return nil
}

func (p *pipeEnd) SetWriteDeadline(t time.Time) error {
	p.out.change(func() { p.out.writer.deadline = t })
	return nil
}

func (p *pipeEnd) isPeerGone() bool {
	p.in.mu.Lock()
	defer p.in.mu.Unlock()
	return p.in.writer.isClosed
}

// A stream is one direction of a pipe.
type stream struct {
	// writing is held for a whole write, so that concurrent writes do not mix their bytes.
	writing sync.Mutex

	mu sync.Mutex
	// changed is signalled whenever one of the following fields changes, and when a deadline passes.
	changed sync.Cond
	// unread is nil while it would be empty, so that idle connections hold no memory.
	unread         *bytes.Buffer
	reader, writer side
}

// A side is the state of a stream's reader or writer.
type side struct {
	isClosed bool
	deadline time.Time
}

var pipeBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func newStream() *stream {
	s := &stream{}
	s.changed.L = &s.mu
	return s
}

func (s *stream) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	s.changed.Broadcast()
}

func (s *stream) read(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		if err := s.reader.check(); err != nil {
			return 0, err
		}
		if s.unread != nil {
			break
		}
		// As with a socket, the reader sees the close only after all that was written before it.
		if s.writer.isClosed {
			return 0, io.EOF
		}
		s.wait(s.reader.deadline)
	}
	n, err := s.unread.Read(b)
	if s.unread.Len() == 0 {
		s.unread.Reset()
		pipeBuffers.Put(s.unread)
		s.unread = nil
	}
	s.changed.Broadcast()
	return n, err
}

func (s *stream) write(b []byte) (written int, _ error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	for written < len(b) {
		if err := s.writer.check(); err != nil {
			return written, err
		}
		if s.reader.isClosed {
			return written, syscall.EPIPE
		}
		if s.unread == nil {
			s.unread, _ = pipeBuffers.Get().(*bytes.Buffer)
		}
		n := min(len(b)-written, pipeCapacity-s.unread.Len())
		if n == 0 {
			s.wait(s.writer.deadline)
			continue
		}
		s.unread.Write(b[written : written+n])
		written += n
		s.changed.Broadcast()
	}
	return written, nil
}

// wait returns when the stream has changed or the deadline has passed. The caller holds mu.
func (s *stream) wait(deadline time.Time) {
	if !deadline.IsZero() {
		// The timer takes mu, so it cannot fire between here and the start of the wait.
		defer time.AfterFunc(time.Until(deadline), func() { s.change(func() {}) }).Stop()
	}
	s.changed.Wait()
}

// check returns the error that a socket would give this side for any call, or nil.
func (s side) check() error {
	switch {
	case s.isClosed:
		return net.ErrClosed
	case !s.deadline.IsZero() && !time.Now().Before(s.deadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}
