package rpc

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
)

// The address of node 2 leads to another node at first. Once it is right, each of the three
// connections must find node 2, although the other node keeps running.
func TestAddressLeadsToAnotherNode(t *testing.T) {
	for name, attach := range map[string]func(*Server){
		"another node":    func(s *Server) { s.Attach("c", 3, nil) },
		"another cluster": func(s *Server) { s.Attach("d", 2, nil) },
		"not joined":      func(*Server) {},
	} {
		t.Run(name, func(t *testing.T) {
			var address atomic.Pointer[string]
			mux := new(wire.Mux)
			mux.Handle("echo", func(_ context.Context, request []byte) ([]byte, error) { return request, nil })
			serve := func() *Server {
				l, err := net.Listen("tcp", "127.0.0.1:0")
				require.NoError(t, err)
				s := Serve(l, ServerOptions{Mux: mux})
				t.Cleanup(func() { require.NoError(t, s.Close()) })
				address.Store(new(l.Addr().String()))
				return s
			}
			attach(serve())
			peers := NewPeers(PeersOptions{Cluster: "c", Self: 1, Address: func(schema.NodeID) string { return *address.Load() }})
			defer peers.Close()
			try := func() error {
				_, callErr := peers.Call(t.Context(), 2, "echo", []byte("x"))
				stream, err := peers.Stream(t.Context(), 2, "echo", []byte("x"))
				if err == nil {
					defer stream.Close()
					_, err = stream.Recv()
				}
				return errors.Join(callErr, err)
			}
			for range 3 {
				require.ErrorIs(t, try(), wire.ErrUnreachable)
			}
			serve().Attach("c", 2, nil)
			require.Eventually(t, func() bool { return try() == nil && peers.Alive(2) }, 30*time.Second, 20*time.Millisecond)
		})
	}
}
