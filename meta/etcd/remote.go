package etcd

import (
	"context"
	"log/slog"
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"github.com/dejaq/fasti/meta/etcd/member"
)

// maxRedialPause is the longest pause between two attempts to connect to a member.
const maxRedialPause = 500 * time.Millisecond

// remotes holds the connections to the client API of the other members.
type remotes struct {
	logger *slog.Logger

	mu      sync.Mutex
	peer    *Peer // nil until the store is shared
	members []Member
	// addresses are those of members, or the seeds until a member has answered.
	addresses []string
	conns     map[string]*remote
}

// remote is a connection to the client API of one member.
type remote struct {
	conn   *grpc.ClientConn
	client *clientv3.Client
}

// open lets r connect to other members.
func (r *remotes) open(p *Peer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.peer, r.addresses, r.conns = p, p.Seeds, map[string]*remote{}
}

// endpoints returns the other members that are known, and those at more addresses. A connection is
// only made by the first request to it.
func (r *remotes) endpoints(more ...string) (all []endpoint) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.conns == nil { // not shared, or closed
		return nil
	}
	for _, address := range slices.Concat(r.addresses, more) {
		if address == r.peer.Address || slices.ContainsFunc(all, func(e endpoint) bool { return e.address == address }) {
			continue
		}
		if r.conns[address] == nil {
			c, err := connect(r.peer, address)
			if err != nil {
				r.logger.Warn("failed to set up a connection to a metadata member", slog.String("member", address), slog.Any("error", err))
				continue
			}
			r.conns[address] = c
		}
		all = append(all, endpoint{client: r.conns[address].client, address: address})
	}
	return all
}

// follow takes over the member list that a probe has returned, and closes the connections that are
// no longer needed, except the one to inUse.
func (r *remotes) follow(members []Member, inUse string) {
	r.mu.Lock()
	changed := !slices.Equal(members, r.members)
	r.members, r.addresses = members, nil
	for _, m := range members {
		r.addresses = append(r.addresses, m.Address)
	}
	for address, c := range r.conns {
		if address != inUse && !slices.Contains(r.addresses, address) {
			c.close()
			delete(r.conns, address)
		}
	}
	notify := r.peer.OnMembers
	r.mu.Unlock()
	if changed && notify != nil {
		notify(slices.Clone(members))
	}
}

func (r *remotes) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		c.close()
	}
	r.addresses, r.conns = nil, nil
}

// connect builds a client for a single member. The client of clientv3.New would spread requests
// over all members, including a frozen one, and retry behind our back.
func connect(p *Peer, address string) (*remote, error) {
	conn, err := grpc.NewClient("passthrough:///member",
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return p.Dial(ctx, address) }),
		grpc.WithTransportCredentials(insecure.NewCredentials()), // Dial has secured the connection
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithDisableServiceConfig(),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: maxRedialPause},
			MinConnectTimeout: member.DialTimeout,
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: member.PingAfter, Timeout: member.PingTimeout, PermitWithoutStream: true}),
	)
	if err != nil {
		return nil, err
	}
	c := clientv3.NewCtxClient(context.Background())
	c.KV = clientv3.NewKVFromKVClient(etcdserverpb.NewKVClient(conn), c)
	c.Watcher = clientv3.NewWatchFromWatchClient(etcdserverpb.NewWatchClient(conn), c)
	c.Lease = clientv3.NewLeaseFromLeaseClient(etcdserverpb.NewLeaseClient(conn), c, time.Second)
	c.Cluster = clientv3.NewClusterFromClusterClient(etcdserverpb.NewClusterClient(conn), c)
	c.Maintenance = clientv3.NewMaintenanceFromMaintenanceClient(etcdserverpb.NewMaintenanceClient(conn), c)
	return &remote{conn: conn, client: c}, nil
}

func (c *remote) close() {
	// Both only report that they were closed.
	_, _ = c.client.Close(), c.conn.Close()
}
