package rpc

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// ServerOptions tunes a Server.
type ServerOptions struct {
	// Mux has the handlers of calls from other nodes. Default: none.
	Mux *wire.Mux
	// Direct accepts the connections of PeersOptions.DialDirect. It must admit only nodes of the
	// cluster. The Server closes it. Default: none.
	Direct net.Listener
}

// Server answers other nodes.
type Server struct {
	grpc   *grpc.Server
	health *health.Server
	served chan error
	mux    *wire.Mux
	calls  sync.WaitGroup           // goroutines of serveCalls and of direct connections
	stop   context.CancelFunc       // ends the direct connections
	raft   atomic.Pointer[attached] // nil before Attach
	peers  atomic.Pointer[Peers]    // nil before RelayThrough
}

type attached struct {
	cluster string
	self    schema.NodeID
	host    *replica.Host
}

// Serve answers on l, which it closes, until Close. It says NOT_SERVING until Ready.
func Serve(l net.Listener, o ServerOptions) *Server {
	s := &Server{health: health.NewServer(), served: make(chan error, 1), mux: cmp.Or(o.Mux, new(wire.Mux))}
	s.grpc = grpc.NewServer(
		grpc.Creds(handshake{insecure.NewCredentials()}),
		grpc.ForceServerCodecV2(newCodec()),
		grpc.MaxRecvMsgSize(frameMax),
		grpc.MaxConcurrentStreams(streamsMax),
		grpc.StaticStreamWindowSize(streamWindow),
		grpc.StaticConnWindowSize(connectionWindow),
		grpc.ConnectionTimeout(10*time.Second),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingAfter / 2, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: pingAfter, Timeout: pingTimeout}),
		grpc.WaitForHandlers(true),
	)
	s.health.SetServingStatus("", healthpb.HealthCheckResponse_NOT_SERVING)
	healthpb.RegisterHealthServer(s.grpc, s.health)
	s.grpc.RegisterService(&raftService, s)
	s.mux.Handle(methodWitness, s.serveWitness)
	ctx, stop := context.WithCancel(context.Background())
	if s.stop = stop; o.Direct != nil {
		s.calls.Go(func() { s.acceptDirect(ctx, o.Direct) })
	}
	go func() { s.served <- s.grpc.Serve(l) }()
	return s
}

// Attach gives the messages and snapshots to h that nodes of the cluster send to node self.
// Before it they are refused.
func (s *Server) Attach(cluster string, self schema.NodeID, h *replica.Host) {
	s.raft.Store(&attached{cluster, self, h})
}

// Ready makes the health service say SERVING.
func (s *Server) Ready() { s.health.SetServingStatus("", healthpb.HealthCheckResponse_SERVING) }

// Close tells watchers that the node goes down, ends all streams and waits for their
// handlers.
func (s *Server) Close() error {
	s.health.Shutdown()
	s.stop()
	s.grpc.Stop()
	s.calls.Wait()
	return <-s.served
}

const (
	serviceName    = "fasti.Raft"
	methodUrgent   = "Urgent"
	methodLog      = "Log"
	methodSnapshot = "Snapshot"
	methodCall     = "Call"
)

// raftService is described by hand: its payloads are not of protobuf.
var raftService = grpc.ServiceDesc{
	ServiceName: serviceName,
	HandlerType: (*any)(nil),
	Streams: []grpc.StreamDesc{
		stream(methodUrgent, (*Server).receive),
		stream(methodLog, (*Server).receive),
		stream(methodSnapshot, (*Server).receiveSnapshot),
		{StreamName: methodCall, ClientStreams: true, ServerStreams: true, Handler: func(s any, st grpc.ServerStream) error {
			return s.(*Server).serveCalls(st) //nolint:errcheck // gRPC passes the *Server that was registered
		}},
	},
}

func stream(name string, f func(*Server, *attached, grpc.ServerStream) error) grpc.StreamDesc {
	return grpc.StreamDesc{StreamName: name, ClientStreams: true, ServerStreams: true, Handler: func(s any, st grpc.ServerStream) error {
		a, err := s.(*Server).welcome(st.Context())
		if err != nil {
			return err
		}
		if err := st.SendHeader(metadata.Pairs(keyTo, node(a.self))); err != nil {
			return err
		}
		return f(s.(*Server), a, st)
	}}
}

// Keys of the metadata that a stream begins with.
const (
	keyCluster = "fasti-cluster" // id of the sender's cluster
	keyTo      = "fasti-to"      // id of the node that it wants
)

func node(id schema.NodeID) string { return strconv.Itoa(int(id)) }

// welcome refuses a stream that is not for this node, or not from one of its cluster.
func (s *Server) welcome(ctx context.Context) (*attached, error) {
	if err := authenticate(ctx); err != nil {
		return nil, err
	}
	return s.addressee(incoming(ctx, keyCluster), incoming(ctx, keyTo))
}

// authenticate refuses a stream over TLS whose client has shown no certificate of the cluster.
func authenticate(ctx context.Context) error {
	if p, _ := peer.FromContext(ctx); p != nil {
		if t, ok := p.AuthInfo.(credentials.TLSInfo); ok && len(t.State.VerifiedChains) == 0 {
			return status.Error(codes.Unauthenticated, "rpc: nodes need a certificate of their cluster")
		}
	}
	return nil
}

// incoming returns a value of a stream's metadata, or "" unless the key has exactly one.
func incoming(ctx context.Context, key string) string {
	if v := metadata.ValueFromIncomingContext(ctx, key); len(v) == 1 {
		return v[0]
	}
	return ""
}

// addressee returns this node's replicas if it is the node and in the cluster that a caller names.
func (s *Server) addressee(cluster, to string) (*attached, error) {
	a := s.raft.Load()
	switch {
	case a == nil:
		return nil, status.Error(codes.Unavailable, "rpc: this node has no replicas yet")
	case cluster != a.cluster:
		return nil, status.Errorf(codes.FailedPrecondition, "rpc: node %d belongs to cluster %s, not to %q", a.self, a.cluster, cluster)
	case to != node(a.self):
		return nil, status.Errorf(codes.FailedPrecondition, "rpc: this is node %d, not %q", a.self, to)
	}
	return a, nil
}

// receive gives the Host what a stream of messages brings.
func (*Server) receive(a *attached, st grpc.ServerStream) error {
	var f frame
	for {
		if err := st.RecvMsg(&f); err != nil {
			return ended(err)
		}
		for _, l := range f {
			a.host.Receive(l.group, l.m)
		}
		clear(f)
	}
}

// receiveSnapshot answers when the snapshot is installed.
func (*Server) receiveSnapshot(a *attached, st grpc.ServerStream) error {
	var f frame
	if err := st.RecvMsg(&f); err != nil {
		return ended(err)
	}
	if len(f) != 1 {
		return status.Error(codes.InvalidArgument, "rpc: a snapshot begins with one message")
	}
	if err := a.host.ReceiveSnapshot(st.Context(), f[0].group, f[0].m, &pieces{st: st}); err != nil {
		return status.Error(codes.Aborted, err.Error())
	}
	return nil
}

func ended(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// pieces reads a stream of them.
type pieces struct {
	st        grpc.ServerStream
	buf, rest piece
}

func (p *pieces) Read(b []byte) (int, error) {
	for len(p.rest) == 0 {
		if err := p.st.RecvMsg(&p.buf); err != nil {
			return 0, err
		}
		p.rest = p.buf
	}
	n := copy(b, p.rest)
	p.rest = p.rest[n:]
	return n, nil
}

// handshake takes the connections that the listener gives: plain, or of TLS, of which it
// remembers whom they are from.
type handshake struct {
	credentials.TransportCredentials
}

func (h handshake) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	t, ok := c.(interface {
		HandshakeContext(context.Context) error
		ConnectionState() tls.ConnectionState
	})
	if !ok {
		return h.TransportCredentials.ServerHandshake(c)
	}
	// gRPC has set a deadline on the connection.
	if err := t.HandshakeContext(context.Background()); err != nil {
		return nil, nil, fmt.Errorf("rpc: handshake: %w", err)
	}
	return c, credentials.TLSInfo{
		State:          t.ConnectionState(),
		CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}, nil
}

func (h handshake) Clone() credentials.TransportCredentials { return h }
