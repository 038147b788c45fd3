package node

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"
)

// The protocols of the port for other nodes, as ALPN names them. Any other is HTTP/1.1.
const (
	protocolGRPC = "h2"
	protocolMeta = "fasti-meta" // the client API of the metadata store
)

const (
	handshakeTimeout = 10 * time.Second
	// handshakesMax bounds the connections that have not proved who they are.
	handshakesMax = 256
)

// port is where other nodes come in: one listener of TLS, for those who know the cluster's secret,
// whose connections are told apart by their protocol.
type port struct {
	l              net.Listener
	closing        context.Context // ends what has not proved who it is
	client, server *tls.Config
	grpc, http     *inlet
	meta           func(net.Conn) bool // takes a client of the metadata store over, unless it returns false

	room chan struct{}
	wg   sync.WaitGroup
}

// servePort serves l until close.
func servePort(closing context.Context, l net.Listener, c *tls.Config, meta func(net.Conn) bool) *port {
	server := c.Clone()
	server.ClientAuth, server.NextProtos = tls.RequireAndVerifyClientCert, []string{protocolGRPC, "http/1.1", protocolMeta}
	p := &port{
		l: l, closing: closing, client: c, server: server, grpc: newInlet(l.Addr()), http: newInlet(l.Addr()), meta: meta,
		room: make(chan struct{}, handshakesMax),
	}
	p.wg.Go(func() { accept(l, p.serve) })
	return p
}

func (p *port) serve(c net.Conn) {
	select {
	case p.room <- struct{}{}:
	default:
		_ = c.Close()
		return
	}
	p.wg.Go(func() {
		defer func() { <-p.room }()
		ctx, cancel := context.WithTimeout(p.closing, handshakeTimeout)
		defer cancel()
		t := tls.Server(c, p.server)
		if t.HandshakeContext(ctx) != nil || !p.give(t) {
			_ = c.Close()
		}
	})
}

func (p *port) give(c *tls.Conn) bool {
	switch c.ConnectionState().NegotiatedProtocol {
	case protocolGRPC:
		return p.grpc.put(c)
	case protocolMeta:
		return p.meta(c)
	}
	return p.http.put(c)
}

func (p *port) close(context.Context) error {
	_, _, _ = p.l.Close(), p.grpc.Close(), p.http.Close()
	p.wg.Wait()
	return nil
}

// dial connects to the port of another node for a protocol.
func (p *port) dial(ctx context.Context, address, protocol string) (net.Conn, error) {
	c := p.client.Clone()
	c.NextProtos = []string{protocol}
	return (&tls.Dialer{Config: c}).DialContext(ctx, "tcp", address)
}

// inlet is a listener whose connections somebody else has accepted.
type inlet struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

var _ net.Listener = (*inlet)(nil)

func newInlet(addr net.Addr) *inlet {
	return &inlet{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

// put hands a connection over; false: nobody takes any more.
func (l *inlet) put(c net.Conn) bool {
	select {
	case l.conns <- c:
		return true
	case <-l.closed:
		return false
	}
}

// Accept implements net.Listener.
func (l *inlet) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *inlet) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *inlet) Addr() net.Addr { return l.addr }

// accept gives the connections of l to serve, which must not block, until l is closed.
func accept(l net.Listener, serve func(net.Conn)) {
	for {
		c, err := l.Accept()
		var temporary interface{ Temporary() bool }
		switch {
		case err == nil:
			serve(c)
		case errors.As(err, &temporary) && temporary.Temporary():
			time.Sleep(10 * time.Millisecond) // out of file descriptors
		default:
			return
		}
	}
}
