package auth

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// Authority verifies the certificates of clients against a PEM file, which it reads again when it has
// changed. It is safe for concurrent use.
//
// Certificates are verified at the login instead of in the TLS handshake. A refusal can then be logged with
// its role, and a change of the file also applies to HTTP connections that are open.
type Authority struct{ Renewable[*x509.CertPool] }

// OpenAuthority reads the certificates in a file. The Authority expires with the last of them, because
// a file often keeps an old authority beside its successor.
func OpenAuthority(path string) (*Authority, error) {
	a := &Authority{}
	a.paths, a.read = []string{path}, func() (*x509.CertPool, time.Time, error) {
		content, err := os.ReadFile(path)
		if err != nil {
			return nil, time.Time{}, err
		}
		roots := x509.NewCertPool()
		var all []*x509.Certificate
		for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
			if c, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
				roots.AddCert(c)
				all = append(all, c)
			}
		}
		if len(all) == 0 {
			return nil, time.Time{}, fmt.Errorf("%s has no certificate in PEM format", path)
		}
		return roots, slices.MaxFunc(all, compareExpiry).NotAfter, nil
	}
	return a, a.Refresh()
}

// Verify checks the chain that a client has shown in a handshake, and returns the common name of its certificate.
func (a *Authority) Verify(chain []*x509.Certificate) (commonName string, err error) {
	if len(chain) == 0 {
		return "", errors.New("the client has shown no certificate")
	}
	roots := a.Get() // never nil, which would stand for the machine's authorities
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	leaf := chain[0]
	verified, err := leaf.Verify(options)
	// OpenSSL makes these further checks for PostgreSQL, and Go does not.
	switch {
	case err != nil:
		return "", err
	case !slices.ContainsFunc(verified, func(path []*x509.Certificate) bool { return !slices.ContainsFunc(path, hasWeakKey) }):
		return "", fmt.Errorf("the certificate or its issuer has an RSA key of fewer than %d bits", minRSABits)
	case leaf.KeyUsage != 0 && leaf.KeyUsage&(x509.KeyUsageDigitalSignature|x509.KeyUsageKeyAgreement) == 0,
		len(leaf.ExtKeyUsage) > 0 && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageClientAuth):
		return "", errors.New("the key usage of the certificate does not allow a client to log in")
	}
	return CommonName(leaf), nil
}

const minRSABits = 2048

func hasWeakKey(c *x509.Certificate) bool {
	key, ok := c.PublicKey.(*rsa.PublicKey)
	return ok && key.N.BitLen() < minRSABits
}

// CommonName returns the first common name of a certificate's subject, as PostgreSQL does. Subject.CommonName
// is the last one, which an authority that checks only the first would let the applicant choose.
func CommonName(c *x509.Certificate) string {
	for _, attribute := range c.Subject.Names {
		if attribute.Type.Equal(asn1.ObjectIdentifier{2, 5, 4, 3}) {
			return fmt.Sprint(attribute.Value)
		}
	}
	return ""
}
