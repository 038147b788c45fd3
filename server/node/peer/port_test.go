package peer

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPort: a connection goes where its protocol belongs. A client without the secret gets nothing.
func TestPort(t *testing.T) {
	s, err := ParseToken(NewSecret().Token())
	require.NoError(t, err)
	_, err = ParseToken("abc")
	require.ErrorContains(t, err, "fasti token")
	config, err := s.TLS()
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	answer := func(c net.Conn, text string) {
		_, _ = c.Write([]byte(text))
		_ = c.Close()
	}
	closing, end := context.WithCancel(t.Context())
	p := Serve(closing, l, newKeyring(t, Secrets{Current: s}), func(c net.Conn) bool { answer(c, "meta"); return true })
	defer func() { end(); p.Close() }()
	go Accept(p.grpc, func(c net.Conn) { answer(c, "grpc") })
	go Accept(p.http, func(c net.Conn) { answer(c, "http") })

	get := func(p *Port, protocol string) string {
		c, err := p.dial(t.Context(), l.Addr().String(), protocol)
		if err != nil {
			return err.Error()
		}
		b, _ := io.ReadAll(c)
		_ = c.Close()
		return string(b)
	}
	require.Equal(t, "meta", get(p, protocolMeta))
	require.Equal(t, "grpc", get(p, protocolGRPC))
	require.Equal(t, "http", get(p, "http/1.1"))
	anonymous := &Port{keyring: newKeyring(t, Secrets{Current: s})}
	anonymous.keyring.client = &tls.Config{RootCAs: config.RootCAs, ServerName: ServerName}
	require.Empty(t, get(anonymous, protocolGRPC))
	require.Empty(t, get(anonymous, protocolMeta))
	require.Contains(t, get(&Port{keyring: newKeyring(t, Secrets{Current: NewSecret()})}, protocolMeta), "certificate")
}

func newKeyring(t *testing.T, s Secrets) *Keyring {
	t.Helper()
	k, err := NewKeyring(s)
	require.NoError(t, err)
	return k
}

// echoPort returns a Port that echoes what its metadata clients send.
func echoPort(t *testing.T, s Secrets) *Port {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p := Serve(t.Context(), l, newKeyring(t, s), func(c net.Conn) bool {
		go func() { _, _ = io.Copy(c, c); _ = c.Close() }()
		return true
	})
	t.Cleanup(p.Close)
	return p
}

// connect returns a function that reports whether a new connection between two ports still works.
func connect(t *testing.T, from, to *Port) (works func() bool) {
	t.Helper()
	c, err := from.DialMeta(t.Context(), to.listener.Addr().String())
	if err != nil {
		return func() bool { return false }
	}
	t.Cleanup(func() { _ = c.Close() })
	return func() bool {
		_, writeErr := c.Write([]byte{1})
		_, readErr := c.Read(make([]byte, 1))
		return writeErr == nil && readErr == nil
	}
}

// Two members can connect throughout a rotation, and keep their connections. Another holder of the old
// secret loses its connections in both directions, and gets no new ones.
func TestRotation(t *testing.T) {
	old, next := NewSecret(), NewSecret()
	before := Secrets{Current: old}
	a, b, outsider := echoPort(t, before), echoPort(t, before), echoPort(t, before)
	ofMembers, inbound, outbound := connect(t, a, b), connect(t, outsider, a), connect(t, a, outsider)
	require.True(t, ofMembers() && inbound() && outbound())

	for _, s := range []Secrets{{Current: old, Next: next}, {Current: old, Next: next, Switched: true}, before.ReplacedBy(next)} {
		for _, p := range []*Port{a, b} {
			p.keyring.SetMembers([]string{a.keyring.ProcessKey(), b.keyring.ProcessKey()})
			require.NoError(t, p.keyring.Set(s))
			require.True(t, connect(t, a, b)() && connect(t, b, a)() && ofMembers())
		}
	}
	require.False(t, inbound())
	require.False(t, outbound())
	require.False(t, connect(t, outsider, a)())
	require.False(t, connect(t, a, outsider)())
	outsider.keyring.client.RootCAs = a.ClientTLS().RootCAs // now only the server can refuse
	require.False(t, connect(t, outsider, a)())
	require.True(t, connect(t, echoPort(t, Secrets{Current: next}), a)(), "a node that joins with the new token")
}
