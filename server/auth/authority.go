package auth

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// Authority verifies the certificates of clients against a PEM file, which it reads again when it has
// changed. It is safe for concurrent use.
//
// Certificates are verified at the login instead of in the TLS handshake. A refusal can then be logged with
// its role, and a change of the file also applies to HTTP connections that are open.
type Authority struct {
	path string

	mu sync.Mutex
	// roots is the last valid content of the file, which was written at modified.
	roots    *x509.CertPool
	modified time.Time
}

// OpenAuthority reads the certificates in a file.
func OpenAuthority(path string) (*Authority, error) {
	a := &Authority{path: path}
	_, err := a.load()
	return a, err
}

// load returns the current certificates. If the file is missing or invalid, those are the previous ones.
func (a *Authority) load() (*x509.CertPool, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	info, err := os.Stat(a.path)
	if err != nil || a.roots != nil && info.ModTime().Equal(a.modified) {
		return a.roots, err
	}
	content, err := os.ReadFile(a.path)
	if err != nil {
		return a.roots, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(content) {
		return a.roots, fmt.Errorf("%s has no certificate in PEM format", a.path)
	}
	a.roots, a.modified = roots, info.ModTime()
	return roots, nil
}

// Verify checks the chain that a client has shown in a handshake, and returns the common name of its certificate.
func (a *Authority) Verify(chain []*x509.Certificate) (commonName string, err error) {
	if len(chain) == 0 {
		return "", errors.New("the client has shown no certificate")
	}
	roots, _ := a.load() // never nil, which would stand for the machine's authorities
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	if _, err := chain[0].Verify(options); err != nil {
		return "", err
	}
	return chain[0].Subject.CommonName, nil
}
