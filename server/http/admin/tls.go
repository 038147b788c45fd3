package admin

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"sync/atomic"
)

// tlsHandshake is the first byte that a TLS client sends. No HTTP method begins with it.
const tlsHandshake = 0x16

// connKey is the context key of a request's net.Conn.
type connKey struct{}

// IsEncrypted reports whether a request came over TLS.
func IsEncrypted(r *http.Request) bool {
	c, ok := r.Context().Value(connKey{}).(*optionalTLSConn)
	return r.TLS != nil || ok && c.encrypted.Load() != nil
}

// CertificatesOf returns the chain that the client of a request has shown, which nobody has verified.
func CertificatesOf(r *http.Request) []*x509.Certificate {
	if r.TLS != nil {
		return r.TLS.PeerCertificates
	}
	if c, ok := r.Context().Value(connKey{}).(*optionalTLSConn); ok && c.encrypted.Load() != nil {
		return c.encrypted.Load().ConnectionState().PeerCertificates
	}
	return nil
}

// optionalTLSListener accepts both HTTP and HTTPS on one port. Health checks and scrapers can then
// stay with HTTP, while clients that send a password use HTTPS.
type optionalTLSListener struct {
	net.Listener
	config *tls.Config
}

func (l optionalTLSListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &optionalTLSConn{Conn: c, config: l.config}, nil
}

// optionalTLSConn chooses the protocol in its first Read, so that a silent client cannot block
// Accept. The HTTP server's deadline for the headers therefore covers the handshake too.
type optionalTLSConn struct {
	net.Conn
	config *tls.Config
	// reader is nil before the first byte has arrived.
	reader    io.Reader
	encrypted atomic.Pointer[tls.Conn]
}

func (c *optionalTLSConn) Read(p []byte) (int, error) {
	if c.reader == nil {
		first := make([]byte, 1)
		if _, err := io.ReadFull(c.Conn, first); err != nil {
			return 0, err
		}
		c.reader = io.MultiReader(bytes.NewReader(first), c.Conn)
		if first[0] == tlsHandshake {
			encrypted := tls.Server(replayConn{c.Conn, c.reader}, c.config)
			c.reader = encrypted
			c.encrypted.Store(encrypted)
		}
	}
	return c.reader.Read(p)
}

func (c *optionalTLSConn) Write(p []byte) (int, error) {
	if encrypted := c.encrypted.Load(); encrypted != nil {
		return encrypted.Write(p)
	}
	return c.Conn.Write(p)
}

func (c *optionalTLSConn) Close() error {
	if encrypted := c.encrypted.Load(); encrypted != nil {
		return encrypted.Close()
	}
	return c.Conn.Close()
}

// replayConn is a connection whose first byte was read and is returned again.
type replayConn struct {
	net.Conn
	reader io.Reader
}

func (c replayConn) Read(p []byte) (int, error) { return c.reader.Read(p) }
