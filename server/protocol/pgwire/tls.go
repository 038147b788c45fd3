package pgwire

import (
	"crypto/tls"
	"errors"
	"time"

	"github.com/dejaq/fasti/server/protocol/auth"
)

// beginTLS says yes to a client that asks for encryption. What is read and written from
// here on goes through TLS; the deadline of the start-up holds for the handshake too.
func (c *conn) beginTLS() error {
	if _, err := c.net.Write([]byte{'S'}); err != nil {
		return err
	}
	c.tls = tls.Server(c.net, c.tlsConfig())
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
	config.Certificates = nil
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
