package peer

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"math/big"
	"time"
)

// Secret is the seed of the ed25519 key that the nodes of a cluster share. Anyone who has it can act
// as a node, and so read and write everything.
type Secret []byte

// NewSecret returns a random secret.
func NewSecret() Secret {
	s := make(Secret, ed25519.SeedSize)
	_, _ = rand.Read(s) // never fails
	return s
}

// Token returns the secret as text, for an operator to copy.
func (s Secret) Token() string { return hex.EncodeToString(s) }

// ParseToken is the inverse of Secret.Token.
func ParseToken(token string) (Secret, error) {
	s, err := hex.DecodeString(token)
	if err != nil || len(s) != ed25519.SeedSize {
		return nil, errors.New("--token is not what fasti token prints on a node of the cluster")
	}
	return s, nil
}

// ServerName is the name in the certificate.
const ServerName = "fasti"

// Certificate returns the certificate and its key as PEM. They are the same on all nodes, and have
// no end: new ones would need a new secret.
func (s Secret) Certificate() (cert, key []byte, err error) {
	private := ed25519.NewKeyFromSeed(s)
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: ServerName}, DNSNames: []string{ServerName},
		NotBefore: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // RFC 5280, 4.1.2.5
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if cert, err = x509.CreateCertificate(nil, c, c, private.Public(), private); err != nil {
		return nil, nil, err
	}
	if key, err = x509.MarshalPKCS8PrivateKey(private); err != nil {
		return nil, nil, err
	}
	encode := func(name string, b []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: name, Bytes: b}) }
	return encode("CERTIFICATE", cert), encode("PRIVATE KEY", key), nil
}

// TLS returns the configuration of connections between nodes, of either side.
func (s Secret) TLS() (*tls.Config, error) {
	cert, key, err := s.Certificate()
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(cert)
	return &tls.Config{
		Certificates: []tls.Certificate{pair}, RootCAs: trusted, ClientCAs: trusted, ServerName: ServerName, MinVersion: tls.VersionTLS13,
	}, nil
}
