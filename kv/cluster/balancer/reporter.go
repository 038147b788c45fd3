package balancer

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// countsEvery is how often the sizes of tables are published. The query planner's estimates may be
// that old, unless ANALYZE has asked for them.
const countsEvery = 30 * time.Second

// statesEvery is how often a leader looks whether a replica has fallen behind or caught up.
const statesEvery = time.Second

// Reporter publishes the status of the groups that a node leads in the metadata store. Other nodes
// learn the leaders from it.
type Reporter struct {
	// Quotas returns the MaxSize of the storages that have one. It may be nil, and is set before Run.
	Quotas func() map[schema.TableID]int64

	cluster *cluster.Cluster
	host    *replica.Host
	log     *slog.Logger

	// turn holds a token during a report, and guards reported.
	turn     chan struct{}
	reported map[schema.GroupID]position
}

// position is how far a group was at its last report.
type position struct {
	term, applied uint64
	replicas      []cluster.ReplicaStatus
	// checked is when the replicas and the sizes were last compared with the present ones.
	checked time.Time
	// sizes has the bytes of the storages with a quota.
	sizes map[schema.TableID]int64
}

// quotaSteps is into how many steps a quota is divided. A table that has grown or shrunk by a step in one group
// is published without waiting for countsEvery, because all nodes admit its rows by the published size.
const quotaSteps = 200

// sizesIn returns the bytes that a group has of the storages with a quota.
func sizesIn(g *replica.Group, quotas map[schema.TableID]int64) map[schema.TableID]int64 {
	if len(quotas) == 0 {
		return nil
	}
	sizes := map[schema.TableID]int64{}
	for _, t := range g.OwnTables(0) {
		if quotas[t.ID.Table] > 0 {
			sizes[t.ID.Table] = t.Bytes
		}
	}
	return sizes
}

// hasStepped reports whether a storage differs by a step of its quota between two results of sizesIn.
func hasStepped(a, b, quotas map[schema.TableID]int64) bool {
	for _, sizes := range []map[schema.TableID]int64{a, b} {
		for id := range sizes {
			if max(a[id]-b[id], b[id]-a[id]) > quotas[id]/quotaSteps {
				return true
			}
		}
	}
	return false
}

// NewReporter returns the reporter of a node.
func NewReporter(c *cluster.Cluster, h *replica.Host, log *slog.Logger) *Reporter {
	return &Reporter{cluster: c, host: h, log: log, turn: make(chan struct{}, 1), reported: map[schema.GroupID]position{}}
}

// Run reports a group as soon as this node leads it, and later whenever its counts are due. It
// returns when ctx ends.
func (r *Reporter) Run(ctx context.Context) {
	counted := time.Now()
	r.host.Background().Serve(ctx, job("group_status", func(ctx context.Context) error {
		due := time.Since(counted) >= countsEvery || background.IsRequested(ctx)
		if due {
			counted = time.Now()
		}
		return r.report(ctx, due)
	}))
}

// ReportAll reports every group that is led here and has changed since its last report.
func (r *Reporter) ReportAll(ctx context.Context) error { return r.report(ctx, true) }

// report reports the groups that are in a new term, whose replicas have changed their states, or that have used a step of a quota.
// With counts it also reports those that have applied entries since their last report.
func (r *Reporter) report(ctx context.Context, counts bool) (errs error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	var quotas map[schema.TableID]int64
	if r.Quotas != nil {
		quotas = r.Quotas()
	}
	for _, g := range r.host.Groups() {
		last := r.reported[g.ID()]
		statesDue := (len(quotas) > 0 || len(last.replicas) > 1 || len(g.Voters()) > 1) && time.Since(last.checked) >= statesEvery
		if term := g.Serving(); term == 0 || term == last.term && !counts && !statesDue {
			continue
		}
		info := g.Info()
		now := position{info.Term, info.Applied, replicaStates(&info, info.Term != last.term), time.Now(), sizesIn(g, quotas)}
		isSame := slices.EqualFunc(now.replicas, last.replicas, func(a, b cluster.ReplicaStatus) bool { return a.Replica == b.Replica && a.State == b.State })
		if !info.Leading || isSame && now.term == last.term && !hasStepped(now.sizes, last.sizes, quotas) && (!counts || now.applied == last.applied) {
			last.checked = now.checked
			r.reported[g.ID()] = last
			continue
		}
		status := r.status(g, now)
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

func replicaStates(info *replica.GroupInfo, isNewTerm bool) (list []cluster.ReplicaStatus) {
	for _, p := range info.Replicas {
		state := cluster.ReplicaInSync
		switch {
		case !p.Active, isNewTerm && p.Match == 0: // its first answer may be on the way, which is no lag
			state = cluster.ReplicaDead
		case p.IsBehind:
			state = cluster.ReplicaLagging
		}
		list = append(list, cluster.ReplicaStatus{Replica: p.ID, Node: schema.ReplicaNode(p.ID), Match: p.Match, State: state})
	}
	return list
}

func (r *Reporter) status(g *replica.Group, at position) *cluster.GroupStatus {
	s := &cluster.GroupStatus{Group: g.ID(), Leader: r.cluster.Node(), Term: at.term, Applied: at.applied, Replicas: at.replicas}
	for _, sh := range g.OwnTables(0) {
		s.Shards = append(s.Shards, cluster.ShardCount{
			ID: sh.ID, Rows: sh.Rows, Bytes: sh.Bytes, MinTime: vector.TimeInfinity, MaxTime: vector.TimeNegInfinity,
		})
	}
	return s
}
