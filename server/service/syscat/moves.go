package syscat

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const moveColumns = "move_id int8, table_schema text, table_name text, from_group int4, to_group int4, from_node int4, to_node int4, " +
	"state text, reason text, started timestamptz, shards int4, shards_copied int4, bytes_copied int8"

// moveRows has a row for each unfinished move of the cluster. It names a table only if fasti.shards would.
func (r *Reader) moveRows() (rows [][]vector.Datum) {
	view := r.cluster.View()
	for _, m := range view.Moves() {
		namespace, table := vector.NullDatum, vector.NullDatum
		if t := r.Tables.catalog.Stored(m.Storage()); t != nil && t.DatabaseID() == r.view.DatabaseID() && r.maySeeShards(t) {
			namespace, table = text(t.Namespace), text(t.Name)
		}
		started := int64(m.ID>>schema.LogicalBits)*1000 - vector.EpochUnixMicro
		rows = append(rows, []vector.Datum{
			number(int64(m.ID)), namespace, table, number(m.From), number(m.To), number(view.Leader(m.From)), number(view.Leader(m.To)),
			text(m.State.String()), text(m.Reason.String()), number(started), number(len(m.Shards)), number(m.CopiedShards), number(m.CopiedBytes),
		})
	}
	return rows
}

// checkMayMove returns why the caller cannot control moves.
func (c *call) checkMayMove() error {
	err := c.checkOperator()
	if err == nil && c.Mover == nil {
		return sqlerr.New(sqlerr.FeatureNotSupported, "%s needs a node", c.sig.Name)
	}
	return err
}

// moveShards is move_shards(table, group [, partition [, time]]). A rollback does not undo it.
func (c *call) moveShards() (vector.Datum, error) {
	if err := c.checkMayMove(); err != nil {
		return vector.NullDatum, err
	}
	view, t, to := c.cluster.View(), policy.StorageOf(c.view, schema.ObjectID(c.oid(0))), schema.GroupID(c.number(1))
	switch {
	case t == nil:
		return vector.NullDatum, sqlerr.New(sqlerr.WrongObjectType, "relation with OID %d has no shards", c.oid(0))
	case to == schema.SystemGroup || view.Group(to) == nil:
		return vector.NullDatum, sqlerr.New(sqlerr.UndefinedObject, "data group %d does not exist", c.number(1))
	case len(c.args) > 2 && (c.number(2) < 0 || c.number(2) >= int64(t.Partitions)):
		return vector.NullDatum, sqlerr.New(sqlerr.InvalidParameterValue, "table \"%s\" has no partition %d", t.Name, c.number(2))
	case len(c.args) > 3 && !t.Sliced():
		return vector.NullDatum, sqlerr.New(sqlerr.InvalidParameterValue, "table \"%s\" has no time column", t.Name)
	}
	wanted := func(id schema.ShardID) bool {
		return (len(c.args) <= 2 || int64(id.Partition) == c.number(2)) && (len(c.args) <= 3 || hasInstant(t, id, c.number(3)))
	}
	request := func() (int, error) {
		units := c.cluster.View().Units(t.Storage())
		return c.Mover.Request(c.q.Go, slices.DeleteFunc(units, func(u cluster.Unit) bool { return !slices.ContainsFunc(u.Shards, wanted) }), to)
	}
	c.session.ReleaseSnapshot() // a queue whose garbage stays for the whole move gets slower and slower
	moved, err := request()
	if err == nil { // once more, for the shards that were created meanwhile
		var more int
		more, err = request()
		moved += more
	}
	if errors.Is(err, cluster.ErrCannotMove) && c.q.Go.Err() == nil {
		err = sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "%s", err.Error())
	}
	return number(moved), err
}

// hasInstant reports whether the time range of a shard contains an instant, which may be infinite.
func hasInstant(t *schema.Table, id schema.ShardID, us int64) bool {
	return id.Start == t.SliceStart(us) || id.Start < us && us < t.ShardEnd(id)
}

// balanceShards is balance_shards([on]). It returns whether the manager moves shards by itself.
func (c *call) balanceShards() (vector.Datum, error) {
	if len(c.args) == 0 {
		return vector.BoolDatum(c.cluster.View().BalancesShards()), nil
	}
	if err := c.checkMayMove(); err != nil {
		return vector.NullDatum, err
	}
	return c.args[0], c.Mover.SetBalancing(c.q.Go, c.flag(0))
}
