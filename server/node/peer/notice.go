package peer

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
)

// Notice proves to the holders of a secret that their cluster was superseded by a recovery. It is a
// certificate that the old secret has signed for a special server name. A node presents it to a
// client that asks for that name, and then refuses the client like any other stranger.
//
// A notice does not contain the old secret, and cannot be used to connect to a node.
type Notice struct {
	ServerName  string `json:"server_name"`
	Certificate []byte `json:"certificate"`
	// Key is the certificate's own key.
	Key Secret `json:"key"`
}

func (s Secret) noticeName() string { return "superseded." + s.serverName() }

// authority returns the certificate that the secret signs for itself.
func (s Secret) authority() (*x509.Certificate, error) {
	config, err := s.TLS()
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(config.Certificates[0].Certificate[0])
}

// NewNotice returns the notice for the holders of s.
func NewNotice(s Secret) (Notice, error) {
	authority, err := s.authority()
	if err != nil {
		return Notice{}, err
	}
	n := Notice{ServerName: s.noticeName(), Key: NewSecret()}
	n.Certificate, err = x509.CreateCertificate(nil, &x509.Certificate{
		SerialNumber: big.NewInt(3), Subject: pkix.Name{CommonName: "fasti recovery"}, DNSNames: []string{n.ServerName},
		NotBefore: authority.NotBefore, NotAfter: authority.NotAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, authority, ed25519.NewKeyFromSeed(n.Key).Public(), ed25519.NewKeyFromSeed(s))
	return n, err
}

// SetNotices makes a Port present the notices to the clients that ask for them.
func (k *Keyring) SetNotices(notices []Notice) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.notices = notices
}

// noticeTLS returns the server's configuration for a client that asks for a notice, or nil. The
// caller holds k.mu.
func (k *Keyring) noticeTLS(serverName string) *tls.Config {
	for _, n := range k.notices {
		if n.ServerName == serverName && len(n.Key) == ed25519.SeedSize {
			c := k.servers[ServerName].Clone()
			c.Certificates = []tls.Certificate{{Certificate: [][]byte{n.Certificate}, PrivateKey: ed25519.NewKeyFromSeed(n.Key)}}
			return c
		}
	}
	return nil
}

// HasNotice reports whether the node at an address presents a notice for the holders of s.
func HasNotice(ctx context.Context, address string, s Secret) bool {
	authority, err := s.authority()
	if err != nil {
		return false
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(authority)
	// In TLS 1.3 a client has verified the server before the server refuses the client.
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: trusted, ServerName: s.noticeName(), MinVersion: tls.VersionTLS13}}
	c, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	_ = c.Close()
	return true
}
