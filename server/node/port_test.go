package node

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPort: a connection goes where its protocol belongs. Who does not know the secret gets nothing.
func TestPort(t *testing.T) {
	s, err := parseToken(newSecret().token())
	require.NoError(t, err)
	_, err = parseToken("abc")
	require.ErrorContains(t, err, "fasti token")
	config, err := s.tls()
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	answer := func(c net.Conn, text string) {
		_, _ = c.Write([]byte(text))
		_ = c.Close()
	}
	closing, end := context.WithCancel(t.Context())
	p := servePort(closing, l, config, func(c net.Conn) bool { answer(c, "meta"); return true },
		func(c net.Conn) bool { answer(c, "sql"); return true })
	defer func() { end(); require.NoError(t, p.close(t.Context())) }()
	go accept(p.grpc, func(c net.Conn) { answer(c, "grpc") })
	go accept(p.http, func(c net.Conn) { answer(c, "http") })

	get := func(p *port, protocol string) string {
		c, err := p.dial(t.Context(), l.Addr().String(), protocol)
		if err != nil {
			return err.Error()
		}
		b, _ := io.ReadAll(c)
		_ = c.Close()
		return string(b)
	}
	require.Equal(t, "sql", get(p, protocolSQL))
	require.Equal(t, "meta", get(p, protocolMeta))
	require.Equal(t, "grpc", get(p, protocolGRPC))
	require.Equal(t, "http", get(p, "http/1.1"))
	anonymous := &port{client: &tls.Config{RootCAs: config.RootCAs, ServerName: serverName}}
	require.Empty(t, get(anonymous, protocolGRPC))
	require.Empty(t, get(anonymous, protocolMeta))
	require.Empty(t, get(anonymous, protocolSQL))
	other, err := newSecret().tls()
	require.NoError(t, err)
	require.Contains(t, get(&port{client: other}, protocolSQL), "certificate")
}
