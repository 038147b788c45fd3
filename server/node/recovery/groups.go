package recovery

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/cluster/rescue"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// ReportGroups writes what RecoverGroups would keep and lose.
func ReportGroups(ctx context.Context, node *Node, lostNodes []schema.NodeID, out io.Writer) error {
	survey, err := node.Rescues.Preview(ctx, lostNodes...)
	if err != nil {
		return err
	}
	newLiveRepair(node, out).reportSurvey(ctx, survey)
	return ctx.Err()
}

// RecoverGroups marks some lost nodes of a running cluster as dead, restarts the groups whose majority was
// on dead nodes, and repairs the tables. It also finishes the work of an interrupted call.
func RecoverGroups(ctx context.Context, node *Node, lostNodes []schema.NodeID, out io.Writer) error {
	r := newLiveRepair(node, out)
	if err := r.abandon(ctx, lostNodes); err != nil {
		return err
	}
	survey, err := node.Rescues.Survey(ctx)
	if err != nil {
		return err
	}
	r.reportSurvey(ctx, survey)
	// This comes first, because a feed would go on as soon as the groups serve again.
	if len(survey.Losses) > 0 && survey.Err() == nil {
		if err := node.Feeds.Invalidate(ctx, "the recovery of groups may have lost changes", feed.AnySlot); err != nil {
			return err
		}
	}
	if err := node.Rescues.Begin(ctx, survey); err != nil {
		return err
	}
	if r.rescues = node.Cluster.View().Rescues(); len(r.rescues) == 0 {
		return nil
	}
	if err := node.Rescues.Await(ctx, r.rescues); err != nil {
		return err
	}
	if err := r.runSteps(ctx, r.repairTables); err != nil {
		return fmt.Errorf("the groups serve again, but their tables are not repaired yet; repeat the recovery: %w", err)
	}
	r.say("Groups recovered: %d. The cluster now rebuilds their replicas.", len(r.rescues))
	return node.Rescues.End(ctx, r.rescues)
}

func newLiveRepair(node *Node, out io.Writer) *repair {
	return &repair{plan: &plan{Options: &Options{Out: out}, catalog: node.Catalog.View()}, node: node}
}

// abandon marks nodes as dead. That cannot be undone, so it first looks for obstacles to the recovery.
func (r *repair) abandon(ctx context.Context, ids []schema.NodeID) error {
	if len(ids) == 0 {
		return nil
	}
	preview, err := r.node.Rescues.Preview(ctx, ids...)
	if err != nil {
		return err
	}
	if err := preview.Err(); err != nil {
		return err
	}
	if err := r.node.Cluster.AbandonNodes(ctx, ids...); err != nil {
		return err
	}
	for _, id := range ids {
		r.say("Node %d is dead.", id)
	}
	return nil
}

func (r *repair) reportSurvey(ctx context.Context, survey *rescue.Survey) {
	for _, n := range survey.View.Nodes() {
		if n.Down && n.State != cluster.NodeDead {
			r.say("Node %d (%s) is down. If it can be started again, do that instead of giving it up.", n.ID, printable(n.RPC))
		}
	}
	for _, l := range survey.Undecided {
		r.say("Group %d is left as it is, although it may have no majority: %v", l.Group, l.Obstacle)
	}
	r.say("Groups that have lost their majority: %d.", len(survey.Losses))
	if len(survey.Losses) == 0 {
		return
	}
	for _, l := range survey.Losses {
		switch {
		case l.Obstacle != nil:
			r.say("  group %d CANNOT BE RECOVERED: %v", l.Group, l.Obstacle)
		case l.Survivor.Last == 0:
			r.say("  group %d has NO REPLICA, and starts empty", l.Group)
		default:
			r.say("  group %d starts from its replica on node %d", l.Group, schema.ReplicaNode(l.Survivor.Replica))
		}
	}
	r.reportTables(func(t *schema.Table) []timeRange {
		shards, err := r.assessTable(ctx, survey, t)
		if err != nil {
			r.say("\nWARNING: failed to find out what is left of the next table: %v", err)
			return []timeRange{{start: math.MinInt64, end: math.MaxInt64, best: doubtful, worst: doubtful}}
		}
		return mergeRanges(shards)
	})
}

// assessTable returns the condition of a table's shards, or nothing if no loss touches the table.
func (r *repair) assessTable(ctx context.Context, survey *rescue.Survey, t *schema.Table) (ranges []timeRange, _ error) {
	groups, surviving := survey.View.AllGroups(t.Storage()), map[schema.GroupID]map[schema.ShardID]schema.Timestamp{}
	for _, l := range survey.Losses {
		if !slices.Contains(groups, l.Group) {
			continue
		}
		commits, err := r.node.Rescues.LastCommits(ctx, &l, t.Storage())
		if err != nil {
			return nil, err
		}
		surviving[l.Group] = commits
	}
	if len(surviving) == 0 {
		return nil, nil
	}
	for _, s := range survey.View.AllShards(t.Storage()) {
		switch newest, survives := surviving[s.Group][s.ID]; {
		case s.ID.Index() || !s.State.Live():
		case surviving[s.Group] == nil:
			ranges = append(ranges, rangeOf(t, s.ID, complete, 0))
		case survives:
			ranges = append(ranges, rangeOf(t, s.ID, doubtful, newest))
		default:
			ranges = append(ranges, rangeOf(t, s.ID, lost, 0))
		}
	}
	return ranges, nil
}
