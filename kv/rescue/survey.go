package rescue

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// callTimeout is how long a survivor has to answer.
	callTimeout = 10 * time.Second
	// restartTimeout is how long Await waits for one group.
	restartTimeout = 5 * time.Minute
)

// Loss is a group that has lost its majority.
type Loss struct {
	Group schema.GroupID
	// Survivor is the most recent replica that is left. It is zero if there is none.
	Survivor replica.Standing
	// Obstacle says why the group cannot be rescued, or is nil.
	Obstacle error
}

// Survey lists the losses as of a view.
type Survey struct {
	View   *cluster.View
	Losses []Loss
}

// Preview returns what a Survey would find if the nodes that are down were dead. It changes nothing.
func (s *Service) Preview(ctx context.Context) (*Survey, error) {
	view, err := s.opts.Cluster.Newest(ctx)
	if err != nil {
		return nil, err
	}
	return s.survey(ctx, view, view.Rev(), view.Up), ctx.Err()
}

// Survey bans the dead nodes that still have replicas, and finds the groups that cannot do without them.
func (s *Service) Survey(ctx context.Context) (*Survey, error) {
	view, err := s.opts.Cluster.Newest(ctx)
	if err != nil {
		return nil, err
	}
	rev := view.Rev()
	for _, n := range view.Nodes() {
		if n.State == cluster.NodeDead && slices.ContainsFunc(view.Groups(), func(g *cluster.Group) bool { _, has := g.ReplicaOn(n.ID); return has }) {
			if rev, err = s.opts.Registry.Ban(ctx, n.ID); err != nil {
				return nil, err
			}
		}
	}
	if err := s.opts.Oracle.Announce(ctx, rev); err != nil {
		return nil, err
	}
	return s.survey(ctx, view, rev, func(id schema.NodeID) bool { return view.Node(id).State != cluster.NodeDead }), ctx.Err()
}

func (s *Service) survey(ctx context.Context, view *cluster.View, rev int64, survives func(schema.NodeID) bool) *Survey {
	result := &Survey{View: view}
	for _, g := range view.Groups()[1:] {
		left := slices.DeleteFunc(slices.Clone(g.Replicas), func(r cluster.Replica) bool { return !survives(r.Node) })
		begun := view.Rescue(g.ID)
		if len(left) == len(g.Replicas) || begun != nil && begun.Generation == g.Generation && g.HasMajority(survives) {
			continue
		}
		// The descriptor may be a step ahead of Raft, so the survivors decide whether the majority is lost.
		best, canElect, err := s.bestOf(ctx, question{Group: g.ID, Rev: rev}, left)
		if canElect || err != nil && g.HasMajority(survives) {
			continue
		}
		result.Losses = append(result.Losses, Loss{g.ID, best, cmp.Or(err, checkMoves(view, g.ID, &best))})
	}
	return result
}

// bestOf returns the most recent of some replicas, and whether they have a leader or can elect one.
func (s *Service) bestOf(ctx context.Context, q question, replicas []cluster.Replica) (best replica.Standing, canElect bool, errs error) {
	var present []uint64
	for _, r := range replicas {
		switch a, err := s.ask(ctx, r.Node, q); {
		case err != nil:
			errs = errors.Join(errs, err)
		case a.Replica != r.ID && r.Leaving:
		case a.Replica != r.ID:
			errs = errors.Join(errs, fmt.Errorf("node %d has not started its replica yet; try again", r.Node))
		case a.Serving != 0:
			return a.Standing, true, nil
		default:
			if present = append(present, r.ID); cmp.Or(cmp.Compare(a.LastTerm, best.LastTerm), cmp.Compare(a.Last, best.Last)) >= 0 {
				best = a.Standing
			}
		}
	}
	return best, best.CanElect(present), errs
}

func (s *Service) ask(ctx context.Context, node schema.NodeID, q question) (a answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	message, err := json.Marshal(q)
	if err == nil {
		message, err = s.opts.Router.Network().Call(ctx, node, methodSurvey, message)
	}
	if err != nil {
		return a, fmt.Errorf("node %d has a replica, but failed to describe it: %w", node, err)
	}
	err = json.Unmarshal(message, &a)
	return a, err
}

// checkMoves returns an error if a recorded move could go on from a step that the survivor lacks (G7).
func checkMoves(view *cluster.View, group schema.GroupID, survivor *replica.Standing) error {
	for _, m := range view.Moves() {
		phase, unfinished := survivor.Moves[m.ID]
		switch {
		case m.From != group && m.To != group, m.State == cluster.MoveUndoing:
		case m.State == cluster.MoveCopying:
			return errors.New("a move of its shards has not been undone yet; try again")
		case survivor.LastMove < m.ID, unfinished && (phase == replica.MoveSending || phase == replica.MoveReceiving):
			return errors.New("what is left of it has missed a move of shards; stop the cluster and use fasti recover")
		}
	}
	return nil
}

// Shards returns the shards of a storage that the survivor of a loss has.
func (s *Service) Shards(ctx context.Context, l *Loss, storage schema.TableID) ([]replica.ShardStat, error) {
	if l.Survivor.Replica == 0 {
		return nil, nil
	}
	a, err := s.ask(ctx, schema.ReplicaNode(l.Survivor.Replica), question{Group: l.Group, Storage: storage})
	return a.Shards, err
}

// Begin records the rescues of a result of Service.Survey, which then go on by themselves. If any group
// has an obstacle, it records none and returns a *cluster.RefusedError.
func (s *Service) Begin(ctx context.Context, survey *Survey) error {
	for _, l := range survey.Losses {
		if l.Obstacle != nil {
			return &cluster.RefusedError{Reason: fmt.Sprintf("group %d cannot be recovered: %v", l.Group, l.Obstacle)}
		}
	}
	view := survey.View
	for _, l := range survey.Losses {
		chosen, err := chooseReplica(view, &l)
		if err != nil {
			return err
		}
		var tables []schema.TableID
		for _, storage := range storagesIn(view, l.Group) {
			if t := s.opts.Table(storage); t != nil {
				tables = append(tables, t.ID)
			}
		}
		if err := s.opts.Cluster.BeginRescue(ctx, view, l.Group, chosen, tables); err != nil {
			return err
		}
	}
	return nil
}

// chooseReplica returns the survivor's ID, or else that of a new, empty replica.
func chooseReplica(view *cluster.View, l *Loss) (uint64, error) {
	if l.Survivor.Replica != 0 {
		return l.Survivor.Replica, nil
	}
	g := view.Group(l.Group)
	for _, n := range view.Nodes() {
		if _, has := g.ReplicaOn(n.ID); !has && n.Data && n.Epoch > 0 && !n.Down && !n.Leaving() {
			return schema.ReplicaID(g.Generation+1, n.ID), nil
		}
	}
	return 0, &cluster.RefusedError{Reason: fmt.Sprintf("no data node is left for group %d; add one", l.Group)}
}

// Await returns when the groups of some rescues have leaders again.
func (s *Service) Await(ctx context.Context, rescues []*cluster.Rescue) error {
	for _, r := range rescues {
		for end := time.Now().Add(restartTimeout); ; {
			view := s.opts.Cluster.View()
			if status := view.GroupStatus(r.Group); view.Group(r.Group) == nil || status != nil && status.Term >= r.Term() {
				break
			}
			if time.Now().After(end) {
				return fmt.Errorf("node %d has not restarted group %d; see its log", schema.ReplicaNode(r.Replica), r.Group)
			}
			select {
			case <-time.After(RestartEvery):
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
	}
	return nil
}
