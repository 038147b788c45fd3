// Package member is the contract between package etcd, which decides when a node runs a member of the
// metadata store, and package etcdserver, which runs it. Most packages use the store and never start it.
// This contract keeps etcd's large server out of their test binaries.
package member

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// These limits hold on both sides of the client API.
const (
	// MaxRequestBytes bounds one transaction, and MaxOps its conditions and its operations each. A
	// script that makes a schema of hundreds of tables commits at once.
	MaxRequestBytes = 8 << 20
	MaxOps          = 4 << 10

	// QuotaBytes bounds the store. Beyond it old revisions go, and if that is not enough, writes fail.
	QuotaBytes = 2 << 30

	// PingAfter is the silence after which a connection is pinged, and the least that gRPC allows. The
	// connection is closed if no answer comes within PingTimeout. Failover does not wait for this.
	PingAfter   = 10 * time.Second
	PingTimeout = 4 * time.Second
	// DialTimeout bounds the opening of a connection.
	DialTimeout = 2 * time.Second
)

// Program starts members, and inspects their directories.
type Program interface {
	// Start does not wait for the member to answer.
	Start(c Config) (Server, error)
	// Exists reports whether dir holds a member.
	Exists(dir string) bool
	// HasSnapshot reports whether the stopped member in dir has taken a Raft snapshot.
	HasSnapshot(dir string) (bool, error)
}

// Config describes one run of a member. Fields without a comment are those of etcd.Options.
type Config struct {
	Dir, Name string
	Logger    *slog.Logger
	NoSync    bool
	// Park, unless nil, is called instead of an exit or a panic, and the goroutine concerned blocks for ever.
	Park func(error)
	// Address is where other members reach this one. It is empty if the store is not shared.
	Address string
	// CA, Cert and Key are PEM files. ServerName is the name in every member's certificate.
	CA, Cert, Key, ServerName string
	// Members is only given to a member that joins a store, and includes that member.
	Members    []Info
	QuotaBytes int64
	// SnapshotEagerly takes a Raft snapshot after every other entry.
	SnapshotEagerly bool
}

// Server is a running member.
type Server interface {
	ID() uint64
	// Client returns a new client that reaches the member by function calls.
	Client() *clientv3.Client
	// Members lists the members as far as this one has applied the log.
	Members() []Info
	IsLeader() bool
	MoveLeader(ctx context.Context, to uint64) error
	// FileBytes returns the size of the database file, and that size without its free pages.
	FileBytes() (size, used int64)
	Defragment() error
	// SkipRevisions makes the store continue above a revision after its next start.
	SkipRevisions(after int64)
	// Serve answers clients on a listener until stop is called. It returns the handler for other members.
	Serve(clients net.Listener) (peers http.Handler, stop func())
	// The channel of Ready is closed when the member answers, and the others when it begins and ends its stop.
	Ready() <-chan struct{}
	Stopping() <-chan struct{}
	Stopped() <-chan struct{}
	Close()
}

// Info describes a node that has a copy of the store.
type Info struct {
	ID      uint64
	Name    string // "" until it has started once
	Address string
	// Learner is set while it has no vote.
	Learner bool
}

// PeerURL returns the URL by which etcd knows the member at an address.
func PeerURL(address string) string { return "https://" + address }

// AddressOf is the inverse of PeerURL.
func AddressOf(peerURLs []string) (address string) {
	if len(peerURLs) > 0 {
		_, address, _ = strings.Cut(peerURLs[0], "://")
	}
	return address
}

// KV is a key with its value at some revision.
type KV struct {
	Key   string
	Value []byte // not to be changed
	// ModRev is the revision of the last change of the key, > 0; what a
	// condition compares with.
	ModRev int64
	// CreateRev is the revision at which the key was created.
	CreateRev int64
}

// KVOf converts from etcd's form.
func KVOf(kv *mvccpb.KeyValue) KV {
	return KV{Key: string(kv.Key), Value: kv.Value, ModRev: kv.ModRevision, CreateRev: kv.CreateRevision}
}

// Salvage is the content of a stopped member, with its whole log applied.
type Salvage struct {
	// KVs are all keys in order, as of Revision.
	KVs      []KV
	Revision int64
	// Member is the ID of the member that was read.
	Member uint64
	// Voters are the IDs of the voting members. It is nil if the log was changing them.
	Voters []uint64
	// LastTerm and LastIndex are those of the log's last entry.
	LastTerm, LastIndex uint64
}

// Compare orders two members by how recent their logs are, as a Raft election does.
func (s *Salvage) Compare(o *Salvage) int {
	return cmp.Or(cmp.Compare(s.LastTerm, o.LastTerm), cmp.Compare(s.LastIndex, o.LastIndex))
}
