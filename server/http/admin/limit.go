package admin

import (
	"container/list"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
)

const (
	// silenceGrace is how long a connection may hold its place on a full server without a running request.
	silenceGrace = 2 * time.Second
	// maxReserve is the size of the reserve, unless that is more than an eighth of the limit.
	maxReserve = 32
)

// probePaths are the routes of supervisors and scrapers, which a full server still answers.
func probePaths() []string {
	return []string{"/healthz", "/readyz", "/caughtupz", "/metrics", "/ping", "/health"}
}

// WithConnectionLimit returns a listener for Serve that keeps at most limit connections open, and
// one more while it makes room. It must be the outermost wrapper of the listener.
//
// Some of the connections are a reserve, so that new clients are served however many others
// stay connected. While the reserve is in use, the server closes each connection after its response.
// Requests other than probes never fill the reserve: they get 503 instead. If the server is full
// nevertheless, it closes the connection that has been idle or silent for the longest time.
func WithConnectionLimit(l net.Listener, limit int) net.Listener {
	return &limiter{
		Listener: l, limit: limit, regular: limit - min(max(limit/8, 1), maxReserve), conns: map[net.Conn]*trackedConn{},
		changed: make(chan struct{}, 1), closed: make(chan struct{}),
	}
}

type limiter struct {
	net.Listener
	// regular is the limit without the reserve.
	limit, regular int
	// changed wakes Accept when it may have become possible to make room.
	changed   chan struct{}
	closed    chan struct{}
	closeOnce sync.Once

	mu    sync.Mutex
	conns map[net.Conn]*trackedConn
	// idle has the connections between two requests. silent has those that are sending their headers
	// or receiving the end of a response. Both are lists of *trackedConn, oldest first.
	idle, silent list.List
	// running counts the requests, other than probes, that are in their handlers.
	running int
}

type trackedConn struct {
	conn net.Conn
	// queue is the list that has element since that time. It is nil during a request.
	queue   *list.List
	element *list.Element
	since   time.Time
}

// moveTo puts the connection at the end of a list, which may be nil.
func (c *trackedConn) moveTo(queue *list.List) {
	if c.queue != nil {
		c.queue.Remove(c.element)
	}
	if c.queue, c.since = queue, time.Now(); queue != nil {
		c.element = queue.PushBack(c)
	}
}

// Accept implements net.Listener. Further clients wait in the kernel's queue while it makes room.
func (l *limiter) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	for {
		evicted, wait := l.admit(conn)
		if evicted != nil {
			_ = evicted.Close() // its client connects again
		}
		if wait == 0 {
			return conn, nil
		}
		select {
		case <-l.changed:
		case <-time.After(wait):
		case <-l.closed:
			_ = conn.Close()
			return nil, net.ErrClosed
		}
	}
}

// admit adds a connection, in the place of the returned one if the server is full. If it cannot, it
// returns the time after which to try again.
func (l *limiter) admit(conn net.Conn) (evicted net.Conn, wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.conns) >= l.limit {
		oldest := l.idle.Front()
		if oldest == nil {
			oldest = l.silent.Front()
		}
		if oldest == nil {
			return nil, silenceGrace
		}
		c := oldest.Value.(*trackedConn) //nolint:errcheck // the lists hold only this type
		if wait := silenceGrace - time.Since(c.since); c.queue == &l.silent && wait > 0 {
			return nil, wait
		}
		c.moveTo(nil)
		delete(l.conns, c.conn)
		evicted = c.conn
	}
	l.conns[conn] = &trackedConn{conn: conn}
	l.conns[conn].moveTo(&l.silent)
	return evicted, 0
}

// Close implements net.Listener.
func (l *limiter) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// track is an http.Server.ConnState.
func (l *limiter) track(conn net.Conn, state http.ConnState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.conns[conn]
	switch {
	case c == nil: // it has been evicted
	case state == http.StateIdle:
		c.moveTo(&l.idle)
	case state == http.StateNew, state == http.StateActive:
		c.moveTo(&l.silent)
	default:
		c.moveTo(nil)
		delete(l.conns, conn)
	}
	background.Signal(l.changed)
}

// protect keeps the reserve free.
func (l *limiter) protect(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, _ := r.Context().Value(connKey{}).(net.Conn)
		isProbe := slices.Contains(probePaths(), r.URL.Path)
		isAdmitted, mayStay := l.begin(conn, isProbe)
		if !mayStay {
			w.Header().Set("Connection", "close")
		}
		if !isAdmitted {
			w.Header().Set("Retry-After", "1")
			http.Error(w, "this node is at its limit of concurrent HTTP requests", http.StatusServiceUnavailable)
			return
		}
		if !isProbe {
			defer l.end(conn)
		}
		next.ServeHTTP(w, r)
	})
}

// begin decides whether a request may run, and whether its connection may stay open afterwards.
// A probe counts as silent, because it ends at once unless its client does not read.
func (l *limiter) begin(conn net.Conn, isProbe bool) (isAdmitted, mayStay bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	mayStay = len(l.conns) <= l.regular
	if isProbe || l.running >= l.regular {
		return isProbe, mayStay
	}
	l.running++
	if c := l.conns[conn]; c != nil {
		c.moveTo(nil)
	}
	return true, mayStay
}

func (l *limiter) end(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running--
	if c := l.conns[conn]; c != nil {
		c.moveTo(&l.silent)
	}
}
