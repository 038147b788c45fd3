package balancer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// pollEvery is the time between rounds in a cluster at rest. For hurryFor after a step or a
	// change of the nodes there is a round every lookEvery, because a move takes several rounds.
	pollEvery, hurryFor = time.Second, 3 * time.Second
	// callTimeout is how long a node has to answer.
	callTimeout = 3 * time.Second
	// storeTimeout limits the writes of one round.
	storeTimeout = 10 * time.Second
)

// ManagerOptions configures Manage. All fields but Policy and Background are required.
type ManagerOptions struct {
	// Cluster must have been made the manager by its Lead method.
	Cluster *cluster.Cluster
	// Network reaches all nodes, including this one.
	Network    wire.Network
	Policy     placement.Policy
	Logger     *slog.Logger
	Background *background.Registry
}

type manager struct {
	ManagerOptions
	// nodes are the descriptors as of the last round, lastRound its time.
	nodes                 []*cluster.Node
	lastRound, hurryUntil time.Time

	polling sync.WaitGroup
	mu      sync.Mutex // guards the fields of the polls
	polls   map[schema.NodeID]*poll
}

// poll is what the manager has heard from one node.
type poll struct {
	running bool
	// report is the last answer. It is nil if the last call failed, and failingSince is then the
	// time of the first of these failures.
	report       *placement.Report
	failingSince time.Time
}

// Manage places replicas and leaders until ctx ends.
func Manage(ctx context.Context, o ManagerOptions) {
	m := &manager{ManagerOptions: o, polls: map[schema.NodeID]*poll{}}
	defer m.polling.Wait()
	o.Background.Serve(ctx, job("placement", m.step))
}

// step runs a round if one is due.
func (m *manager) step(ctx context.Context) error {
	nodes, now := m.Cluster.View().Nodes(), time.Now()
	if !slices.Equal(nodes, m.nodes) {
		m.nodes, m.hurryUntil = nodes, now.Add(hurryFor)
	}
	if len(nodes) == 1 || now.After(m.hurryUntil) && now.Sub(m.lastRound) < pollEvery {
		return nil
	}
	m.lastRound = now
	m.pollAll(ctx)
	if ctx.Err() != nil {
		return ctx.Err() // the failed calls say nothing about the nodes
	}
	plan := placement.Next(m.state(), m.Policy)
	if len(plan.Groups)+len(plan.Handovers) > 0 {
		m.hurryUntil = time.Now().Add(hurryFor)
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := m.store(ctx, &plan); err != nil {
		return err
	}
	m.requestHandovers(ctx, plan.Handovers)
	return m.Cluster.EndRepairs(ctx)
}

// pollAll asks all nodes for their reports. It does not wait for nodes that failed to answer last
// time, because one that hangs would slow down every round.
func (m *manager) pollAll(ctx context.Context) {
	var expected sync.WaitGroup
	defer expected.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, n := range m.nodes {
		if n.Epoch == 0 || n.State == cluster.NodeDead {
			delete(m.polls, n.ID)
			continue
		}
		p := m.polls[n.ID]
		if p == nil {
			p = &poll{}
			m.polls[n.ID] = p
		}
		if p.running {
			continue
		}
		p.running = true
		wg := &m.polling
		if p.failingSince.IsZero() && !n.Down {
			wg = &expected
		}
		wg.Go(func() { m.ask(ctx, n.ID, p) })
	}
}

func (m *manager) ask(ctx context.Context, node schema.NodeID, p *poll) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	report := new(placement.Report)
	response, err := m.Network.Call(ctx, node, methodReport, nil)
	if err == nil {
		err = json.Unmarshal(response, report)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch p.running = false; {
	case err == nil:
		p.report, p.failingSince = report, time.Time{}
	case p.failingSince.IsZero():
		p.report, p.failingSince = nil, time.Now()
	}
}

func (m *manager) state() placement.State {
	view := m.Cluster.View()
	s := placement.State{
		Nodes: view.Nodes(), Groups: view.Groups(), Replicas: view.Replicas(), Repairs: view.Repairs(),
		MovingShards: slices.ContainsFunc(view.Moves(), func(m *cluster.Move) bool { return m.State == cluster.MoveCopying }),
		Reports:      map[schema.NodeID]*placement.Report{}, Silent: map[schema.NodeID]time.Duration{},
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, p := range m.polls {
		if p.report != nil {
			s.Reports[id] = p.report
		} else if !p.failingSince.IsZero() {
			s.Silent[id] = time.Since(p.failingSince)
		}
	}
	return s
}

// store writes the descriptors that a plan changes.
func (m *manager) store(ctx context.Context, plan *placement.Plan) (err error) {
	for _, c := range plan.Nodes {
		if err := m.Cluster.UpdateNode(ctx, c.ID, func(n *cluster.Node) {
			n.Down, n.Full = c.Down, c.Full
			// An operator may have cancelled the decommissioning meanwhile.
			if c.Decommissioned && n.State == cluster.NodeDecommissioning {
				n.State = cluster.NodeDead
			}
		}); err != nil {
			return err
		}
		m.Logger.Info("the state of a node has changed", slog.Int("node", int(c.ID)),
			slog.Bool("down", c.Down), slog.Bool("disk_full", c.Full), slog.Bool("decommissioned", c.Decommissioned))
	}
	if len(plan.Groups) > 0 {
		if err := m.Cluster.SetGroups(ctx, plan.Groups); err != nil {
			return err
		}
	}
	for _, g := range plan.Groups {
		m.Logger.Info("a group has changed", groupAttr(g.ID), slog.Any("state", g.State), slog.String("nodes", describe(g)))
	}
	for _, id := range plan.Remove {
		err = errors.Join(err, m.Cluster.RemoveGroup(ctx, id))
	}
	return err
}

// describe lists the nodes of a group for the log, for example "1, 2 (leaving), 3, 4".
func describe(g *cluster.Group) string {
	parts := make([]string, len(g.Replicas))
	for i, r := range g.Replicas {
		switch parts[i] = fmt.Sprint(r.Node); {
		case r.Leaving:
			parts[i] += " (leaving)"
		case r.Learner:
			parts[i] += " (learner)"
		}
	}
	return strings.Join(parts, ", ")
}

// requestHandovers sends the handovers to the leaders. The next round repeats any that is lost.
func (m *manager) requestHandovers(ctx context.Context, handovers []placement.Handover) {
	byNode := map[schema.NodeID][]placement.Handover{}
	for _, h := range handovers {
		byNode[h.From] = append(byNode[h.From], h)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for node, list := range byNode {
		wg.Go(func() {
			request, err := json.Marshal(list)
			if err == nil {
				_, err = m.Network.Call(ctx, node, methodHandOver, request)
			}
			if err != nil {
				m.Logger.Debug("failed to request a handover", slog.Int("node", int(node)), slog.Any("error", err))
			}
		})
	}
	wg.Wait()
}
