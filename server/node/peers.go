package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"

	"github.com/dejaq/fasti/kv/replication/rpc"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/node/peer"
)

// What etcd reads from files, made from the secret at each start and rotation.
const (
	certFile = "tls.crt"
	keyFile  = "tls.key"
)

// openPort lets other nodes in: to the metadata store and to join at once, to the replicas when
// the server gets them.
func (n *Node) openPort() (*rpc.Server, error) {
	if err := n.writeCertificate(); err != nil {
		return nil, err
	}
	n.keyring.SetNotices(n.self.Notices)
	n.port = peer.Serve(n.closing, n.rpc, n.keyring, n.metaHandler.ServeClient)
	n.onClose(func(context.Context) error { n.port.Close(); return nil })
	n.startJobs(&n.closers, vital("cluster_identity", supersededEvery, n.watchSuperseded()))

	mux := http.NewServeMux()
	n.handleJoining(mux)
	n.handleRotation(mux)
	mux.Handle("/", &n.metaHandler)
	web := &http.Server{
		Handler: mux, ReadHeaderTimeout: peer.HandshakeTimeout, ErrorLog: slog.NewLogLogger(n.log.Handler(), slog.LevelWarn),
	}
	served := make(chan error, 1)
	go func() { served <- web.Serve(n.port.HTTP()) }()
	n.onClose(func(context.Context) error {
		err := web.Close()
		if e := <-served; !errors.Is(e, http.ErrServerClosed) {
			err = errors.Join(err, e)
		}
		return err
	})

	server := rpc.Serve(n.port.GRPC(), rpc.ServerOptions{Mux: &n.mux, Direct: n.port.Direct()})
	n.onClose(func(context.Context) error { return server.Close() })
	return server, nil
}

// openPeers finds the other nodes.
func (n *Node) openPeers() {
	n.peers = rpc.NewPeers(rpc.PeersOptions{
		Cluster: n.cluster.ID(), Self: n.self.Node, Secure: n.port.SecureGRPC, Address: n.addressOf,
		NodeOf:     func(_ schema.GroupID, replica uint64) (schema.NodeID, bool) { return schema.ReplicaNode(replica), true },
		DialDirect: n.port.DialDirect, Relays: n.nodesUp, Logger: n.log.With(slog.String("component", "rpc")),
	})
	n.onClose(func(context.Context) error { return n.peers.Close() })
}

func nodeName(id schema.NodeID) string { return fmt.Sprintf("node%d", id) }

// advertised returns where other nodes reach this one, "" if they do not.
func (n *Node) advertised() string {
	c := &n.opts.Config
	if n.rpc == nil || c.Advertise != "" {
		return c.Advertise
	}
	host, _, _ := net.SplitHostPort(c.RPC)
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host, _ = os.Hostname()
	}
	_, port, _ := net.SplitHostPort(n.rpc.Addr().String())
	return net.JoinHostPort(host, port)
}

// addressOf returns where a node is reached, "" if it is not known or must get no messages.
func (n *Node) addressOf(id schema.NodeID) string {
	if x := n.cluster.View().Node(id); x != nil && !n.isOutdated(id) {
		return x.RPC
	}
	return ""
}

// nodesUp returns the nodes that are neither down nor dead.
func (n *Node) nodesUp() (ids []schema.NodeID) {
	view := n.cluster.View()
	for _, x := range view.Nodes() {
		if view.Up(x.ID) {
			ids = append(ids, x.ID)
		}
	}
	return ids
}
