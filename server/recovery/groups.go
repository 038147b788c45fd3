package recovery

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/dejaq/fasti/kv/rescue"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// ReportGroups writes what RecoverGroups would keep and lose if the nodes that are down were dead.
func ReportGroups(ctx context.Context, node *Node, out io.Writer) error {
	survey, err := node.Rescues.Preview(ctx)
	if err != nil {
		return err
	}
	return newLiveRepair(node, out).reportSurvey(ctx, survey)
}

// RecoverGroups restarts the groups of a running cluster whose majority was on dead nodes, and repairs
// their tables. It also finishes the work of an interrupted call.
func RecoverGroups(ctx context.Context, node *Node, out io.Writer) error {
	r := newLiveRepair(node, out)
	survey, err := node.Rescues.Survey(ctx)
	if err != nil {
		return err
	}
	if err := r.reportSurvey(ctx, survey); err != nil {
		return err
	}
	if err := node.Rescues.Begin(ctx, survey); err != nil {
		return err
	}
	view := node.Cluster.View()
	rescues := view.Rescues()
	if len(rescues) == 0 {
		return nil
	}
	if err := node.Rescues.Await(ctx, rescues); err != nil {
		return err
	}
	for _, x := range rescues {
		for _, id := range x.Tables {
			r.affected[id] = true
		}
	}
	if err := r.runSteps(ctx, r.verifyIndexes, r.verifyForeignKeys, r.invalidateRollups); err != nil {
		return fmt.Errorf("the groups serve again, but their tables are not repaired yet; repeat the recovery: %w", err)
	}
	r.say("Groups recovered: %d. The cluster now rebuilds their replicas.", len(rescues))
	return node.Cluster.EndRescues(ctx, view)
}

func newLiveRepair(node *Node, out io.Writer) *repair {
	return &repair{plan: &plan{Options: &Options{Out: out}, catalog: node.Catalog.View()}, node: node, affected: map[schema.TableID]bool{}}
}

func (r *repair) reportSurvey(ctx context.Context, survey *rescue.Survey) error {
	for _, n := range survey.View.Nodes() {
		if n.Down && n.State != cluster.NodeDead {
			r.say("Node %d (%s) is down. If it can be started again, do that instead of giving it up.", n.ID, printable(n.RPC))
		}
	}
	r.say("Groups that have lost their majority: %d.", len(survey.Losses))
	if len(survey.Losses) == 0 {
		return nil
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
	tables := map[schema.TableID][]timeRange{}
	for _, t := range r.catalog.Tables() {
		shards, err := r.assessTable(ctx, survey, t)
		if err != nil {
			return err
		}
		tables[t.ID] = mergeRanges(shards)
	}
	r.reportTables(func(t *schema.Table) []timeRange { return tables[t.ID] })
	return nil
}

// assessTable returns the condition of a table's shards, or nothing if no loss touches the table.
func (r *repair) assessTable(ctx context.Context, survey *rescue.Survey, t *schema.Table) (ranges []timeRange, _ error) {
	groups, surviving := survey.View.AllGroups(t.Storage()), map[schema.GroupID]map[schema.ShardID]schema.Timestamp{}
	for _, l := range survey.Losses {
		if !slices.Contains(groups, l.Group) {
			continue
		}
		shards, err := r.node.Rescues.Shards(ctx, &l, t.Storage())
		if err != nil {
			return nil, err
		}
		surviving[l.Group] = map[schema.ShardID]schema.Timestamp{}
		for _, s := range shards {
			surviving[l.Group][s.ID] = s.LastTS
		}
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
