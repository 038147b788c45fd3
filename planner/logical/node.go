package logical

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Col is a column of a node: its id, the name for people, its type.
type Col struct {
	ID   int
	Name string
	T    types.Type
	// IsFromFunction marks the result of a function in FROM; see MustCompute.
	IsFromFunction bool
}

// Ref returns the expression that reads c.
func (c Col) Ref() expr.Expr { return expr.Column{Index: c.ID, T: c.T} }

// Node is a relational operator.
type Node interface {
	// Cols returns the output columns in the order written, for nodes where
	// order matters: the statement's root, Values, Append. The caller must not
	// change them.
	Cols() []Col
	// Inputs returns the children, left first.
	Inputs() []Node
	// With returns a copy of the node over other children, as many as Inputs
	// gives.
	With(inputs []Node) Node
}

type (
	// Scan reads a table. Ordinals[i] is the ordinal of Out[i] in the table, or
	// physical.LocatorColumn.
	Scan struct {
		Table    *schema.Table
		Alias    string // as the statement calls it
		Virtual  bool   // a system table that the server computes
		Only     bool   // ONLY, which leaves out the partitions
		Ordinals []int
		Out      []Col
		// Filter holds conjuncts that the scan applies; the rules fill it.
		Filter []expr.Expr
		// Barrier is set if Filter includes the conditions that hide rows.
		Barrier *Barrier
		// Derived is what schema.Table.Derived lists, over ids of Out: also of such as
		// are not read any more.
		Derived []expr.Expr
		// Within has bounds of the time that hold for all rows, because the table is a partition.
		Within []physical.KeyCond
		// Sample as in physical.Scan.
		Sample *physical.Sample
		// Probes say which rows the joins above have a use for, and Path is how the scan finds its rows.
		// Package planner/path sets both. IsParallel says that workers may share the scan.
		Probes     []Probe
		Path       physical.Path
		IsParallel bool
		// Target says that the statement updates or deletes rows of this scan. Assigned lists the
		// ordinals of the columns that it gives new values.
		Target   bool
		Assigned []int
	}
	// Input stands for the rows of COPY FROM.
	Input struct{ Out []Col }
	// Values gives rows of expressions without columns.
	Values struct {
		Rows [][]expr.Expr
		Out  []Col
	}
	// ProjectSet gives for each row of Input the rows of its calls, in lockstep;
	// see physical.ProjectSet. Output: Input's columns, those of the calls, and
	// Ordinality when its ID is not 0.
	ProjectSet struct {
		Input      Node
		Calls      []SetCall
		Outer      bool
		Ordinality Col
	}
	// Filter keeps the rows on which every conjunct is TRUE.
	Filter struct {
		Input Node
		Conds []expr.Expr
	}
	// Project gives Out[i] = Exprs[i] and nothing else. A column that is passed
	// through keeps its id.
	Project struct {
		Input Node
		Exprs []expr.Expr
		Out   []Col
	}
	// Aggregate groups by Keys. Output: KeyCols, then AggCols. Without keys it
	// gives one row.
	Aggregate struct {
		Input   Node
		Keys    []expr.Expr
		KeyCols []Col
		Aggs    []Agg
		AggCols []Col
	}
	// Join combines rows on which every conjunct of On is TRUE. Semi, Anti and
	// AntiNull give left columns only. On of an AntiNull is one equality of a
	// left expression and a right one.
	//
	// Right of a Lateral join, which is Inner, Left, Semi or Anti, may use columns
	// of Left: it is evaluated for each left row. Once Parametrize has been there
	// it uses parameters instead: Binds. With a Guard, whose ID is not 0, On is one
	// condition over Left, and Right must not be evaluated where it is not TRUE: the join
	// stays lateral whatever it uses. Decorrelate makes that column of the condition.
	//
	// An Asof join, which is Inner or Left, gives each left row with at most one of
	// the right rows on which On is TRUE: the one nearest by the inequality of On.
	// On holds it (Between), equalities between the sides, and, of a Left join,
	// conditions over left columns. Later conditions over both sides are tolerances: they
	// are tested on the nearest row.
	Join struct {
		Kind        physical.JoinKind
		Left, Right Node
		On          []expr.Expr
		Lateral     bool
		Guard       Col
		Binds       []Bind
		Asof        bool
		// PerRange marks the inner lateral join that reads a continuous aggregate. Left gives a few
		// ranges of time, and Right must be evaluated for each so that its scans are bounded.
		PerRange bool
		// PerRow says that Right is evaluated for each left row even if it reads no left column.
		PerRow bool
		// IsSubquery says that Right comes from an expression, and not from FROM.
		IsSubquery bool
		// IsLimited is as in physical.Apply.
		IsLimited bool
		// SearchParam, if not 0, makes an Asof join a physical.AsofSearch, and is its First. The Feed is over Left then.
		SearchParam int
		// BuildLeft says that a Semi or Anti join should keep its left side in memory, as the smaller one.
		BuildLeft bool
		// Feed is as in physical.Join. Its values are over the IDs of the side that is built.
		Feed *physical.Feed
		// LeftOrder and RightOrder, if not nil, make a merge join. They are the orders in which the sides
		// return their rows, by columns that On finds equal in pairs.
		LeftOrder, RightOrder []physical.SortKey
	}
	// Sort orders its input; with Limit ≥ 0 it keeps the first Limit rows. Count
	// and Offset as in physical.Sort.
	Sort struct {
		Input         Node
		Keys          []physical.SortKey
		Limit         int64
		Count, Offset expr.Expr
		// Presorted and Slices are as in physical.Sort.
		Presorted int
		Slices    bool
	}
	// Limit skips Offset rows and gives at most Count; nil means 0 and no limit. Ties
	// as in physical.Limit.
	Limit struct {
		Input         Node
		Count, Offset expr.Expr
		Ties          []expr.Expr
		// Barrier is set in a Limit without Count and Offset that stands above hidden rows.
		Barrier *Barrier
	}
	// Lock gives the rows of Input that it could lock, in their order.
	Lock struct {
		Input Node
		Rows  []RowLock
	}
	// Append gives the rows of every input. In[i][k] is the id of the column of
	// input i that becomes Out[k]; it has Out[k]'s type.
	Append struct {
		All []Node
		In  [][]int
		Out []Col
		// OfPartitions says that the inputs read the partitions of a table, under the ids of Out.
		OfPartitions bool
		Pruning      *physical.PartitionTree // see physical.Append
		Order        []physical.SortKey      // over the IDs of Out; see physical.Append
	}
	// DistinctOn keeps the first row of each combination of Keys.
	DistinctOn struct {
		Input Node
		Keys  []expr.Expr
	}
	// SingleRow gives exactly one row; see physical.SingleRow.
	SingleRow struct{ Input Node }
	// Insert stores rows: Row[i] is the id of the input column that holds table
	// column i. Returning speaks of these ids.
	Insert struct {
		Input     Node
		Table     *schema.Table
		Derived   []expr.Expr // what schema.Table.Derived lists, over ordinals
		Row       []int
		Checks    []physical.Check
		Returning []expr.Expr
		Out       []Col
		Triggers  *physical.Triggers
		Routing   *physical.Routing // nil unless Table is partitioned
	}
	// Conflict finds the rows that rows to be inserted collide with; see
	// physical.Conflict. Row as in Insert. Without Update it gives the input's
	// columns, with it those of Row, the locator and Old, table columns by Ordinals.
	Conflict struct {
		Input    Node
		Table    *schema.Table
		Derived  []expr.Expr // what schema.Table.Derived lists, over ordinals
		Checks   []physical.Check
		Row      []int
		Arbiters []schema.TableID
		Update   bool
		Lock     physical.LockStrength // see physical.Conflict
		Locator  Col
		Old      []Col
		Ordinals []int
		Triggers *physical.Triggers
		Routing  *physical.Routing // nil unless Table is partitioned
	}
	// Upsert stores new rows where Locator is NULL and new versions of the rows that
	// it names elsewhere; Row as in Insert. Of MERGE it removes the rows on which Gone,
	// a column too, is TRUE; else Gone is 0.
	Upsert struct {
		Input     Node
		Table     *schema.Table
		Derived   []expr.Expr // what schema.Table.Derived lists, over ordinals
		Locator   int
		Gone      int
		Row       []int
		Checks    []physical.Check
		Returning []expr.Expr
		Out       []Col
		Triggers  *physical.Triggers
		Routing   *physical.Routing // nil unless Table is partitioned
	}
	// Update stores new versions of the rows that Locator names; Row as in
	// Insert. Returning may use other columns of the input too.
	Update struct {
		Input Node
		// Old has, by ordinal, the id of the input column with a column's stored value, or 0.
		Old []int
		// OldTime asks for the time column in Old, so that a continuous aggregate learns which of its
		// buckets the rows have left.
		OldTime   bool
		Table     *schema.Table
		Derived   []expr.Expr // what schema.Table.Derived lists, over ordinals
		Locator   int
		Row       []int
		Checks    []physical.Check
		Returning []expr.Expr
		Out       []Col
		Triggers  *physical.Triggers
		Routing   *physical.Routing // nil unless Table is partitioned
		// KeepsReferences is as in physical.Update.
		KeepsReferences bool
	}
	// Delete removes the rows that Locator names.
	Delete struct {
		Input     Node
		Old       []int // as in Update
		OldTime   bool  // as in Update
		Table     *schema.Table
		Derived   []expr.Expr // what schema.Table.Derived lists, over ordinals
		Locator   int
		Returning []expr.Expr
		Out       []Col
		Triggers  *physical.Triggers
		Routing   *physical.Routing // nil unless Table is partitioned
	}
)

// Probe is a condition that a scan's row must satisfy with some row of a join's other side. The scan may
// use it to read less, and need not test it.
type Probe struct {
	// Conds are conjuncts in which parameters stand for the values of the other side; see physical.Feed.
	// There are Params of them, from the number First on.
	Conds         []expr.Expr
	First, Params int
	// Rows is the estimated number of rows on the other side. IsSingle says that it never has more than one.
	Rows     float64
	IsSingle bool
}

// RowLock says how the rows of a table are locked; Locator is the column that names
// them.
type RowLock struct {
	Table    *schema.Table
	Locator  expr.Expr
	Strength physical.LockStrength
	Wait     physical.LockWait
}

// Bind gives parameter N the value of a left column, whenever the right side of
// a lateral join is evaluated.
type Bind struct {
	Col Col
	N   int
}

// SetCall is one call of a ProjectSet; without Func it is the value Args[0],
// given once.
type SetCall struct {
	Func function.ID
	Args []expr.Expr
	Out  []Col
}

// Agg is one aggregate call; Filter may be nil.
type Agg struct {
	Func     function.ID
	Args     []expr.Expr
	Distinct bool
	Filter   expr.Expr
	T        types.Type
	Order    []physical.SortKey // see physical.Agg
	Direct   []expr.Expr
	Fold     *physical.Fold // of a user-defined aggregate
}

func (n *Scan) Cols() []Col       { return n.Out }
func (n *Input) Cols() []Col      { return n.Out }
func (n *Values) Cols() []Col     { return n.Out }
func (n *Filter) Cols() []Col     { return n.Input.Cols() }
func (n *Project) Cols() []Col    { return n.Out }
func (n *Sort) Cols() []Col       { return n.Input.Cols() }
func (n *Limit) Cols() []Col      { return n.Input.Cols() }
func (n *Lock) Cols() []Col       { return n.Input.Cols() }
func (n *Append) Cols() []Col     { return n.Out }
func (n *DistinctOn) Cols() []Col { return n.Input.Cols() }
func (n *SingleRow) Cols() []Col  { return n.Input.Cols() }
func (n *Insert) Cols() []Col     { return n.Out }
func (n *Upsert) Cols() []Col     { return n.Out }
func (n *Update) Cols() []Col     { return n.Out }
func (n *Delete) Cols() []Col     { return n.Out }

// Cols returns the input's columns and, with Update, the locator and the old ones.
func (n *Conflict) Cols() []Col {
	in := n.Input.Cols()
	if !n.Update {
		return in
	}
	cols := append(make([]Col, 0, len(in)+1+len(n.Old)), in...)
	return append(append(cols, n.Locator), n.Old...)
}

// Cols returns the keys, then the aggregates.
func (n *Aggregate) Cols() []Col {
	return append(append(make([]Col, 0, len(n.KeyCols)+len(n.AggCols)), n.KeyCols...), n.AggCols...)
}

// Cols returns the input's columns, then those of the calls, then the ordinal.
func (n *ProjectSet) Cols() []Col {
	in := n.Input.Cols()
	return append(in[:len(in):len(in)], n.Made()...)
}

// Made returns the columns that the node adds to its input's.
func (n *ProjectSet) Made() []Col {
	var cols []Col
	for _, c := range n.Calls {
		cols = append(cols, c.Out...)
	}
	if n.Ordinality.ID != 0 {
		cols = append(cols, n.Ordinality)
	}
	return cols
}

// Cols returns the left columns and, unless the join only filters, the right
// ones.
func (n *Join) Cols() []Col { return n.appendCols(nil) }

// appendCols appends Cols to dst. It copies each column once, however many joins are below.
func (n *Join) appendCols(dst []Col) []Col {
	for _, in := range [2]Node{n.Left, n.Right} {
		if j, ok := in.(*Join); ok {
			dst = j.appendCols(dst)
		} else {
			dst = append(dst, in.Cols()...)
		}
		if n.Filters() {
			break
		}
	}
	return dst
}

// Filters reports whether the join gives left rows only.
func (n *Join) Filters() bool {
	return n.Kind == physical.Semi || n.Kind == physical.Anti || n.Kind == physical.AntiNull
}

func (n *Scan) Inputs() []Node       { return nil }
func (n *Input) Inputs() []Node      { return nil }
func (n *Values) Inputs() []Node     { return nil }
func (n *Filter) Inputs() []Node     { return []Node{n.Input} }
func (n *Project) Inputs() []Node    { return []Node{n.Input} }
func (n *ProjectSet) Inputs() []Node { return []Node{n.Input} }
func (n *Aggregate) Inputs() []Node  { return []Node{n.Input} }
func (n *Join) Inputs() []Node       { return []Node{n.Left, n.Right} }
func (n *Sort) Inputs() []Node       { return []Node{n.Input} }
func (n *Limit) Inputs() []Node      { return []Node{n.Input} }
func (n *Lock) Inputs() []Node       { return []Node{n.Input} }
func (n *Append) Inputs() []Node     { return n.All }
func (n *DistinctOn) Inputs() []Node { return []Node{n.Input} }
func (n *SingleRow) Inputs() []Node  { return []Node{n.Input} }
func (n *Insert) Inputs() []Node     { return []Node{n.Input} }
func (n *Conflict) Inputs() []Node   { return []Node{n.Input} }
func (n *Upsert) Inputs() []Node     { return []Node{n.Input} }
func (n *Update) Inputs() []Node     { return []Node{n.Input} }
func (n *Delete) Inputs() []Node     { return []Node{n.Input} }

func (n *Scan) With([]Node) Node          { return n }
func (n *Input) With([]Node) Node         { return n }
func (n *Values) With([]Node) Node        { return n }
func (n *Filter) With(in []Node) Node     { c := *n; c.Input = in[0]; return &c }
func (n *Project) With(in []Node) Node    { c := *n; c.Input = in[0]; return &c }
func (n *ProjectSet) With(in []Node) Node { c := *n; c.Input = in[0]; return &c }
func (n *Aggregate) With(in []Node) Node  { c := *n; c.Input = in[0]; return &c }
func (n *Join) With(in []Node) Node       { c := *n; c.Left, c.Right = in[0], in[1]; return &c }
func (n *Sort) With(in []Node) Node       { c := *n; c.Input = in[0]; return &c }
func (n *Limit) With(in []Node) Node      { c := *n; c.Input = in[0]; return &c }
func (n *Lock) With(in []Node) Node       { c := *n; c.Input = in[0]; return &c }
func (n *Append) With(in []Node) Node     { c := *n; c.All = in; return &c }
func (n *DistinctOn) With(in []Node) Node { c := *n; c.Input = in[0]; return &c }
func (n *SingleRow) With(in []Node) Node  { c := *n; c.Input = in[0]; return &c }
func (n *Insert) With(in []Node) Node     { c := *n; c.Input = in[0]; return &c }
func (n *Conflict) With(in []Node) Node   { c := *n; c.Input = in[0]; return &c }
func (n *Upsert) With(in []Node) Node     { c := *n; c.Input = in[0]; return &c }
func (n *Update) With(in []Node) Node     { c := *n; c.Input = in[0]; return &c }
func (n *Delete) With(in []Node) Node     { c := *n; c.Input = in[0]; return &c }

// ColumnID returns the ID of the table's column with an ordinal, or 0 if the scan does not read it.
func (n *Scan) ColumnID(ordinal int) int {
	if i := slices.Index(n.Ordinals, ordinal); i >= 0 {
		return n.Out[i].ID
	}
	return 0
}
