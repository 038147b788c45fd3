package feed

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

const methodRead = "feed.read"

// Options configure a Service. All are required.
type Options struct {
	Host     *replica.Host
	Router   *route.Router
	Oracle   replica.Oracle
	Meta     *etcd.Store
	Cluster  *cluster.Cluster
	Registry *live.Registry
	// HasDatabase reports whether a database exists, as of a revision of the metadata or later.
	HasDatabase func(ctx context.Context, id schema.ObjectID, rev int64) (bool, error)
	// Limit returns how many bytes of records a slot may keep on this node now.
	Limit  func() int64
	Logger *slog.Logger
}

// Service has the slots and the records of a node. It is safe for concurrent use.
type Service struct {
	opts   Options
	remove []func()
	serial atomic.Uint64
	// unreleased has a *Handle as each key, whose Release has not reached the metadata.
	unreleased sync.Map
	// listed is the last result of List.
	listed atomic.Pointer[[]Slot]
	rounds int // of Maintain
}

// New returns a Service that answers other nodes until Close. The caller calls Maintain regularly.
func New(o Options) *Service {
	s := &Service{opts: o}
	s.remove = []func(){o.Router.Handle(route.Reading(methodRead), serveRead), o.Router.Mux().Handle(methodUsage, s.serveUsage)}
	return s
}

// Close stops answering.
func (s *Service) Close() {
	for _, remove := range s.remove {
		remove()
	}
}

// Now returns a position after all commits that have been acknowledged.
func (s *Service) Now(ctx context.Context) (schema.Timestamp, error) {
	now, _, err := s.opts.Oracle.Now(ctx, 1)
	return now, err
}

// Node returns this node.
func (s *Service) Node() schema.NodeID { return s.opts.Router.Self() }

// TimeOf returns the time of a position.
func TimeOf(position schema.Timestamp) time.Time {
	return time.UnixMilli(int64(position >> schema.LogicalBits))
}
