package admin

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

// TestConnectionLimit fills a server with idle connections, running requests and silent clients in
// turn. New clients and probes must be answered each time.
func TestConnectionLimit(t *testing.T) {
	const limit, regular = 16, 14
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	entered, release := make(chan struct{}), make(chan struct{})
	limited, ok := WithConnectionLimit(l, limit).(*limiter)
	require.True(t, ok)
	countConnections := func() int {
		limited.mu.Lock()
		defer limited.mu.Unlock()
		return len(limited.conns)
	}
	s := Serve(limited, NewRoutes(prometheus.NewRegistry(), func() bool { return true }, func() []string { return nil }, Access{},
		func(mux *http.ServeMux) {
			mux.HandleFunc("/quick", func(http.ResponseWriter, *http.Request) {})
			mux.HandleFunc("/slow", func(http.ResponseWriter, *http.Request) {
				entered <- struct{}{}
				<-release
			})
		}))
	dial := func() net.Conn {
		conn, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
	send := func(conn net.Conn, path string) net.Conn {
		_, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path)
		require.NoError(t, err)
		return conn
	}
	receive := func(conn net.Conn, status int) (staysOpen bool) {
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(t, err)
		_, err = io.ReadAll(response.Body)
		require.NoError(t, err)
		require.Equal(t, status, response.StatusCode)
		return !response.Close
	}

	var kept []net.Conn
	for i := range 3 * limit {
		conn := dial()
		require.Equal(t, i < regular, receive(send(conn, "/quick"), 200))
		if i < regular {
			kept = append(kept, conn)
		} else {
			_, err := conn.Read(make([]byte, 1))
			require.ErrorIs(t, err, io.EOF)
			// net/http reports a connection as closed only after closing it. Two such connections
			// would fill the server, and the next client would take the place of a kept one.
			require.Eventually(t, func() bool { return countConnections() == regular }, time.Minute, time.Millisecond)
		}
	}
	// New clients take the places of idle ones.
	var running []net.Conn
	for range regular {
		running = append(running, send(dial(), "/slow"))
		<-entered
	}
	receive(send(dial(), "/quick"), 503)
	// A probe takes the place of a silent client.
	for range limit - regular {
		dial()
	}
	receive(send(dial(), "/healthz"), 200)
	for _, conn := range kept {
		_, err := conn.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
	}
	close(release)
	for _, conn := range running {
		receive(conn, 200)
	}
	require.NoError(t, s.Close(t.Context()))
}
