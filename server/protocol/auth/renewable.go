package auth

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"slices"
	"sync"
	"time"
)

// Renewable is the content of PEM files, which are read again when they have changed. While they are
// invalid, the last valid content stays in use. It is safe for concurrent use.
type Renewable[T any] struct {
	paths []string
	read  func() (content T, expires time.Time, err error)

	mu      sync.Mutex
	content T
	expires time.Time
	// files describes the files from which content was read.
	files []os.FileInfo
}

// OpenKeyPair reads a server's certificate and its key.
func OpenKeyPair(certFile, keyFile string) (*Renewable[*tls.Certificate], error) {
	r := &Renewable[*tls.Certificate]{paths: []string{certFile, keyFile}, read: func() (*tls.Certificate, time.Time, error) {
		pair, err := tls.LoadX509KeyPair(certFile, keyFile)
		if err != nil {
			return nil, time.Time{}, err
		}
		chain, err := x509.ParseCertificates(slices.Concat(pair.Certificate...))
		if err != nil {
			return nil, time.Time{}, err
		}
		return &pair, slices.MinFunc(chain, compareExpiry).NotAfter, nil
	}}
	return r, r.Refresh()
}

func compareExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// Refresh reads the files if they have changed. It returns an error for as long as they are invalid.
func (r *Renewable[T]) Refresh() (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	files := make([]os.FileInfo, len(r.paths))
	for i, path := range r.paths {
		if files[i], err = os.Stat(path); err != nil {
			return err
		}
	}
	if slices.EqualFunc(files, r.files, func(a, b os.FileInfo) bool {
		return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size()
	}) {
		return nil
	}
	content, expires, err := r.read()
	if err == nil {
		r.content, r.expires, r.files = content, expires, files
	}
	return err
}

// Get returns the newest valid content.
func (r *Renewable[T]) Get() T {
	_ = r.Refresh() // the node polls Refresh, and reports its error
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.content
}

// Expires returns when the content that is in use stops being valid.
func (r *Renewable[T]) Expires() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.expires
}
