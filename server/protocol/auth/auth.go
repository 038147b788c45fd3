// Package auth proves passwords: SCRAM-SHA-256 (RFC 7677) over verifiers, from which
// no password can be read. It is the door of xdg-go/scram. It also verifies the certificates
// of clients, and slows down those that guess passwords.
//
// A verifier is text in PostgreSQL's form, so that dumps of roles go both ways:
//
//	SCRAM-SHA-256$<iterations>:<salt>$<StoredKey>:<ServerKey>   (base64)
//
// # Why a role without a password is trusted locally
//
// A first start must work without configuration, and a password must protect a role once it is set.
// Without a file of rules (package hba), the login method therefore depends only on the role and on
// whether the client is local. Requiring passwords from all roles once any role has one would lock
// out the superuser. The price is that on a shared machine both initial superusers need passwords,
// and a local user can find the roles without one by trying each.
package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/xdg-go/scram"
)

// The SASL mechanisms. MechanismPlus also binds the proof to the server's TLS certificate, so
// that a man in the middle cannot pass it on.
const (
	Mechanism     = "SCRAM-SHA-256"
	MechanismPlus = "SCRAM-SHA-256-PLUS"
)

// PostgreSQL's SCRAM_DEFAULT_ITERATIONS and SCRAM_DEFAULT_SALT_LEN.
const (
	iterations = 4096
	saltBytes  = 16
	keyBytes   = 32
)

// ErrFailed is returned when the client does not know the password.
var ErrFailed = errors.New("auth: password not proved")

// ErrChannelBinding is returned when the client saw another certificate than the server's, or
// was made to believe that the server has no channel binding.
var ErrChannelBinding = errors.New("auth: channel binding failed")

// Verifier is what is stored for a password. It is immutable.
type Verifier struct{ keys scram.StoredCredentials }

// New returns the verifier of a password with a fresh salt.
func New(password string) (*Verifier, error) {
	salt := make([]byte, saltBytes)
	rand.Read(salt)
	return derive(password, scram.KeyFactors{Salt: string(salt), Iters: iterations})
}

func derive(password string, factors scram.KeyFactors) (*Verifier, error) {
	client, err := scram.SHA256.NewClientUnprepped("", prepare(password), "")
	if err != nil {
		return nil, fmt.Errorf("auth: %w", err)
	}
	keys, err := client.GetStoredCredentialsWithError(factors)
	if err != nil {
		return nil, fmt.Errorf("auth: %w", err)
	}
	return &Verifier{keys}, nil
}

// Matches reports whether v is the verifier of password.
func (v *Verifier) Matches(password string) bool {
	other, err := derive(password, v.keys.KeyFactors)
	return err == nil && hmac.Equal(other.keys.StoredKey, v.keys.StoredKey)
}

// Parse reads a verifier's text; ok is false for anything else.
func Parse(text string) (v *Verifier, ok bool) {
	body, ok := strings.CutPrefix(text, Mechanism+"$")
	if !ok {
		return nil, false
	}
	factors, keys, _ := strings.Cut(body, "$")
	count, salt, _ := strings.Cut(factors, ":")
	stored, server, _ := strings.Cut(keys, ":")
	v = &Verifier{}
	n, err := strconv.ParseInt(count, 10, 32)
	ok = err == nil && n > 0
	decode := func(s string, size int) []byte {
		b, err := base64.StdEncoding.DecodeString(s)
		ok = ok && err == nil && (len(b) == size || size == 0 && len(b) > 0)
		return b
	}
	v.keys.Iters = int(n)
	v.keys.Salt = string(decode(salt, 0))
	v.keys.StoredKey, v.keys.ServerKey = decode(stored, keyBytes), decode(server, keyBytes)
	return v, ok
}

// String returns the text that Parse reads.
func (v *Verifier) String() string {
	e := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("%s$%d:%s$%s:%s", Mechanism, v.keys.Iters, e([]byte(v.keys.Salt)), e(v.keys.StoredKey), e(v.keys.ServerKey))
}

// Conversation is one client's proof: two messages, each answered. It belongs to
// one goroutine.
type Conversation struct {
	c *scram.ServerConversation
	// bound says that the client chose MechanismPlus.
	bound   bool
	started bool
}

// Binding identifies the server's certificate (tls-server-end-point, RFC 5929). The zero value
// means that the connection has no channel binding.
type Binding struct{ binding scram.ChannelBinding }

// BindingOf returns the binding of a certificate in DER form. It is the zero Binding if the
// certificate's signature has no hash function, as with Ed25519.
func BindingOf(certificate []byte) Binding {
	leaf, err := x509.ParseCertificate(certificate)
	if err != nil {
		return Binding{}
	}
	// The library hashes the peer's certificate, since it expects to be called by the client.
	binding, err := scram.NewTLSServerEndpointBinding(&tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}})
	if err != nil {
		return Binding{}
	}
	return Binding{binding}
}

// Mechanisms returns the mechanisms to offer on a connection, the preferred one first.
func (b Binding) Mechanisms() []string {
	if b.binding.IsSupported() {
		return []string{MechanismPlus, Mechanism}
	}
	return []string{Mechanism}
}

// Begin starts a proof by one of b.Mechanisms. The user name in the client's message is ignored.
func (v *Verifier) Begin(mechanism string, b Binding) (*Conversation, error) {
	s, err := scram.SHA256.NewServer(func(string) (scram.StoredCredentials, error) { return v.keys, nil })
	if err != nil {
		return nil, fmt.Errorf("auth: %w", err)
	}
	return &Conversation{c: s.NewConversationWithChannelBinding(b.binding), bound: mechanism == MechanismPlus}, nil
}

// Step answers a message. proved says that the password was right and that reply is the last
// one. It returns ErrFailed for a wrong password, ErrChannelBinding, or another error for a
// malformed message.
func (c *Conversation) Step(message string) (reply string, proved bool, err error) {
	if !c.started && strings.HasPrefix(message, "p=") != c.bound {
		return "", false, errors.New("auth: the channel binding flag contradicts the mechanism")
	}
	c.started = true
	reply, err = c.c.Step(message)
	switch {
	case err == nil:
		return reply, c.c.Done() && c.c.Valid(), nil
	case reply == scram.ErrInvalidProof:
		return "", false, ErrFailed
	case reply == scram.ErrChannelBindingsDontMatch, reply == scram.ErrServerDoesSupportChannelBinding:
		return "", false, ErrChannelBinding
	}
	return "", false, fmt.Errorf("auth: %w", err)
}
