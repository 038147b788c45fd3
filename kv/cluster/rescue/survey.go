package rescue

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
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
	// Undecided are the groups whose majority depends on a replica that has not answered.
	Undecided []Loss
}

// Err returns a *cluster.RefusedError if any loss has an obstacle.
func (s *Survey) Err() error {
	for _, l := range s.Losses {
		if l.Obstacle != nil {
			return &cluster.RefusedError{Reason: fmt.Sprintf("group %d cannot be recovered: %v", l.Group, l.Obstacle)}
		}
	}
	return nil
}

// Preview returns what a Survey would find if some more nodes were dead. It changes nothing.
func (s *Service) Preview(ctx context.Context, lost ...schema.NodeID) (*Survey, error) {
	view, err := s.opts.Cluster.Newest(ctx)
	if err != nil {
		return nil, err
	}
	return s.survey(ctx, view, view.Rev(), lost), ctx.Err()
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
	return s.survey(ctx, view, rev, nil), ctx.Err()
}

func (s *Service) survey(ctx context.Context, view *cluster.View, rev int64, lost []schema.NodeID) *Survey {
	survives := func(id schema.NodeID) bool {
		return view.Node(id).State != cluster.NodeDead && !slices.Contains(lost, id)
	}
	failures := map[schema.NodeID]error{} // so that a silent node costs one timeout, and not one for each group
	result := &Survey{View: view}
	for _, g := range view.Groups()[1:] {
		left := slices.DeleteFunc(slices.Clone(g.Replicas), func(r cluster.Replica) bool { return !survives(r.Node) })
		begun := view.Rescue(g.ID)
		if len(left) == len(g.Replicas) || begun != nil && begun.Generation == g.Generation && g.HasMajority(survives) {
			continue
		}
		// The descriptor may be a step ahead of Raft, so the survivors decide whether the majority is lost.
		best, canElect, err := bestOf(left, func(node schema.NodeID) (a answer, _ error) {
			if failures[node] == nil {
				a, failures[node] = s.ask(ctx, node, question{Group: g.ID, Rev: rev})
			}
			return a, failures[node]
		})
		switch {
		case canElect:
		case err != nil && g.HasMajority(survives):
			result.Undecided = append(result.Undecided, Loss{g.ID, best, err})
		default:
			result.Losses = append(result.Losses, Loss{g.ID, best, cmp.Or(err, checkMoves(view, g.ID, &best))})
		}
	}
	return result
}

// bestOf returns the most recent of some replicas, and whether they have a leader or can elect one.
func bestOf(replicas []cluster.Replica, ask func(schema.NodeID) (answer, error)) (best replica.Standing, canElect bool, errs error) {
	var present, damaged []uint64
	for _, r := range replicas {
		switch a, err := ask(r.Node); {
		case err != nil:
			errs = errors.Join(errs, err)
		case a.IsDamaged:
			damaged = append(damaged, r.ID)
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
	// A damaged replica counts as lost, unless it is the only copy. It may vote again after a restart,
	// so the group must be unable to commit without the chosen replica.
	others := slices.DeleteFunc(slices.Concat(present, damaged), func(id uint64) bool { return id == best.Replica })
	if len(damaged) > 0 && (best.Last == 0 || best.CanElect(others)) {
		errs = errors.Join(errs, fmt.Errorf("its replica on node %d is damaged; stop that node and give it up too, or use fasti recover", schema.ReplicaNode(damaged[0])))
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
	moves := slices.Clone(view.Moves())
	// A group knows the sources and the targets of a merge as two moves.
	isInGroup := func(s schema.Shard) bool { return s.Group == group }
	for _, m := range view.Merges() {
		if slices.ContainsFunc(m.Sources, isInGroup) {
			moves = append(moves, &cluster.Move{ID: m.SourcesID(), From: group, State: m.State})
		}
		if slices.ContainsFunc(m.Targets, isInGroup) {
			moves = append(moves, &cluster.Move{ID: m.ID, To: group, State: m.State})
		}
	}
	for _, m := range moves {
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

// LastCommits returns the newest commit of each shard of a storage that the survivor of a loss has.
func (s *Service) LastCommits(ctx context.Context, l *Loss, storage schema.TableID) (map[schema.ShardID]schema.Timestamp, error) {
	commits := map[schema.ShardID]schema.Timestamp{}
	for skip, more := 0, l.Survivor.Replica != 0; more; skip += pageShards {
		a, err := s.ask(ctx, schema.ReplicaNode(l.Survivor.Replica), question{Group: l.Group, Storage: storage, Skip: skip})
		if err != nil {
			return nil, err
		}
		for _, shard := range a.Shards {
			commits[shard.ID] = shard.LastTS
		}
		more = len(a.Shards) == pageShards
	}
	return commits, nil
}

// Begin records the rescues of a result of Service.Survey, which then go on by themselves. If any group
// has an obstacle, it records none and returns a *cluster.RefusedError.
func (s *Service) Begin(ctx context.Context, survey *Survey) error {
	if err := survey.Err(); err != nil {
		return err
	}
	view := survey.View
	for _, l := range survey.Losses {
		chosen, err := chooseReplica(view, &l)
		if err != nil {
			return err
		}
		record := cluster.Rescue{Group: l.Group, Replica: chosen}
		for _, storage := range storagesIn(view, l.Group) {
			if t := s.opts.Table(storage); t != nil {
				record.Tables = append(record.Tables, t.ID)
				if HasUniqueEntries(view, t) {
					record.Unverified = append(record.Unverified, storage)
				}
			}
		}
		if err := s.opts.Cluster.BeginRescue(ctx, view, record); err != nil {
			return err
		}
	}
	return nil
}

// HasUniqueEntries reports whether a permanent table checks a unique key against entries that are stored
// apart from its rows. The loss of such an entry would admit a duplicate.
func HasUniqueEntries(view *cluster.View, t *schema.Table) bool {
	isUnique := func(x schema.Index) bool { return x.Unique && x.State != schema.IndexImplied }
	hasKeysElsewhere := func(s schema.Shard) bool { return s.ID.Index() || s.ID.Sequence > 0 }
	return t.Temporary == 0 &&
		(slices.ContainsFunc(t.Indexes, isUnique) || len(t.Key) > 0 && slices.ContainsFunc(view.AllShards(t.Storage()), hasKeysElsewhere))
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
			if err := tick.Sleep(ctx, RestartEvery); err != nil {
				return err
			}
		}
	}
	return nil
}

// End deletes the records of some rescues. Later statements on all nodes can write their tables.
func (s *Service) End(ctx context.Context, rescues []*cluster.Rescue) error {
	if err := s.opts.Cluster.EndRescues(ctx, rescues); err != nil {
		return err
	}
	return s.opts.Oracle.Announce(ctx, s.opts.Cluster.View().Rev())
}
