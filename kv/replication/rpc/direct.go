package rpc

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/tick"
)

// A direct connection carries one call at a time. The caller writes and reads the socket itself,
// and the goroutine that reads a request also runs its handler. A call through gRPC passes four
// more goroutines, and waking them takes longer than a read by key does.

const (
	// directPerNode and directInAll bound the direct connections that a node opens. Calls that
	// find none idle use gRPC, which is efficient under load because it batches its writes.
	directPerNode, directInAll = 16, 64
	// directRedial is the pause after a direct connection was opened. Cancelling a call closes
	// its connection, and frequent cancellations must not cause a flood of TLS handshakes.
	directRedial = 50 * time.Millisecond
	// directBuffer is the size of the buffers that a direct connection keeps.
	directBuffer = 16 << 10
	// hangUpCheck is how long a handler runs before the server watches for its caller to hang up. The
	// timer fires that often on a busy connection, and each time wakes a thread.
	hangUpCheck = 100 * time.Millisecond
	// urgentHangUpCheck replaces it once a handler has called wire.WatchCaller.
	urgentHangUpCheck = 2 * time.Millisecond
)

// directStream is a packetStream over a direct connection. Each packet follows its length, which
// has four bytes and is big-endian.
type directStream struct {
	in     *bufio.Reader
	out    io.Writer
	buffer []byte
}

func newDirectStream(c io.ReadWriter) *directStream {
	return &directStream{in: bufio.NewReaderSize(c, directBuffer), out: c, buffer: make([]byte, directBuffer)}
}

// scratch returns n bytes that are valid until the next packet is sent or received.
func (s *directStream) scratch(n int) []byte {
	if n > len(s.buffer) {
		return make([]byte, n)
	}
	return s.buffer[:n]
}

// SendMsg implements packetStream.
func (s *directStream) SendMsg(m any) error {
	p := m.(*packet) //nolint:errcheck // only sendMessage calls this
	b, err := p.appendTo(binary.BigEndian.AppendUint32(s.scratch(4 + p.size())[:0], uint32(p.size())))
	if err == nil {
		_, err = s.out.Write(b)
	}
	return err
}

// RecvMsg implements packetStream.
func (s *directStream) RecvMsg(m any) error {
	b := s.scratch(4)
	if _, err := io.ReadFull(s.in, b); err != nil {
		return err
	}
	length := binary.BigEndian.Uint32(b)
	if length > frameMax {
		return errFrame
	}
	b = s.scratch(int(length))
	if _, err := io.ReadFull(s.in, b); err != nil {
		return err
	}
	return m.(*packet).decode(b) //nolint:errcheck // only receiveMessage calls this
}

// closeNow closes a connection without the farewell of TLS, which could wait for a frozen peer.
func closeNow(c net.Conn) { _ = beneathTLS(c).Close() }

func beneathTLS(c net.Conn) net.Conn {
	if t, ok := c.(interface{ NetConn() net.Conn }); ok {
		return t.NetConn()
	}
	return c
}

// directPool holds the direct connections to one node.
type directPool struct {
	remote *remote
	wanted chan struct{} // of capacity 1: a call has found no idle connection
	open   atomic.Int32

	mu   sync.Mutex
	idle []*channel
}

// take returns an idle connection, or nil. It never waits for a new one.
func (d *directPool) take() *channel {
	if d.remote.path.Load().via != 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for len(d.idle) > 0 {
		ch := d.idle[len(d.idle)-1]
		if d.idle = d.idle[:len(d.idle)-1]; ch.direct.Err() == nil {
			return ch
		}
	}
	if d.open.Load() < directPerNode {
		background.Signal(d.wanted)
	}
	return nil
}

func (d *directPool) put(ch *channel) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.idle = append(d.idle, ch)
}

// run opens connections on demand, and closes all of them when ctx ends. It runs only while Raft's
// stream to the node is open. So gRPC's pings, which detect a dead or frozen node, end the direct
// calls to that node too.
func (d *directPool) run(ctx context.Context) {
	p := d.remote.p
	for p.opts.DialDirect != nil {
		select {
		case <-d.wanted:
		case <-ctx.Done():
			return
		}
		wait := directRedial
		if d.open.Load() < directPerNode && p.direct.Load() < directInAll {
			if ch, err := d.dial(ctx); err == nil {
				d.put(ch)
			} else {
				wait = redialMax // the node may run a release without direct connections
			}
		}
		if tick.Sleep(ctx, wait) != nil {
			return
		}
	}
}

func (d *directPool) dial(ctx context.Context) (*channel, error) {
	r, on := d.remote, d.remote.path.Load()
	if on.via != 0 {
		return nil, wire.ErrUnreachable
	}
	timeout, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := r.p.opts.DialDirect(timeout, r.p.opts.Address(r.id))
	if err != nil {
		return nil, err
	}
	d.open.Add(1)
	r.p.direct.Add(1)
	life, end := context.WithCancel(ctx)
	detach := context.AfterFunc(on.ctx, end)
	context.AfterFunc(life, func() {
		detach()
		closeNow(conn)
		d.open.Add(-1)
		r.p.direct.Add(-1)
	})
	defer context.AfterFunc(timeout, end)()

	stream := newDirectStream(conn)
	if _, err := r.greet(stream, ""); err != nil {
		end()
		return nil, err
	}
	return &channel{stream: stream, path: on, cancel: end, direct: life}, nil
}

// greet begins a direct connection, and returns the purpose that the node has agreed to. That of a
// connection for calls is empty.
func (r *remote) greet(stream *directStream, purpose string) (string, error) {
	var greeting wire.Writer
	greeting.String(r.p.opts.Cluster)
	greeting.String(node(r.id))
	greeting.Raw([]byte(purpose))
	if err := sendMessage(stream, kindRequest, nil, greeting.B); err != nil {
		return "", err
	}
	kind, body, err := receiveMessage(stream)
	if err == nil && kind != kindResponse {
		err = fmt.Errorf("rpc: node %d refused a direct connection: %s", r.id, body)
	}
	return string(body), err
}

// acceptDirect serves the direct connections of l until ctx ends.
func (s *Server) acceptDirect(ctx context.Context, l net.Listener) {
	context.AfterFunc(ctx, func() { _ = l.Close() })
	for {
		conn, err := l.Accept()
		if err == nil {
			s.calls.Go(func() { s.serveDirect(ctx, conn) })
		} else if errors.Is(err, net.ErrClosed) || tick.Sleep(ctx, directRedial) != nil {
			return
		}
	}
}

// serveDirect runs the calls that arrive on a direct connection, one after the other.
func (s *Server) serveDirect(ctx context.Context, conn net.Conn) {
	ctx, hangUp := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { closeNow(conn) })
	defer hangUp()

	direct := newDirectStream(conn)
	kind, body, err := receiveMessage(direct)
	r := wire.NewReader(body)
	cluster, to := r.String(), r.String()
	if err != nil || kind != kindRequest || r.Err() != nil {
		return
	}
	a, err := s.addressee(cluster, to)
	if err != nil {
		_ = refuse(direct, err)
		return
	}
	if string(r.Rest()) == purposeLog {
		if sendMessage(direct, kindResponse, nil, []byte(purposeLog)) == nil {
			receiveLog(a, &logStream{in: direct.in, conn: conn})
		}
		return
	}
	stream := &watchedStream{directStream: direct, conn: conn, hangUp: hangUp}
	stream.timer = time.AfterFunc(hangUpCheck, stream.watch)
	defer stream.timer.Stop()
	calls := wire.WithCallerWatch(ctx, func() { stream.timer.Reset(urgentHangUpCheck) })
	for err = sendMessage(stream, kindResponse, nil, nil); err == nil && ctx.Err() == nil; {
		err = s.serveCall(calls, stream, hangUp)
	}
}

// watchedStream is the server's side of a direct connection. Nobody reads the socket while a
// handler runs, so a timer looks after the handlers that take long, such as those waiting for a
// lock. It cancels them when their caller closes the connection.
type watchedStream struct {
	*directStream
	conn    net.Conn
	hangUp  func()
	timer   *time.Timer
	armed   atomic.Bool
	reading sync.Mutex
}

// RecvMsg implements packetStream.
func (s *watchedStream) RecvMsg(m any) error {
	s.reading.Lock()
	err := s.directStream.RecvMsg(m)
	s.reading.Unlock()
	if !s.armed.Swap(true) {
		s.timer.Reset(hangUpCheck)
	}
	return err
}

// watch blocks until the next request arrives or the connection ends.
func (s *watchedStream) watch() {
	s.armed.Store(false)
	if !s.reading.TryLock() {
		return // no handler runs, and RecvMsg arms the timer for the next one
	}
	defer s.reading.Unlock()
	if _, err := s.in.Peek(1); err != nil {
		s.hangUp()
	}
}
