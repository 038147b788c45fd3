package node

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

// reportEvery is how often the leaders' figures go to the metadata store: the
// planner's estimates and an outsider's overview may be that old, unless ANALYZE has asked for them.
const reportEvery = 30 * time.Second

// reporter writes what groups led here look like into the metadata store.
type reporter struct {
	cluster *cluster.Cluster
	host    *replica.Host
	log     *slog.Logger

	turn    chan struct{}             // holds a token during a report
	applied map[schema.GroupID]uint64 // at the last report
}

func newReporter(c *cluster.Cluster, h *replica.Host, log *slog.Logger) *reporter {
	return &reporter{cluster: c, host: h, log: log, turn: make(chan struct{}, 1), applied: map[schema.GroupID]uint64{}}
}

func (r *reporter) run(ctx context.Context) {
	if err := r.reportAll(ctx); err != nil && ctx.Err() == nil {
		r.log.Warn("group report failed", slog.Any("error", err))
	}
}

// reportAll is report for each group.
func (r *reporter) reportAll(ctx context.Context) (err error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for _, g := range r.host.Groups() {
		err = errors.Join(err, r.report(ctx, g))
	}
	return err
}

// report writes one group's status if it leads here and something was applied
// since the last report.
func (r *reporter) report(ctx context.Context, g *replica.Group) error {
	info := g.Info()
	if last, ok := r.applied[g.ID()]; !info.Leading || ok && last == info.Applied {
		return nil
	}
	s := &cluster.GroupStatus{Group: g.ID(), Leader: r.cluster.Node(), Term: info.Term, Applied: info.Applied}
	for _, p := range info.Replicas {
		state := cluster.ReplicaInSync
		switch {
		case !p.Active && p.ID != info.Replica:
			state = cluster.ReplicaDead
		case p.Match < info.Committed:
			state = cluster.ReplicaLagging
		}
		s.Replicas = append(s.Replicas, cluster.ReplicaStatus{Replica: p.ID, Node: schema.NodeID(p.ID), Match: p.Match, State: state})
	}
	for _, sh := range g.Shards(0) {
		s.Shards = append(s.Shards, cluster.ShardCount{
			ID: sh.ID, Rows: sh.Rows, Bytes: sh.Bytes, MinTime: vector.TimeInfinity, MaxTime: vector.TimeNegInfinity,
		})
	}
	if err := r.cluster.ReportGroup(ctx, s); err != nil {
		return err
	}
	r.applied[g.ID()] = info.Applied
	return nil
}
