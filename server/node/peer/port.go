package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"
)

// The protocols of a Port, as ALPN names them. Any other is HTTP/1.1.
const (
	protocolGRPC   = "h2"
	protocolMeta   = "fasti-meta"
	protocolDirect = "fasti-call"
)

const (
	// HandshakeTimeout bounds how long a connection may take to authenticate.
	HandshakeTimeout = 10 * time.Second
	// maxHandshakes bounds the connections that have not authenticated yet.
	maxHandshakes = 256
)

// Port accepts the connections of other nodes, and passes each to the server of its protocol.
type Port struct {
	listener           net.Listener
	closing            context.Context // ends the handshakes
	keyring            *Keyring
	grpc, http, direct *inlet
	meta               func(net.Conn) bool

	handshakes chan struct{} // holds one element for each
	wg         sync.WaitGroup
}

// Serve accepts connections on l until Close, from clients that have a secret of k. Handshakes
// fail once closing has ended. It passes the clients of the metadata store to meta, which reports
// whether it has taken the connection over.
func Serve(closing context.Context, l net.Listener, k *Keyring, meta func(net.Conn) bool) *Port {
	p := &Port{
		listener: l, closing: closing, keyring: k, grpc: newInlet(l.Addr()), http: newInlet(l.Addr()), meta: meta,
		direct: newInlet(l.Addr()), handshakes: make(chan struct{}, maxHandshakes),
	}
	p.wg.Go(func() { Accept(l, p.serve) })
	return p
}

// GRPC returns the listener for the gRPC server.
func (p *Port) GRPC() net.Listener { return p.grpc }

// HTTP returns the listener for the HTTP server.
func (p *Port) HTTP() net.Listener { return p.http }

// Direct returns the listener for the connections of DialDirect.
func (p *Port) Direct() net.Listener { return p.direct }

// ClientTLS returns the configuration for connections to the ports of other nodes.
func (p *Port) ClientTLS() *tls.Config { return p.keyring.ClientTLS() }

func (p *Port) serve(c net.Conn) {
	select {
	case p.handshakes <- struct{}{}:
	default:
		_ = c.Close()
		return
	}
	p.wg.Go(func() {
		defer func() { <-p.handshakes }()
		ctx, cancel := context.WithTimeout(p.closing, HandshakeTimeout)
		defer cancel()
		t, err := p.keyring.handshake(ctx, c, tls.Server, &tls.Config{GetConfigForClient: p.keyring.serverTLS, MinVersion: tls.VersionTLS13})
		if err == nil && !p.dispatch(t) {
			_ = t.NetConn().Close()
		}
	})
}

// dispatch passes c to the server of its protocol, and reports whether that has taken it.
func (p *Port) dispatch(c *tls.Conn) bool {
	switch c.ConnectionState().NegotiatedProtocol {
	case protocolGRPC:
		return p.grpc.put(c)
	case protocolDirect:
		return p.direct.put(c)
	case protocolMeta:
		return p.meta(c)
	}
	return p.http.put(c)
}

// Close closes the listeners and waits for the handshakes. It leaves open the connections that
// were passed on.
func (p *Port) Close() {
	_, _, _, _ = p.listener.Close(), p.grpc.Close(), p.http.Close(), p.direct.Close()
	p.wg.Wait()
}

// DialMeta connects to the client API of the metadata store on another node's port.
func (p *Port) DialMeta(ctx context.Context, address string) (net.Conn, error) {
	return p.dial(ctx, address, protocolMeta)
}

// DialDirect opens a connection for calls that bypass gRPC; see package rpc.
func (p *Port) DialDirect(ctx context.Context, address string) (net.Conn, error) {
	return p.dial(ctx, address, protocolDirect)
}

// SecureGRPC performs the handshake on a connection that gRPC has opened to another node.
func (p *Port) SecureGRPC(ctx context.Context, c net.Conn) (net.Conn, error) {
	return p.secure(ctx, c, protocolGRPC)
}

func (p *Port) dial(ctx context.Context, address, protocol string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return p.secure(ctx, c, protocol)
}

func (p *Port) secure(ctx context.Context, c net.Conn, protocol string) (net.Conn, error) {
	config := p.keyring.ClientTLS().Clone()
	config.NextProtos = []string{protocol}
	secured, err := p.keyring.handshake(ctx, c, tls.Client, config)
	if err != nil {
		return nil, err
	}
	return secured, nil
}

// inlet is a listener for connections that the Port has accepted.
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

// put hands a connection over. It returns false if the listener is closed.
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

// Accept passes the connections of l to serve, which must not block, until l is closed.
func Accept(l net.Listener, serve func(net.Conn)) {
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
