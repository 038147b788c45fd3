package node

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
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

// TestReplicas: what a group gets next as nodes come, catch up and go.
func TestReplicas(t *testing.T) {
	r := func(id uint64, learner bool) cluster.Replica {
		return cluster.Replica{ID: id, Node: schema.NodeID(id), Learner: learner}
	}
	one := []cluster.Replica{r(1, false)}
	three := []cluster.Replica{r(1, false), r(2, true), r(3, true)}
	whole := []cluster.Replica{r(1, false), r(2, false), r(3, false)}
	nodes := []schema.NodeID{1, 2, 3}
	require.Equal(t, one, replicas(one, nodes[:1], false))
	require.Equal(t, three, replicas(one, nodes, false))
	require.Equal(t, whole, replicas(three, nodes, true))
	require.Equal(t, whole, replicas(whole, nodes, false), "a vote stays")
	require.Equal(t, []cluster.Replica{r(1, false), r(3, false), r(4, true)}, replicas(whole, []schema.NodeID{1, 3, 4}, false))

	info := func(match ...uint64) (i replica.GroupInfo) {
		i.Last = 1000
		for n, m := range match {
			i.Replicas = append(i.Replicas, replica.ReplicaInfo{ID: uint64(n + 1), Match: m, Active: m > 0})
		}
		return i
	}
	require.True(t, near(three, info(1000, 990, 1000)))
	require.False(t, near(three, info(1000, 1000, 5)), "one is behind")
	require.False(t, near(three, info(1000, 1000)), "one is not there yet")
	require.True(t, near(whole, info(1000, 1000, 0)), "one that votes may be away")
}
