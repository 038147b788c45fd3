package estimate

import (
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// rowCost is the cost of handling one row in one node. It equals PostgreSQL's cpu_tuple_cost, so
// that costs have a familiar magnitude.
const rowCost = 0.01

// Node is what EXPLAIN shows about one node of a plan, for one execution of it.
type Node struct {
	Relation
	// Startup is the cost before the first row, and Total that of all rows. Both include the inputs.
	Startup, Total float64
	// Width is the size of a row in bytes.
	Width int
}

// Plan estimates every node of a physical plan.
func Plan(root physical.Node, tables Source) map[physical.Node]Node {
	p := planEstimator{tables: tables, nodes: map[physical.Node]Node{}, ctes: map[int]Relation{}}
	p.visit(root)
	return p.nodes
}

type planEstimator struct {
	tables Source
	nodes  map[physical.Node]Node
	ctes   map[int]Relation // by the ID of their With
	chunks []Relation       // the inputs of the Chunked nodes whose Chunk is still to come
	// pieceResults is what the steps of the last Pieces would make of all rows.
	pieceResults Relation
}

func (p *planEstimator) visit(n physical.Node) Node {
	var in []Node
	for i, child := range n.Inputs() {
		in = append(in, p.visit(child))
		if i == 0 {
			p.noteFirstInput(n, in[0].Relation)
		}
	}
	out := Node{Relation: p.output(n, in)}
	out.Startup, out.Total = p.cost(n, in, out.Rows)
	for _, f := range n.Fields() {
		out.Width += width(vector.KindOf(f.Type))
	}
	p.nodes[n] = out
	return out
}

// noteFirstInput remembers the first input of n if its second input reads those rows.
func (p *planEstimator) noteFirstInput(n physical.Node, r Relation) {
	switch n := n.(type) {
	case *physical.With:
		p.ctes[n.ID] = r
	case *physical.Chunked:
		p.chunks = append(p.chunks, r)
	}
}

func (p *planEstimator) output(n physical.Node, in []Node) Relation {
	switch n := n.(type) {
	case *physical.Scan:
		return p.tables.table(n.Table, func(i int) int { return n.Columns[i] }).filter(n.Filter)
	case *physical.VirtualScan, *physical.ArchiveScan, *physical.Input:
		return Relation{Rows: UnknownRows}
	case *physical.Values:
		return Relation{}.withRows(float64(len(n.Rows)))
	case *physical.Recursive:
		return Relation{}.withRows(recursions * in[0].Rows)
	case *physical.WorkTable:
		return Relation{Rows: recursions}
	case *physical.AsofSearch:
		return beside(n.Left, in[0].Relation, in[1].Relation).withRows(in[0].Rows)
	case *physical.With, *physical.Chunked, *physical.Attempt:
		return in[1].Relation
	case *physical.Choose:
		return in[n.Otherwise].Relation
	case *physical.Chunk:
		last := len(p.chunks) - 1
		r := p.chunks[last]
		p.chunks = p.chunks[:last]
		return r.project(func(i int) expr.Expr {
			if i == len(n.Out)-1 { // the number of the row
				return nil
			}
			return expr.Column{Index: i}
		})
	case *physical.CTEScan:
		return p.ctes[n.ID]
	case *physical.Filter:
		return in[0].filter(n.Conds)
	case *physical.Project:
		return in[0].project(elementOf(n.Exprs))
	case *physical.Aggregate:
		if n.Mode == physical.Final {
			return in[0].project(elementOf(n.Keys))
		}
		return in[0].aggregate(n.Keys, elementOf(n.Keys))
	case *physical.DistinctOn:
		return in[0].withRows(in[0].Groups(n.Keys))
	case *physical.SingleRow:
		return in[0].withRows(1)
	case *physical.Limit:
		return in[0].limit(n.Count)
	case *physical.ProjectSet:
		rows := 1.0
		for _, c := range n.Calls {
			rows = max(rows, callRows(c.Func, c.Args))
		}
		return beside(n.Input, in[0].Relation, Relation{}).withRows(in[0].Rows * rows)
	case *physical.Append:
		rows := 0.0
		for _, input := range in {
			rows += input.Rows
		}
		return Relation{}.withRows(rows)
	case *physical.Join:
		both := beside(n.Left, in[0].Relation, in[1].Relation)
		if n.Asof != physical.NotAsof {
			return both.withRows(in[0].Rows)
		}
		if n.Only != physical.AllRows {
			kind := [...]physical.JoinKind{physical.Matched: physical.Semi, physical.Unmatched: physical.Anti}[n.Only]
			return both.withRows(joinRows(kind, in[1].Relation, in[0].Relation, Condition{LeftKeys: n.RightKeys, RightKeys: n.LeftKeys, Others: len(n.Residual)}))
		}
		return both.withRows(joinRows(n.Kind, in[0].Relation, in[1].Relation, Condition{LeftKeys: n.LeftKeys, RightKeys: n.RightKeys, Others: len(n.Residual)}))
	case *physical.Apply:
		rows := joinRows(n.Kind, in[0].Relation, in[1].Relation, Condition{Others: len(n.Residual)})
		if n.RightOnly {
			return in[1].Relation
		}
		if n.PerRange {
			rows = in[1].Rows
		}
		return beside(n.Left, in[0].Relation, in[1].Relation).withRows(rows)
	case *physical.Sort:
		if n.Limit >= 0 {
			return in[0].withRows(min(in[0].Rows, float64(n.Limit)))
		}
		return in[0].Relation
	case *physical.Gather, *physical.Lock, *physical.Precompute, *physical.Repartition, *physical.PartitionTop:
		return in[0].Relation
	case *physical.Pieces:
		_, sort, _ := n.Parts()
		rows := p.nodes[sort].Relation
		p.pieceResults = in[0].Relation
		return beside(sort, rows, Relation{}).withRows(rows.Rows * min(1, float64(n.Edges)/float64(n.Rows())))
	case *physical.PieceResults:
		return p.pieceResults
	case *physical.Window:
		return beside(n.Input, in[0].Relation, Relation{}).withRows(in[0].Rows)
	}
	// A statement that changes rows returns none without RETURNING.
	if len(in) == 0 || len(n.Fields()) == 0 {
		return Relation{}
	}
	return Relation{Rows: in[0].Rows}
}

// cost returns the startup and total costs of n, which returns rows.
func (p *planEstimator) cost(n physical.Node, in []Node, rows float64) (startup, total float64) {
	total = rows * rowCost
	for _, input := range in {
		total += input.Total
	}
	if len(in) > 0 {
		startup = in[0].Startup
	}
	switch n := n.(type) {
	case *physical.Scan:
		if n.Index == 0 && n.KeySpans == nil && n.Locators == nil && n.Lead == nil && len(n.Bounds)+len(n.Times) == 0 {
			total = max(total, p.tables.TableRows(n.Table)*rowCost)
		}
	case *physical.Aggregate:
		startup = in[0].Total + in[0].Rows*rowCost
		total = startup + rows*rowCost
	case *physical.Sort:
		total += in[0].Rows * math.Log2(max(1, rows)) * rowCost / 2
		if n.Presorted == 0 && !n.Slices {
			startup = total - rows*rowCost
		}
	case *physical.Choose:
		return in[n.Otherwise].Startup, in[n.Otherwise].Total
	case *physical.Limit:
		total = startup + (in[0].Total-startup)*rows/max(1, in[0].Rows)
	case *physical.Join:
		total += (in[0].Rows + in[1].Rows) * rowCost
		if len(n.LeftKeys) == 0 && len(n.Inequalities) == 0 && n.Asof == physical.NotAsof {
			total += in[0].Rows * in[1].Rows * rowCost
		}
		if n.Merge == physical.NotMerged {
			startup += in[1].Total + in[1].Rows*rowCost
		}
	case *physical.Apply:
		total += (in[0].Rows - 1) * in[1].Total
	}
	return min(startup, maxRows), min(total, maxRows)
}

// beside returns the columns of left, which estimates the node leftNode, followed by those of right.
func beside(leftNode physical.Node, left, right Relation) Relation {
	width := len(leftNode.Fields())
	return Relation{column: func(i int) column {
		if i < width {
			return left.describe(expr.Column{Index: i})
		}
		return right.describe(expr.Column{Index: i - width})
	}}
}

// elementOf returns a function that indexes exprs, and returns nil beyond their end.
func elementOf(exprs []expr.Expr) func(int) expr.Expr {
	return func(i int) expr.Expr {
		if i < len(exprs) {
			return exprs[i]
		}
		return nil
	}
}

// width returns the size of a value in bytes. That of a string is PostgreSQL's guess.
func width(k vector.Kind) int {
	switch k {
	case vector.Bool:
		return 1
	case vector.Int32:
		return 4
	case vector.Int64, vector.Float64:
		return 8
	case vector.Word128:
		return 16
	default:
		return 32
	}
}
