package etcd

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/meta/etcd/member"
)

// Handler answers other nodes on behalf of this node's member. It refuses them while the node has
// no member. The zero value is ready to use. The caller must have authenticated the other nodes.
type Handler struct{ to atomic.Pointer[apis] }

// ServeHTTP answers another member. Some of the answers are endless streams, so the HTTP server
// must not have a write timeout.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a := h.running()
	// The sender may have meant another node, whose address leads here for now. It would reuse the connection
	// for ever. etcd itself closes the connections of its other misdirected requests.
	if a == nil || r.URL.Path == "/raft/snapshot" {
		w.Header().Set("Connection", "close")
	}
	if a != nil {
		a.peers.ServeHTTP(w, r)
		return
	}
	http.Error(w, "this node has no member of the metadata store", http.StatusServiceUnavailable)
}

// ServeClient serves etcd's client API on c, which another node has opened with Peer.Dial. It
// reports whether it has taken the connection over.
func (h *Handler) ServeClient(c net.Conn) bool {
	a := h.running()
	if a == nil {
		return false
	}
	select {
	case a.listener.conns <- c:
		return true
	case <-a.listener.closed:
		return false
	}
}

// running returns the interfaces of the member, or nil if there is none or it stops. Requests to a
// member that has closed its database would hang.
func (h *Handler) running() *apis {
	a := h.to.Load()
	if a == nil {
		return nil
	}
	select {
	case <-a.stopping:
		return nil
	default:
		return a
	}
}

// apis are the two interfaces of a running member.
type apis struct {
	stopping <-chan struct{}
	peers    http.Handler
	listener *connListener // of the client API
}

// serve makes a member reachable, until the function that it returns is called.
func (h *Handler) serve(server member.Server) (stop func()) {
	a := &apis{stopping: server.Stopping(), listener: &connListener{conns: make(chan net.Conn), closed: make(chan struct{})}}
	a.peers, stop = server.Serve(a.listener)
	h.to.Store(a)
	return stop
}

// connListener is a net.Listener for connections that were accepted elsewhere.
type connListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// Accept implements net.Listener.
func (l *connListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *connListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (*connListener) Addr() net.Addr { return &net.TCPAddr{} }
