package write

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/trigger"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Partitions makes the operators with which one statement writes to partitioned tables. Each of them
// has a part for every partition. A part is made only when a row arrives for it, because most
// statements touch one of many partitions.
type Partitions struct {
	Store Store
	// Keys and Triggers are those of executor.Env.
	Keys     func(t, below *schema.Table) Keys
	Triggers *trigger.Queue

	writers   []*partitionedWriter
	conflicts []*partitionedConflict
}

// Share is the function Share for a table that may be a partition. It makes the table's parts in
// all operators at once, because those must know of each other before any of them writes. direct are
// the operators that name the table itself, and writers is how many of them write. p may be nil.
func (p *Partitions) Share(id schema.TableID, direct []Sharer, writers int) error {
	if p != nil {
		for _, w := range p.writers {
			if i := w.position(id); i >= 0 {
				part, err := w.newPart(i)
				if err != nil {
					return err
				}
				direct, writers = append(direct, part), writers+1
			}
		}
		for _, c := range p.conflicts {
			if i := c.position(id); i >= 0 {
				part, err := c.newPart(i)
				if err != nil {
					return err
				}
				direct = append(direct, part)
			}
		}
	}
	if writers > 1 {
		Share(direct)
	}
	return nil
}

// router finds the partitions of new rows.
type router struct {
	*physical.Routing
	all      *Partitions
	programs map[*physical.PartitionTree]*compute.Program
}

func (p *Partitions) newRouter(r *physical.Routing) router {
	return router{r, p, map[*physical.PartitionTree]*compute.Program{}}
}

// rowGroup has the rows of a batch that belong to the partition at a position.
type rowGroup struct {
	position int
	rows     []uint16
}

// groupRows divides rows by a position, in the order in which the positions first occur.
func groupRows(rows []uint16, positionOf func(row uint16) int) (groups []rowGroup) {
	at, places := -1, map[int]int{}
	for _, row := range rows {
		if position := positionOf(row); at < 0 || groups[at].position != position {
			var isKnown bool
			if at, isKnown = places[position]; !isKnown {
				at, groups = len(groups), append(groups, rowGroup{position: position})
				places[position] = at
			}
		}
		groups[at].rows = append(groups[at].rows, row)
	}
	return groups
}

// position returns the position of a table in Leaves, or -1.
func (r *router) position(id schema.TableID) int {
	return slices.IndexFunc(r.Leaves, func(l physical.LeafWrite) bool { return l.Table.ID == id })
}

func (r *router) hasRowTriggers() bool {
	return slices.ContainsFunc(r.Leaves, func(l physical.LeafWrite) bool { return l.Triggers != nil && len(l.Triggers.List) > 0 })
}

// route divides rows of the partitioned table among the Leaves.
func (r *router) route(q *op.Context, cols []*vector.Vector, rows vector.Rows) ([]rowGroup, error) {
	return r.routeBelow(q, &r.Tree, cols, rows, nil)
}

func (r *router) routeBelow(q *op.Context, t *physical.PartitionTree, cols []*vector.Vector, rows vector.Rows, dst []rowGroup) (_ []rowGroup, err error) {
	if t.Table.Partitioning == nil {
		return append(dst, rowGroup{t.Leaf, rows.Selection()}), nil
	}
	if r.programs[t] == nil {
		if r.programs[t], err = compute.Compile(t.Keys, columnTypes(r.Tree.Table)); err != nil {
			return nil, err
		}
	}
	values, err := r.programs[t].Run(q, &vector.Batch{Len: rows.N, Sel: rows.Sel, Cols: cols})
	if err != nil {
		return nil, err
	}
	key := make([]vector.Datum, len(values))
	groups := groupRows(rows.Selection(), func(row uint16) int {
		for i, v := range values {
			key[i] = vector.At(v, int(row))
		}
		return t.Bounds.Find(key)
	})
	for _, g := range groups {
		if g.position == partition.None {
			return nil, r.errNoPartition(q, t, values, int(g.rows[0]))
		}
		if dst, err = r.routeBelow(q, &t.Children[g.position], cols, vector.Rows{N: rows.N, Sel: g.rows}, dst); err != nil {
			return nil, err
		}
	}
	return dst, nil
}

func (r *router) errNoPartition(q *op.Context, t *physical.PartitionTree, key []*vector.Vector, row int) error {
	texts := make([]string, len(key))
	for i, v := range key {
		if texts[i] = "null"; !v.IsNull(row) {
			texts[i] = value.Text(t.Bounds.Types[i], vector.At(v, row), q.Values)
		}
	}
	e := sqlerr.New(sqlerr.CheckViolation, "no partition of relation \"%s\" found for row", t.Table.Name).
		WithDetail("Partition key of the failing row contains (%s) = (%s).", strings.Join(partition.KeyTexts(t.Table), ", "), strings.Join(texts, ", "))
	e.Schema, e.Table, e.Cause = t.Table.Namespace, t.Table.Name, failingRow{r.Tree.Table, row}
	return e
}

// checkStays fails if a BEFORE INSERT trigger has changed rows so that they leave their partition.
func (r *router) checkStays(q *op.Context, position int, cols []*vector.Vector, rows vector.Rows) error {
	groups, err := r.route(q, cols, rows)
	if slices.ContainsFunc(groups, func(g rowGroup) bool { return g.position != position }) {
		return sqlerr.New(sqlerr.FeatureNotSupported, "moving row to another partition during a BEFORE FOR EACH ROW trigger is not supported")
	}
	return err
}

func columnTypes(t *schema.Table) []types.Type {
	list := make([]types.Type, len(t.Columns))
	for i := range list {
		list[i] = t.Columns[i].Type
	}
	return list
}

// columnMap converts between the order of a partition's columns and that of its ancestor's.
type columnMap struct{ inParent, inPartition []int }

func newColumnMap(parent, child *schema.Table) columnMap {
	return columnMap{child.OrdinalsIn(parent), parent.OrdinalsIn(child)}
}

func (m columnMap) toPartition(cols []*vector.Vector) []*vector.Vector { return pick(cols, m.inParent) }

func (m columnMap) toParent(cols []*vector.Vector) []*vector.Vector { return pick(cols, m.inPartition) }

func pick[T any](list []T, positions []int) []T {
	picked := make([]T, len(positions))
	for i, p := range positions {
		picked[i] = list[p]
	}
	return picked
}
