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
	p := Serve(closing, l, config, func(c net.Conn) bool { answer(c, "meta"); return true })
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
	anonymous := &Port{client: &tls.Config{RootCAs: config.RootCAs, ServerName: ServerName}}
	require.Empty(t, get(anonymous, protocolGRPC))
	require.Empty(t, get(anonymous, protocolMeta))
	other, err := NewSecret().TLS()
	require.NoError(t, err)
	require.Contains(t, get(&Port{client: other}, protocolMeta), "certificate")
}
