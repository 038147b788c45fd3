package syscat

import (
	"maps"
	"slices"
	"strings"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/partition"
)

// parentIndexes maps the OIDs of a partition's indexes to the indexes of its parent that they stand for.
func (r *Reader) parentIndexes(t *schema.Table) map[uint32]uint32 {
	parent := r.view.Parent(t)
	if parent == nil {
		return nil
	}
	oids := map[uint32]uint32{}
	if partition.SameKey(parent, t) {
		oids[derived(tableOID(t), partKeyIndex, 0)] = derived(tableOID(parent), partKeyIndex, 0)
	}
	for i, x := range partition.IndexesOf(parent, t) {
		if x != nil {
			oids[uint32(x.ID)] = uint32(parent.Indexes[i].ID)
		}
	}
	return oids
}

// describePartition fills in what pg_class says about a partition or a partitioned table.
func (r *Reader) describePartition(c *classRow, t *schema.Table) {
	if t.Partitioning != nil {
		c.kind, c.am, c.hasPartitions = "p", 0, len(r.view.PartitionsOf(t)) > 0
	}
	if parent := r.view.Parent(t); parent != nil {
		c.isPartition, c.bound = true, partition.BoundText(parent, t.PartitionOf)
	}
}

func (r *Reader) inheritsRows(e *emitter) error {
	for _, t := range r.userTables() {
		if t.PartitionOf == nil {
			continue
		}
		e.add(tableOID(t), uint32(t.PartitionOf.Parent), 1)
		parents := r.parentIndexes(t)
		for _, index := range slices.Sorted(maps.Keys(parents)) {
			e.add(index, parents[index], 1)
		}
	}
	return nil
}

func (r *Reader) partitionedTableRows(e *emitter) error {
	for _, t := range r.userTables() {
		if t.Partitioning == nil {
			continue
		}
		method, defaultPartition := uint32(oidBtree), uint32(0)
		if t.Partitioning.Strategy == schema.ByHash {
			method = oidHash
		}
		for _, child := range r.view.PartitionsOf(t) {
			if child.PartitionOf.IsDefault {
				defaultPartition = tableOID(child)
			}
		}
		var columns, classes, collations []int
		var expressions []string
		for i, typ := range t.PartitionKeyTypes() {
			k := t.Partitioning.Keys[i]
			columns, classes, collations = append(columns, int(k.Column)), append(classes, int(r.opclass(method, "", typ))), append(collations, int(r.collation("", typ)))
			if k.Column == 0 {
				expressions = append(expressions, k.Expr)
			}
		}
		e.add(tableOID(t), string("rlh"[t.Partitioning.Strategy]), len(columns), defaultPartition, columns, classes, collations, listOrNil(expressions))
	}
	return nil
}

// tableInHierarchy returns the table with an OID if it is partitioned or a partition, and otherwise nil.
func (r *Reader) tableInHierarchy(oid uint32) *schema.Table {
	if t := r.view.TableByID(schema.TableID(oid)); t != nil && (t.Partitioning != nil || t.PartitionOf != nil) && r.byOID("pg_class", oid).ok() {
		return t
	}
	return nil
}

func oidOfTable(t *schema.Table) vector.Datum {
	if t == nil {
		return vector.NullDatum
	}
	return vector.IntDatum(int64(int32(t.ID)))
}

// describeHierarchy is pg_get_partkeydef, pg_get_partition_constraintdef and pg_partition_root.
func (c *call) describeHierarchy() (vector.Datum, error) {
	switch t := c.tableInHierarchy(c.oid(0)); {
	case t == nil:
	case c.sig.Name == "pg_partition_root":
		lineage := c.view.Lineage(t)
		return oidOfTable(lineage[len(lineage)-1]), nil
	case c.sig.Name == "pg_get_partition_constraintdef" && t.PartitionOf != nil:
		return vector.StringDatum(laidOut(partition.Constraint(c.view, t), false)), nil
	case c.sig.Name == "pg_get_partkeydef" && t.Partitioning != nil:
		keys := partition.KeyTexts(t)
		for i, k := range t.Partitioning.Keys {
			if k.Column != 0 {
				continue
			}
			if keys[i] = laidOut(c.shown(k.Expr), false); !isCall(keys[i]) {
				keys[i] = "(" + keys[i] + ")"
			}
		}
		return vector.StringDatum(t.Partitioning.Strategy.String() + " (" + strings.Join(keys, ", ") + ")"), nil
	}
	return vector.NullDatum, nil
}

func (r *Reader) partitionAncestors(_ *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
	for _, t := range r.view.Lineage(r.tableInHierarchy(uint32(args[0].I))) {
		if err := add([]vector.Datum{oidOfTable(t)}); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reader) partitionTree(_ *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
	root := r.tableInHierarchy(uint32(args[0].I))
	if root == nil {
		return nil
	}
	for _, t := range r.view.WithPartitions(root) {
		level := len(r.view.Lineage(t)) - len(r.view.Lineage(root))
		row := []vector.Datum{oidOfTable(t), oidOfTable(r.view.Parent(t)), vector.BoolDatum(t.Partitioning == nil), vector.IntDatum(int64(level))}
		if err := add(row); err != nil {
			return err
		}
	}
	return nil
}

// isTable reports whether a row of pg_class is that of an ordinary or a partitioned table.
func (w row) isTable() bool { return w.char("relkind") == 'r' || w.char("relkind") == 'p' }
