package node

import (
	"context"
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
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/protocol/auth"
)

// clientTLS returns what SQL and HTTP clients are encrypted with, nil for nothing: the operator's
// certificate or, where clients of other machines come in, here or by other nodes, one that the
// node makes for as long as it runs.
func (n *Node) clientTLS() (*tls.Config, error) {
	c := &n.opts.Config
	t := &tls.Config{MinVersion: tls.VersionTLS12}
	switch {
	case c.TLSCert != "":
		pair, err := auth.OpenKeyPair(c.TLSCert, c.TLSKey)
		if err != nil {
			return nil, fmt.Errorf("certificate for SQL clients: %w", err)
		}
		t.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair.Get(), nil }
		n.watchRenewals("--tls-cert", pair, &n.access.serverFiles)
	case c.TLSClientCA != "", !c.Insecure && (c.Public() || c.RPC != "" && !config.Loopback(c.RPC) || c.HTTP != "" && !config.Loopback(c.HTTP)):
		made, err := makeCertificate()
		if err != nil {
			return nil, fmt.Errorf("make a certificate for SQL clients: %w", err)
		}
		t.Certificates = []tls.Certificate{made}
		n.log.Info("using a self-signed certificate for SQL clients; set --tls-cert and --tls-key to use your own")
	default:
		return nil, nil
	}
	return t, nil
}

// renewable is an auth.Renewable of any content.
type renewable interface {
	Refresh() error
	Expires() time.Time
}

// renewalState is what /healthz and the metrics know of certificate files, so that they never wait for the disk.
type renewalState struct {
	// expires is in seconds since 1970, and 0 without files.
	expires atomic.Int64
	trouble atomic.Pointer[string]
}

// watchRenewals keeps state up to date until the node closes, and logs a renewal that has failed.
func (n *Node) watchRenewals(flag string, files renewable, state *renewalState) {
	var failure repeatedFailure
	poll := func(ctx context.Context) {
		err := files.Refresh()
		if failure.isNew(ctx, err) {
			n.log.Error("failed to reload a certificate; the old one stays in use", slog.String("flag", flag), slog.Any("error", err))
		}
		state.expires.Store(files.Expires().Unix())
		switch {
		case err != nil:
			state.trouble.Store(new("the certificate of " + flag + " cannot be loaded: the old one is in use, and this node would not start again; see its log"))
		case time.Now().After(files.Expires()):
			state.trouble.Store(new("the certificate of " + flag + " has expired"))
		default:
			state.trouble.Store(nil)
		}
	}
	poll(context.Background())
	n.startJobs(&n.closers, vital("certificates", time.Second, poll))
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
