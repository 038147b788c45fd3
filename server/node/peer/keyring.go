package peer

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"net"
	"slices"
	"sync"

	"github.com/dejaq/fasti/server/protocol/socket"
)

// Keyring has the TLS configurations for a node's Secrets, and knows the connections that were made
// with them. It is safe for concurrent use.
//
// Each Keyring has a random key of its own, the process key, which it certifies with the secrets. When
// a secret is retired, the process key tells a member's connections from those of anybody else who had
// that secret. The members' connections therefore stay open, and no running statement is interrupted.
type Keyring struct {
	key ed25519.PrivateKey

	mu       sync.Mutex
	accepted []string               // fingerprints of the secrets
	servers  map[string]*tls.Config // by server name
	client   *tls.Config
	members  []string // process keys
	notices  []Notice
	conns    map[*trackedConn]struct{}
}

// NewKeyring returns a Keyring with a new process key.
func NewKeyring(s Secrets) (*Keyring, error) {
	k := &Keyring{key: ed25519.NewKeyFromSeed(NewSecret()), conns: map[*trackedConn]struct{}{}}
	return k, k.Set(s)
}

// ProcessKey returns the fingerprint of the process key.
func (k *Keyring) ProcessKey() string { return fingerprint(k.key.Public()) }

// SetMembers names the process keys whose connections outlive the secret that they were made with.
func (k *Keyring) SetMembers(processKeys []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.members = processKeys
}

// Set replaces the secrets. It closes all connections that were made with any other secret, in either
// direction, except those with members.
func (k *Keyring) Set(s Secrets) error {
	client, err := k.ClientTLSFor(s.Dialing())
	if err != nil {
		return err
	}
	client.ServerName = s.ServerName()
	var accepted []string
	servers, trusted := map[string]*tls.Config{}, x509.NewCertPool()
	for _, secret := range []Secret{s.Current, s.Next} {
		if secret == nil {
			continue
		}
		authority, own, err := k.certify(secret)
		if err != nil {
			return err
		}
		trusted.AddCert(authority)
		accepted = append(accepted, secret.Fingerprint())
		servers[secret.serverName()] = &tls.Config{
			Certificates: []tls.Certificate{own}, ClientCAs: trusted, ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13,
			NextProtos:             []string{protocolGRPC, "http/1.1", protocolMeta, protocolDirect},
			SessionTicketsDisabled: true, // a ticket would outlive its secret
		}
	}
	servers[ServerName] = servers[s.Current.serverName()]

	k.mu.Lock()
	defer k.mu.Unlock()
	k.accepted, k.servers, k.client = accepted, servers, client
	for c := range k.conns {
		if !k.allows(c) {
			delete(k.conns, c)
			_ = c.Conn.Close()
		}
	}
	return nil
}

// certify returns the secret's own certificate, and one for the process key that is signed with it.
func (k *Keyring) certify(s Secret) (*x509.Certificate, tls.Certificate, error) {
	config, err := s.TLS()
	if err != nil {
		return nil, tls.Certificate{}, err
	}
	shared := config.Certificates[0]
	authority, err := x509.ParseCertificate(shared.Certificate[0])
	if err != nil {
		return nil, tls.Certificate{}, err
	}
	own, err := x509.CreateCertificate(nil, &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "fasti node"}, DNSNames: []string{ServerName, s.serverName()},
		NotBefore: authority.NotBefore, NotAfter: authority.NotAfter, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: authority.ExtKeyUsage,
	}, authority, k.key.Public(), shared.PrivateKey)
	return authority, tls.Certificate{Certificate: [][]byte{own}, PrivateKey: k.key}, err
}

// ClientTLS returns the present configuration for short connections to other nodes.
func (k *Keyring) ClientTLS() *tls.Config {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.client
}

// ClientTLSFor returns a configuration that connects only to nodes that accept s.
func (k *Keyring) ClientTLSFor(s Secret) (*tls.Config, error) {
	authority, own, err := k.certify(s)
	if err != nil {
		return nil, err
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(authority)
	return &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: trusted, ServerName: s.serverName(), MinVersion: tls.VersionTLS13}, nil
}

// serverTLS chooses the certificate of the secret that a client asks for.
func (k *Keyring) serverTLS(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if c := k.servers[hello.ServerName]; c != nil {
		return c, nil
	}
	return cmp.Or(k.noticeTLS(hello.ServerName), k.servers[ServerName]), nil
}

// AuthenticatedBy returns the fingerprint of the secret that the other side of a connection has proved.
func AuthenticatedBy(state *tls.ConnectionState) string {
	if state == nil || len(state.VerifiedChains) == 0 {
		return ""
	}
	chain := state.VerifiedChains[0]
	return fingerprint(chain[len(chain)-1].PublicKey)
}

// handshake secures c and tracks it until it is closed. side is tls.Client or tls.Server. After an
// error c is closed.
func (k *Keyring) handshake(ctx context.Context, c net.Conn, side func(net.Conn, *tls.Config) *tls.Conn, config *tls.Config) (*tls.Conn, error) {
	tracked := &trackedConn{Conn: socket.Wrap(c), keyring: k}
	secured := side(tracked, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = c.Close()
		return nil, err
	}
	state := secured.ConnectionState()
	tracked.secret, tracked.processKey = AuthenticatedBy(&state), fingerprint(state.PeerCertificates[0].PublicKey)
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.allows(tracked) {
		_ = c.Close()
		return nil, errors.New("the cluster's secret was rotated during the handshake")
	}
	k.conns[tracked] = struct{}{}
	return secured, nil
}

// allows reports whether c may stay open. The caller holds k.mu.
func (k *Keyring) allows(c *trackedConn) bool {
	return slices.Contains(k.accepted, c.secret) || slices.Contains(k.members, c.processKey)
}

// trackedConn is the connection beneath TLS, with the fingerprints of what the other side has proved.
type trackedConn struct {
	net.Conn
	keyring            *Keyring
	secret, processKey string
}

// HoldNextWrite passes a hint of package rpc on to the socket.
func (c *trackedConn) HoldNextWrite() {
	if s, ok := c.Conn.(interface{ HoldNextWrite() }); ok {
		s.HoldNextWrite()
	}
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.keyring.mu.Lock()
	delete(c.keyring.conns, c)
	c.keyring.mu.Unlock()
	return c.Conn.Close()
}
