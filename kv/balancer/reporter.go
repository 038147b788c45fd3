package balancer

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// countsEvery is how often the sizes of tables are published. The query planner's estimates may be
// that old, unless ANALYZE has asked for them.
const countsEvery = 30 * time.Second

// Reporter publishes the status of the groups that a node leads in the metadata store. Other nodes
// learn the leaders from it.
type Reporter struct {
	cluster *cluster.Cluster
	host    *replica.Host
	log     *slog.Logger

	// turn holds a token during a report, and guards reported.
	turn     chan struct{}
	reported map[schema.GroupID]position
}

// position is how far a group was at its last report.
type position struct{ term, applied uint64 }

// NewReporter returns the reporter of a node.
func NewReporter(c *cluster.Cluster, h *replica.Host, log *slog.Logger) *Reporter {
	return &Reporter{cluster: c, host: h, log: log, turn: make(chan struct{}, 1), reported: map[schema.GroupID]position{}}
}

// Run reports a group as soon as this node leads it, and later whenever its counts are due. It
// returns when ctx ends.
func (r *Reporter) Run(ctx context.Context) {
	counted := time.Now()
	repeat(ctx, r.log, "publish the status of groups", func(ctx context.Context) error {
		due := time.Since(counted) >= countsEvery
		if due {
			counted = time.Now()
		}
		return r.report(ctx, due)
	})
}

// ReportAll reports every group that is led here and has changed since its last report.
func (r *Reporter) ReportAll(ctx context.Context) error { return r.report(ctx, true) }

// report reports the groups that are in a new term. With counts it also reports those that have
// applied entries since their last report.
func (r *Reporter) report(ctx context.Context, counts bool) (errs error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for _, g := range r.host.Groups() {
		last := r.reported[g.ID()]
		if term := g.Serving(); term == 0 || term == last.term && !counts {
			continue
		}
		info := g.Info()
		now := position{info.Term, info.Applied}
		if !info.Leading || now == last {
			continue
		}
		status := r.status(g, &info)
		err := r.cluster.ReportGroup(ctx, status)
		if errors.Is(err, cluster.ErrTooManyShards) {
			// The leader matters more than the estimates.
			r.log.Warn("failed to publish the sizes of shards", slog.Any("error", err))
			status.Shards = nil
			err = r.cluster.ReportGroup(ctx, status)
		}
		if err == nil || errors.Is(err, cluster.ErrStaleTerm) || errors.Is(err, cluster.ErrNoGroup) {
			r.reported[g.ID()] = now
		} else {
			errs = errors.Join(errs, err)
		}
	}
	return errs
}

func (r *Reporter) status(g *replica.Group, info *replica.GroupInfo) *cluster.GroupStatus {
	s := &cluster.GroupStatus{Group: g.ID(), Leader: r.cluster.Node(), Term: info.Term, Applied: info.Applied}
	for _, p := range info.Replicas {
		state := cluster.ReplicaInSync
		switch {
		case !p.Active:
			state = cluster.ReplicaDead
		case p.Match < info.Committed:
			state = cluster.ReplicaLagging
		}
		s.Replicas = append(s.Replicas, cluster.ReplicaStatus{Replica: p.ID, Node: schema.ReplicaNode(p.ID), Match: p.Match, State: state})
	}
	for _, sh := range g.OwnTables(0) {
		s.Shards = append(s.Shards, cluster.ShardCount{
			ID: sh.ID, Rows: sh.Rows, Bytes: sh.Bytes, MinTime: vector.TimeInfinity, MaxTime: vector.TimeNegInfinity,
		})
	}
	return s
}
