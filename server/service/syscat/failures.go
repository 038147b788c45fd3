package syscat

import (
	"context"
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// This file has the functions with which an operator prepares for lost nodes, and deals with them. A
// rollback undoes none of them.

// groupReplicas is group_replicas([count]). It returns how many replicas a data group should have.
func (c *call) groupReplicas() (vector.Datum, error) {
	if len(c.args) == 0 {
		view, err := c.cluster.Newest(c.q.Go)
		return number(view.Replicas()), err
	}
	if err := c.checkOperator(); err != nil {
		return vector.NullDatum, err
	}
	count := int(c.number(0))
	if count != cluster.Copies && count != cluster.MaxCopies {
		return vector.NullDatum, sqlerr.New(sqlerr.InvalidParameterValue, "the number of replicas must be 3 or 5")
	}
	return c.args[0], refusalError(c.cluster.SetReplicas(c.q.Go, count))
}

func (c *call) repairNode() (vector.Datum, error) {
	return c.changeNode(c.cluster.RequestRepair)
}

func (c *call) abandonNode() (vector.Datum, error) {
	return c.changeNode(func(ctx context.Context, id schema.NodeID) error { return c.cluster.AbandonNodes(ctx, id) })
}

// recoverGroups is recover_groups and recovery_report.
func (c *call) recoverGroups() (vector.Datum, error) {
	if err := c.checkOperator(); err != nil {
		return vector.NullDatum, err
	}
	if c.RecoverGroups == nil {
		return vector.NullDatum, sqlerr.New(sqlerr.FeatureNotSupported, "%s needs a node", c.sig.Name)
	}
	dryRun := c.sig.Name == "recovery_report"
	if c.InTransactionBlock && !dryRun { // the repairs would wait for the caller's locks
		return vector.NullDatum, sqlerr.New(sqlerr.ActiveSQLTransaction, "%s cannot run inside a transaction block", c.sig.Name)
	}
	lost, err := c.lostNodes(dryRun)
	if err != nil {
		return vector.NullDatum, err
	}
	report, err := c.RecoverGroups(c.q.Go, lost, dryRun)
	return text(report), refusalError(err)
}

// lostNodes returns the nodes that the argument names. Without one, a dry run takes all that are down.
func (c *call) lostNodes(dryRun bool) (lost []schema.NodeID, _ error) {
	view, err := c.cluster.Newest(c.q.Go)
	if err != nil {
		return nil, err
	}
	if len(c.args) == 0 {
		for _, n := range view.Nodes() {
			if dryRun && n.Down {
				lost = append(lost, n.ID)
			}
		}
		return lost, nil
	}
	for _, element := range elements(string(value.Append(nil, types.Of(c.sig.Args[0]), c.args[0], value.Default()))) {
		id, err := strconv.ParseUint(element, 10, 16)
		if err != nil || view.Node(schema.NodeID(id)) == nil {
			return nil, sqlerr.New(sqlerr.UndefinedObject, "node %s does not exist", element)
		}
		if err := view.CheckDown(schema.NodeID(id)); err != nil {
			return nil, refusalError(err)
		}
		lost = append(lost, schema.NodeID(id))
	}
	return lost, nil
}
