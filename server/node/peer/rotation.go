package peer

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// maxRetired bounds the former secrets that a node remembers.
const maxRetired = 100

// Secrets are the secrets that a node knows. A rotation takes three steps, and every node completes
// a step before any node begins the next one, so that any two nodes can always connect:
//
//	step     accepts from others   connects with
//	-        Current               Current
//	accept   Current and Next      Current
//	switch   Current and Next      Next
//	finish   Next, which becomes Current
type Secrets struct {
	Current Secret
	// Next is set during a rotation.
	Next Secret
	// Switched is set once the node connects with Next.
	Switched bool
	// Retired has the fingerprints of the former secrets, oldest first.
	Retired []string
}

// Dialing returns the secret with which the node connects to others.
func (s Secrets) Dialing() Secret {
	if s.Switched {
		return s.Next
	}
	return s.Current
}

// ServerName returns the name that the node asks for when it connects. Before the first rotation it is
// the plain ServerName, because the certificates of earlier releases have no other.
func (s Secrets) ServerName() string {
	if s.Switched || len(s.Retired) > 0 {
		return s.Dialing().serverName()
	}
	return ServerName
}

// ReplacedBy returns the secrets after a rotation to next has finished.
func (s Secrets) ReplacedBy(next Secret) Secrets {
	retired := append(slices.Clone(s.Retired), s.Current.Fingerprint())
	return Secrets{Current: next, Retired: retired[max(0, len(retired)-maxRetired):]}
}

// IsRetired reports whether secret is a former secret of the cluster.
func (s Secrets) IsRetired(secret Secret) bool {
	return slices.Contains(s.Retired, secret.Fingerprint())
}

// Valid reports whether s has the length of a secret. The other methods panic if it does not.
func (s Secret) Valid() bool { return len(s) == ed25519.SeedSize }

// Equal reports whether two secrets are the same.
func (s Secret) Equal(other Secret) bool { return bytes.Equal(s, other) }

// Fingerprint identifies the secret without revealing it.
func (s Secret) Fingerprint() string { return fingerprint(ed25519.NewKeyFromSeed(s).Public()) }

// serverName is the name by which a client asks for the certificate of this very secret.
func (s Secret) serverName() string { return s.Fingerprint() + "." + ServerName }

// fingerprint returns the hash of an ed25519 public key, and "" for any other key.
func fingerprint(public any) string {
	key, ok := public.(ed25519.PublicKey)
	if !ok {
		return ""
	}
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:16])
}
