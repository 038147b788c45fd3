package balancer

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// The manager calls these methods. Both are rare, so their messages are JSON.
	methodReport   = "balancer.report"
	methodHandOver = "balancer.handover"

	// lookEvery is how often the loops of this package look for work. A look costs no I/O.
	lookEvery = 100 * time.Millisecond
	// retryPause is the time between a failed step and its next attempt.
	retryPause = time.Second
)

// AgentOptions configures an Agent. All fields are required.
type AgentOptions struct {
	Cluster *cluster.Cluster
	Host    *replica.Host
	// Mux gets the handlers that the manager calls.
	Mux *wire.Mux
	// Room returns how many bytes fit on the disk before it is nearly full. It is negative then.
	Room func() int64
	// Health says what is wrong with the node.
	Health func() placement.Health
	Logger *slog.Logger
}

// Agent carries out the descriptors on one node.
type Agent struct {
	opts     AgentOptions
	stopJobs func()
	wg       sync.WaitGroup
	remove   []func() // of the handlers

	mu    sync.Mutex
	leads map[schema.GroupID]*leadership
}

// StartAgent starts the agent of a node. From then on the manager gives the node replicas and
// leaders, so the node must be able to serve them.
func StartAgent(o AgentOptions) *Agent {
	a := &Agent{opts: o, leads: map[schema.GroupID]*leadership{}}
	a.stopJobs = o.Host.Background().Start(context.Background(), job("replicas", a.syncReplicas), job("leaders", a.syncLeaders))
	a.remove = []func(){o.Mux.Handle(methodReport, a.serveReport), o.Mux.Handle(methodHandOver, a.serveHandOver)}
	return a
}

// Close stops the agent. Call it before the node hands its leaders over in order to stop, because
// otherwise the manager would hand them back.
func (a *Agent) Close() {
	for _, remove := range a.remove {
		remove()
	}
	a.stopJobs()
	a.wg.Wait()
}

// job returns a background job that calls step every lookEvery.
func job(name string, step func(context.Context) error) background.Job {
	return background.Job{Name: name, Class: admission.Vital, Every: lookEvery, Retry: retryPause, Run: background.Step(step)}
}

// Configure tells a Host that is about to be opened which replicas a node has according to a view.
func Configure(o *replica.Options, view *cluster.View) {
	o.Struck = view.Struck
	for _, g := range view.Groups() {
		if _, ok := g.ReplicaOn(o.Node); ok {
			o.Groups = append(o.Groups, g.ID)
		}
	}
	node := o.Node
	o.Members = func(id schema.GroupID) (uint64, []uint64) {
		r, _ := view.Group(id).ReplicaOn(node)
		return r.ID, founders(view.Group(id))
	}
}

// founders returns the voters with which a new replica of a group begins. There are none after the
// first generation: the group has had a leader by then, which sends the replica a snapshot.
func founders(g *cluster.Group) []uint64 {
	if g.Generation > 1 {
		return nil
	}
	return members(g).Voters
}

// members returns the Raft members that a descriptor asks for.
func members(g *cluster.Group) (m replica.Members) {
	for _, r := range g.Replicas {
		switch {
		case r.Leaving:
		case r.Learner:
			m.Learners = append(m.Learners, r.ID)
		default:
			m.Voters = append(m.Voters, r.ID)
		}
	}
	return m
}

// syncReplicas deletes the replicas that the descriptors have struck, and creates those they list.
func (a *Agent) syncReplicas(ctx context.Context) (errs error) {
	view, host := a.opts.Cluster.View(), a.opts.Host
	if err := host.DiscardDamaged(view.Struck); err != nil {
		return err
	}
	damaged := host.Damaged()
	for _, g := range host.Groups() {
		if ctx.Err() != nil || damaged[g.ID()] != 0 || !view.Struck(g.ID(), g.Replica()) {
			continue
		}
		if err := host.Remove(g.ID()); err != nil {
			return err
		}
		a.opts.Logger.Info("deleted a replica", groupAttr(g.ID()))
	}
	for _, desc := range view.Groups() {
		r, listed := desc.ReplicaOn(a.opts.Cluster.Node())
		if !listed || r.Leaving || damaged[desc.ID] != 0 || ctx.Err() != nil {
			continue
		}
		g := host.Group(desc.ID)
		if g == nil {
			var err error
			if g, err = host.Add(desc.ID, r.ID, founders(desc)); err != nil {
				errs = errors.Join(errs, err)
				continue
			}
			a.opts.Logger.Info("created a replica", groupAttr(g.ID()))
		}
		// The first replica of a new group calls the first election, until the others exist to answer.
		if desc.Generation == 1 && r == desc.Replicas[0] && g.Leader() == 0 && view.GroupStatus(desc.ID) == nil {
			g.Campaign()
		}
	}
	return errs
}

func groupAttr(id schema.GroupID) slog.Attr { return slog.Uint64("group", uint64(id)) }

func (a *Agent) serveReport(context.Context, []byte) ([]byte, error) {
	report := placement.Report{Room: a.opts.Room(), Health: a.opts.Health()}
	if report.Stalled {
		// The manager then marks the node as down, and rebuilds its replicas if the stall lasts.
		return nil, errors.New("the disk is stalled")
	}
	report.Full = report.Room < 0
	for _, g := range a.opts.Host.Groups() {
		if g.Serving() == 0 {
			continue
		}
		info := g.Info()
		lead := placement.Lead{
			Group: g.ID(), Term: info.Term, Voters: raftMembers(&info).Voters, CaughtUp: caughtUp(&info),
			Bytes: g.Bytes(), Shards: info.Shards, Transactions: info.Prepared + info.Records,
		}
		if g.Feed().HasRecords() {
			lead.Transactions++ // a slot may still ask for its changes
		}
		a.mu.Lock()
		if l := a.leads[g.ID()]; l != nil && l.term == info.Term {
			lead.Generation, lead.HandingTo = l.agreed, l.handingTo
		}
		a.mu.Unlock()
		report.Leads = append(report.Leads, lead)
	}
	return json.Marshal(report)
}

// serveHandOver notes the handovers that the manager wants. syncLeaders carries them out.
func (a *Agent) serveHandOver(_ context.Context, request []byte) ([]byte, error) {
	var handovers []placement.Handover
	if err := json.Unmarshal(request, &handovers); err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, h := range handovers {
		if l := a.leads[h.Group]; l != nil && l.handingTo == 0 {
			l.handingTo = h.To
		}
	}
	return nil, nil
}
