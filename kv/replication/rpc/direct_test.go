package rpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/rpc/rpctest"
	"github.com/dejaq/fasti/meta/schema"
)

// countingConn counts the bytes that are written to a connection.
type countingConn struct {
	net.Conn
	written *atomic.Int64
}

func (c countingConn) Write(b []byte) (int, error) {
	c.written.Add(int64(len(b)))
	return c.Conn.Write(b)
}

// connectDirectly returns node 1's peers, with an idle direct connection to node 2, which serves
// mux. The gRPC connections pass through the proxy.
func connectDirectly(t *testing.T, mux *wire.Mux) (*Peers, *rpctest.Proxy) {
	t.Helper()
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		return l
	}
	l, direct := listen(), listen()
	proxy := rpctest.NewProxy(t, l.Addr().String)
	server := Serve(l, ServerOptions{Mux: mux, Direct: direct})
	server.Attach("c", 2, nil)
	var written atomic.Int64
	peers := NewPeers(PeersOptions{
		Cluster: "c", Self: 1,
		Address: func(id schema.NodeID) string { return map[schema.NodeID]string{2: proxy.Addr()}[id] },
		DialDirect: func(ctx context.Context, _ string) (net.Conn, error) {
			c, err := new(net.Dialer).DialContext(ctx, "tcp", direct.Addr().String())
			return countingConn{c, &written}, err
		},
	})
	t.Cleanup(func() { require.NoError(t, errors.Join(peers.Close(), server.Close())) })
	mux.Handle("ping", func(context.Context, []byte) ([]byte, error) { return nil, nil })
	require.Eventually(t, func() bool {
		before := written.Load()
		_, err := peers.Call(t.Context(), 2, "ping", make([]byte, 1000))
		return err == nil && written.Load() > before+1000
	}, time.Minute, time.Millisecond, "no call used a direct connection")
	return peers, proxy
}

// A direct connection has no pings of its own. Its call ends when Raft's connection to the node does.
func TestDirectCallEndsWithRaftConnection(t *testing.T) {
	mux := new(wire.Mux)
	peers, proxy := connectDirectly(t, mux)
	ended := make(chan struct{})
	mux.Handle("wait", func(ctx context.Context, _ []byte) ([]byte, error) {
		defer close(ended)
		proxy.Break()
		<-ctx.Done()
		return nil, ctx.Err()
	})
	_, err := peers.Call(t.Context(), 2, "wait", nil)
	require.ErrorIs(t, err, wire.ErrBroken)
	<-ended
}

// Calls that wait must not hold up others, however many they are.
func TestDirectConnectionsBusy(t *testing.T) {
	mux := new(wire.Mux)
	peers, _ := connectDirectly(t, mux)
	const calls = 3 * directPerNode
	var arrived atomic.Int32
	all := make(chan struct{})
	mux.Handle("meet", func(context.Context, []byte) ([]byte, error) {
		if arrived.Add(1) == calls {
			close(all)
		}
		<-all
		return nil, nil
	})
	errs := make(chan error)
	for range calls {
		go func() {
			_, err := peers.Call(t.Context(), 2, "meet", nil)
			errs <- err
		}()
	}
	for range calls {
		require.NoError(t, <-errs)
	}
	require.LessOrEqual(t, peers.direct.Load(), int32(directPerNode))
}

// An address can pass to another node, which must not answer in the name of the former one.
func TestDirectConnectionToWrongNode(t *testing.T) {
	peers, _ := connectDirectly(t, new(wire.Mux))
	r, err := peers.remote(3)
	require.NoError(t, err)
	_, err = r.direct.dial(t.Context())
	require.ErrorContains(t, err, `this is node 2, not "3"`)
}

func TestDirectStream(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newDirectStream(new(bytes.Buffer))
		sizes := rapid.SliceOfN(rapid.OneOf(rapid.IntRange(0, 9), rapid.IntRange(directBuffer-9, directBuffer+9)), 1, 5).Draw(t, "sizes")
		for i, size := range sizes {
			require.NoError(t, sendMessage(s, kindMessage, nil, bytes.Repeat([]byte{byte(i)}, size)))
		}
		for i, size := range sizes {
			kind, body, err := receiveMessage(s)
			require.NoError(t, err)
			require.EqualValues(t, kindMessage, kind)
			require.True(t, bytes.Equal(bytes.Repeat([]byte{byte(i)}, size), body))
		}
		_, _, err := receiveMessage(s)
		require.ErrorIs(t, err, io.EOF)
	})
}

func FuzzDirectStream(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x02Pa\x00\x00\x00\x02Eb"))
	f.Add(binary.BigEndian.AppendUint32(nil, frameMax+1))
	f.Fuzz(func(t *testing.T, input []byte) {
		if _, body, err := receiveMessage(newDirectStream(bytes.NewBuffer(input))); err == nil {
			require.Less(t, len(body), len(input))
		}
	})
}
