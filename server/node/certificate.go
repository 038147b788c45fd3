package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"math/big"
	"os"
	"sync"
	"time"

	"github.com/dejaq/fasti/server/config"
)

// clientTLS returns what SQL and HTTP clients are encrypted with, nil for nothing: the operator's
// certificate or, where clients of other machines come in, here or by other nodes, one that the
// node makes for as long as it runs.
func clientTLS(c *config.Config, log *slog.Logger) (*tls.Config, error) {
	t := &tls.Config{MinVersion: tls.VersionTLS12}
	switch {
	case c.TLSCert != "":
		f := &certificateFiles{cert: c.TLSCert, key: c.TLSKey}
		if _, err := f.get(nil); err != nil {
			return nil, fmt.Errorf("certificate for SQL clients: %w", err)
		}
		t.GetCertificate = f.get
	case c.TLSClientCA != "", !c.Insecure && (c.Public() || c.RPC != "" && !config.Loopback(c.RPC) || c.HTTP != "" && !config.Loopback(c.HTTP)):
		made, err := makeCertificate()
		if err != nil {
			return nil, fmt.Errorf("make a certificate for SQL clients: %w", err)
		}
		t.Certificates = []tls.Certificate{made}
		log.Info("using a self-signed certificate for SQL clients; set --tls-cert and --tls-key to use your own")
	default:
		return nil, nil
	}
	return t, nil
}

// certificateFiles is a certificate whose files are read again when they have changed.
type certificateFiles struct {
	cert, key string

	mu   sync.Mutex
	read time.Time // when cert was written that is in pair
	pair *tls.Certificate
}

// get is tls.Config.GetCertificate. Files that are wrong leave the certificate as it is.
func (f *certificateFiles) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	info, err := os.Stat(f.cert)
	if err == nil && (f.pair == nil || !info.ModTime().Equal(f.read)) {
		var pair tls.Certificate
		if pair, err = tls.LoadX509KeyPair(f.cert, f.key); err == nil {
			f.pair, f.read = &pair, info.ModTime()
		}
	}
	if f.pair == nil {
		return nil, err
	}
	return f.pair, nil
}

// makeCertificate returns a certificate that signs itself.
func makeCertificate() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	name, err := os.Hostname()
	if err != nil {
		name = "fasti"
	}
	now := time.Now()
	c := &x509.Certificate{
		SerialNumber: big.NewInt(now.UnixNano()), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name},
		NotBefore: now.Add(-24 * time.Hour), NotAfter: now.AddDate(10, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}
