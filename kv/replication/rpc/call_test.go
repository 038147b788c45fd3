package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
)

// eachNetwork runs a test over the loopback, gRPC, a relay and a direct connection, which must behave
// alike. Node 2 serves mux.
func eachNetwork(t *testing.T, test func(t *testing.T, mux *wire.Mux, network wire.Network)) {
	t.Helper()
	t.Run("loopback", func(t *testing.T) {
		mux := new(wire.Mux)
		test(t, mux, wire.WithSelf(2, mux, nil))
	})
	t.Run("grpc", func(t *testing.T) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		mux := new(wire.Mux)
		server := Serve(l, ServerOptions{Mux: mux})
		server.Attach("c", 2, nil)
		peers := NewPeers(PeersOptions{Cluster: "c", Self: 1, Address: func(id schema.NodeID) string {
			return map[schema.NodeID]string{2: l.Addr().String()}[id]
		}})
		defer func() { require.NoError(t, errors.Join(peers.Close(), server.Close())) }()
		test(t, mux, peers)
	})
	t.Run("relayed", func(t *testing.T) {
		mux := new(wire.Mux)
		peers, _ := connectThroughRelay(t, mux)
		test(t, mux, peers)
	})
	t.Run("direct", func(t *testing.T) {
		mux := new(wire.Mux)
		peers, _ := connectDirectly(t, mux)
		test(t, mux, peers)
	})
}

// Calls return responses of any size, and their errors tell whether the handler ran.
func TestCall(t *testing.T) {
	eachNetwork(t, func(t *testing.T, mux *wire.Mux, network wire.Network) {
		mux.Handle("echo", func(_ context.Context, request []byte) ([]byte, error) { return request, nil })
		mux.Handle("fail", func(context.Context, []byte) ([]byte, error) { return nil, &wire.Failure{Text: "no", Data: []byte{7}} })
		for _, size := range []int{0, 1, frameTarget, 2*frameTarget + 1} {
			request := bytes.Repeat([]byte{byte(size)}, size)
			response, err := network.Call(t.Context(), 2, "echo", request)
			require.NoError(t, err)
			require.True(t, bytes.Equal(request, response))
		}
		_, err := network.Call(t.Context(), 2, "fail", nil)
		require.Equal(t, &wire.Failure{Text: "no", Data: []byte{7}}, err)
		_, err = network.Call(t.Context(), 2, "missing", nil)
		require.ErrorIs(t, err, wire.ErrUnreachable)
		_, err = network.Call(t.Context(), 3, "echo", nil)
		require.ErrorIs(t, err, wire.ErrUnreachable)
	})
}

// A caller that gives up cancels the handler, and gets an error that leaves the outcome open.
func TestCallCancelled(t *testing.T) {
	eachNetwork(t, func(t *testing.T, mux *wire.Mux, network wire.Network) {
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		mux.Handle("wait", func(ctx context.Context, _ []byte) ([]byte, error) {
			defer close(ended)
			cancel()
			<-ctx.Done()
			return nil, ctx.Err()
		})
		_, err := network.Call(ctx, 2, "wait", nil)
		require.ErrorIs(t, err, wire.ErrBroken)
		require.ErrorIs(t, err, context.Canceled)
		<-ended
	})
}

// A stream carries messages both ways. It ends with io.EOF only if its handler succeeded, and
// removing the handler breaks it.
func TestStream(t *testing.T) {
	eachNetwork(t, func(t *testing.T, mux *wire.Mux, network wire.Network) {
		remove := mux.HandleStream("echo", func(_ context.Context, message []byte, pipe wire.Pipe) (err error) {
			for len(message) > 0 && err == nil {
				if err = pipe.Send(message); err == nil {
					message, err = pipe.Recv()
				}
			}
			return err
		})
		open := func() wire.Stream {
			s, err := network.Stream(t.Context(), 2, "echo", []byte("a"))
			require.NoError(t, err)
			message, err := s.Recv()
			require.NoError(t, err)
			require.Equal(t, "a", string(message))
			return s
		}
		s := open()
		require.NoError(t, s.Send(nil))
		_, err := s.Recv()
		require.ErrorIs(t, err, io.EOF)
		s.Close()

		s = open()
		defer s.Close()
		remove()
		_, err = s.Recv()
		require.ErrorIs(t, err, wire.ErrBroken)
		require.NotErrorIs(t, err, io.EOF)
	})
}
