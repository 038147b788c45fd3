// Package etcdserver runs etcd's server as a member of the metadata store, and reads the files of a stopped
// member. It is the only package that links that server. Package etcd decides when a member runs.
package etcdserver

import (
	"context"
	"net"
	"net/http"
	"sync"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/dejaq/fasti/meta/etcd/member"
)

// Program is the value for etcd.Options.Program.
type Program struct{}

// Start implements member.Program.
func (Program) Start(c member.Config) (member.Server, error) {
	shrinkLogFiles()
	e, err := embed.StartEtcd(config(&c))
	if err != nil {
		return nil, err
	}
	return Server{e}, nil
}

// Exists implements member.Program.
func (Program) Exists(dir string) bool { return wal.Exist(datadir.ToWALDir(dir)) }

// HasSnapshot implements member.Program.
func (Program) HasSnapshot(dir string) (bool, error) {
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), datadir.ToWALDir(dir))
	return len(snapshots) > 0 && snapshots[len(snapshots)-1].GetIndex() > 0, err
}

// Server is a member.Server.
type Server struct{ *embed.Etcd }

// ID implements member.Server.
func (s Server) ID() uint64 { return uint64(s.Server.MemberID()) }

// Client implements member.Server.
func (s Server) Client() *clientv3.Client { return v3client.New(s.Server) }

// Members implements member.Server.
func (s Server) Members() (members []member.Info) {
	for _, m := range s.Server.Cluster().Members() {
		members = append(members, member.Info{ID: uint64(m.ID), Name: m.Name, Address: member.AddressOf(m.PeerURLs), Learner: m.IsLearner})
	}
	return members
}

// IsLeader implements member.Server.
func (s Server) IsLeader() bool { return s.Server.Lead() == s.ID() }

// MoveLeader implements member.Server.
func (s Server) MoveLeader(ctx context.Context, to uint64) error {
	return s.Server.MoveLeader(ctx, s.ID(), to)
}

// FileBytes implements member.Server.
func (s Server) FileBytes() (size, used int64) {
	file := s.Server.Backend()
	return file.Size(), file.SizeInUse()
}

// Defragment implements member.Server.
func (s Server) Defragment() error { return s.Server.Defragment() }

// SkipRevisions implements member.Server.
func (s Server) SkipRevisions(after int64) {
	// etcd never continues below the revision of its last compaction, and reads that when it starts.
	db := s.Server.Backend()
	tx := db.BatchTx()
	tx.LockOutsideApply()
	mvcc.UnsafeSetScheduledCompact(tx, after)
	mvcc.UnsafeSetFinishedCompact(tx, after)
	tx.Unlock()
	db.ForceCommit()
}

// Serve implements member.Server.
func (s Server) Serve(listener net.Listener) (peers http.Handler, stop func()) {
	// The server of v3rpc.Server would refuse clients while the member is a learner, although a
	// learner forwards reads and writes as any follower does.
	clients := grpc.NewServer(
		grpc.MaxRecvMsgSize(2*member.MaxRequestBytes), // the member enforces its own, smaller limit
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: member.PingAfter / 2, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: member.PingAfter, Timeout: member.PingTimeout}),
		grpc.ConnectionTimeout(member.DialTimeout),
		grpc.WaitForHandlers(true),
	)
	etcdserverpb.RegisterKVServer(clients, v3rpc.NewQuotaKVServer(s.Server))
	etcdserverpb.RegisterWatchServer(clients, v3rpc.NewWatchServer(s.Server))
	etcdserverpb.RegisterLeaseServer(clients, v3rpc.NewQuotaLeaseServer(s.Server))
	etcdserverpb.RegisterClusterServer(clients, v3rpc.NewClusterServer(s.Server))
	etcdserverpb.RegisterMaintenanceServer(clients, v3rpc.NewMaintenanceServer(s.Server, nil))
	var serving sync.WaitGroup
	serving.Go(func() { _ = clients.Serve(listener) }) // it only fails because it is stopped
	return etcdhttp.NewPeerHandler(s.GetLogger(), s.Server), func() {
		_ = listener.Close()
		clients.Stop()
		serving.Wait()
	}
}

// Ready implements member.Server.
func (s Server) Ready() <-chan struct{} { return s.Server.ReadyNotify() }

// Stopping implements member.Server.
func (s Server) Stopping() <-chan struct{} { return s.Server.StoppingNotify() }

// Stopped implements member.Server.
func (s Server) Stopped() <-chan struct{} { return s.Server.StopNotify() }
