package pgwire

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"github.com/dejaq/fasti/server/protocol/auth"
)

// beginTLS says yes to a client that asks for encryption. What is read and written from
// here on goes through TLS; the deadline of the start-up holds for the handshake too.
func (c *conn) beginTLS() error {
	if _, err := c.net.Write([]byte{'S'}); err != nil {
		return err
	}
	return c.handshake(c.net)
}

// recordHandshake is the first byte of TLS. No start-up packet begins so, because it would be too long.
const recordHandshake = 0x16

// protocolName is what a client names with ALPN.
const protocolName = "postgresql"

// acceptDirectTLS begins TLS if the client has done so without asking, as with sslnegotiation=direct.
func (c *conn) acceptDirectTLS() error {
	f := &c.frames
	if err := f.fill(1); err != nil || f.buf[f.start] != recordHandshake {
		return err
	}
	if c.server.opts.TLS == nil {
		return errSilent
	}
	hello := bytes.NewReader(bytes.Clone(f.buf[f.start:f.end]))
	f.start = f.end
	if err := c.handshake(replayingConn{c.net, io.MultiReader(hello, c.net)}); err != nil {
		return err
	}
	// Without the name, the client may have been sent here in place of another service with the same certificate.
	if c.tls.ConnectionState().NegotiatedProtocol != protocolName {
		return errSilent
	}
	return nil
}

// replayingConn is a connection whose first bytes have been read already, and come from r again.
type replayingConn struct {
	net.Conn
	r io.Reader
}

func (c replayingConn) Read(p []byte) (int, error) { return c.r.Read(p) }

func (c *conn) handshake(plain net.Conn) error {
	c.tls = tls.Server(plain, c.tlsConfig())
	if err := c.tls.Handshake(); err != nil {
		return errors.Join(errSilent, err)
	}
	c.frames.r, c.out.w = c.tls, c.tls
	return nil
}

// tlsConfig returns the server's configuration, changed so that the handshake records which
// certificate this client saw. The operator may replace the certificate at any time.
func (c *conn) tlsConfig() *tls.Config {
	server := c.server.opts.TLS
	config := server.Clone()
	config.SessionTicketsDisabled = true // a resumed session shows no certificate
	config.Certificates, config.NextProtos = nil, []string{protocolName}
	config.GetCertificate = func(hello *tls.ClientHelloInfo) (certificate *tls.Certificate, err error) {
		if server.GetCertificate == nil {
			certificate = &server.Certificates[0]
		} else if certificate, err = server.GetCertificate(hello); err != nil {
			return nil, err
		}
		c.binding = auth.BindingOf(certificate.Certificate[0])
		return certificate, nil
	}
	return config
}

// endTLS tells the client that nothing was cut off.
func (c *conn) endTLS() {
	if c.tls != nil {
		_ = c.net.SetWriteDeadline(time.Now().Add(time.Second))
		_ = c.tls.CloseWrite()
	}
}
