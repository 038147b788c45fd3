package feed

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

const methodRead, methodBytes = "feed.read", "feed.bytes"

// Options configure a Service. All are required.
type Options struct {
	Host     *replica.Host
	Router   *route.Router
	Oracle   replica.Oracle
	Meta     *etcd.Store
	Cluster  *cluster.Cluster
	Registry *live.Registry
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
	rounds     int // of Maintain
}

// New returns a Service that answers other nodes until Close. The caller calls Maintain regularly.
func New(o Options) *Service {
	return &Service{opts: o, remove: []func(){o.Router.Handle(route.Reading(methodRead), serveRead), o.Router.Handle(route.Reading(methodBytes), serveBytes)}}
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

// Limit is Options.Limit.
func (s *Service) Limit() int64 { return s.opts.Limit() }

// LocalBytes returns the size of the records after a position on this node, which Limit bounds.
func (s *Service) LocalBytes(after schema.Timestamp) (sum int64, err error) {
	for _, g := range s.opts.Host.Groups() {
		size, failure := g.FeedBytes(after)
		sum, err = sum+size, errors.Join(err, failure)
	}
	return sum, err
}

// Bytes returns the size of one copy of all records after a position. It asks the leaders.
func (s *Service) Bytes(ctx context.Context, after schema.Timestamp) (int64, error) {
	var sum atomic.Int64
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(maxCalls)
	for _, g := range s.opts.Cluster.View().Groups() {
		all.Go(func() error {
			return s.opts.Router.Group(g.ID).Call(ctx, route.Reading(methodBytes), func(w *wire.Writer) { w.Uint(uint64(after)) }, func(r *wire.Reader) { sum.Add(r.Int()) })
		})
	}
	err := all.Wait()
	return sum.Load(), err
}

func serveBytes(_ context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	after := route.ReadTimestamp(in)
	if err := in.Done(); err != nil {
		return err
	}
	size, err := g.FeedBytes(after)
	out.Int(size)
	return err
}
