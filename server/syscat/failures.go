package syscat

import (
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file has the functions with which an operator prepares for lost nodes, and deals with them. A
// rollback undoes none of them.

// groupReplicas is group_replicas([count]). It returns how many replicas a data group should have.
func (c *call) groupReplicas() (vector.Datum, error) {
	if len(c.args) == 0 {
		view, err := c.cluster.Newest(c.q.Go)
		return number(view.Replicas()), err
	}
	if err := c.checkOperator(cluster.LevelTwoFailures); err != nil {
		return vector.NullDatum, err
	}
	count := int(c.number(0))
	if count != cluster.Copies && count != cluster.MaxCopies {
		return vector.NullDatum, sqlerr.New(sqlerr.InvalidParameterValue, "the number of replicas must be 3 or 5")
	}
	return c.args[0], refusalError(c.cluster.SetReplicas(c.q.Go, count))
}

func (c *call) repairNode() (vector.Datum, error) {
	return c.changeNode(cluster.LevelTwoFailures, c.cluster.RequestRepair)
}

func (c *call) abandonNode() (vector.Datum, error) {
	return c.changeNode(cluster.LevelTwoFailures, c.cluster.AbandonNode)
}

// recoverGroups is recover_groups and recovery_report.
func (c *call) recoverGroups() (vector.Datum, error) {
	if err := c.checkOperator(cluster.LevelTwoFailures); err != nil {
		return vector.NullDatum, err
	}
	if c.RecoverGroups == nil {
		return vector.NullDatum, sqlerr.New(sqlerr.FeatureNotSupported, "%s needs a node", c.sig.Name)
	}
	report, err := c.RecoverGroups(c.q.Go, c.sig.Name == "recovery_report")
	return text(report), refusalError(err)
}
