package physical

import (
	"reflect"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
)

// Fields and Inputs of every node.

func (n *Scan) Fields() []Field          { return n.Out }
func (n *VirtualScan) Fields() []Field   { return n.Out }
func (n *Input) Fields() []Field         { return n.Out }
func (n *Values) Fields() []Field        { return n.Out }
func (n *Filter) Fields() []Field        { return n.Input.Fields() }
func (n *Project) Fields() []Field       { return n.Out }
func (n *Aggregate) Fields() []Field     { return n.Out }
func (n *Join) Fields() []Field          { return n.Out }
func (n *Apply) Fields() []Field         { return n.Out }
func (n *Recursive) Fields() []Field     { return n.Out }
func (n *WorkTable) Fields() []Field     { return n.Out }
func (n *With) Fields() []Field          { return n.Input.Fields() }
func (n *CTEScan) Fields() []Field       { return n.Out }
func (n *Sort) Fields() []Field          { return n.Input.Fields() }
func (n *Limit) Fields() []Field         { return n.Input.Fields() }
func (n *Append) Fields() []Field        { return n.Out }
func (n *Lock) Fields() []Field          { return n.Input.Fields() }
func (n *DistinctOn) Fields() []Field    { return n.Input.Fields() }
func (n *SingleRow) Fields() []Field     { return n.Input.Fields() }
func (n *ProjectSet) Fields() []Field    { return n.Out }
func (n *Gather) Fields() []Field        { return n.Input.Fields() }
func (n *Insert) Fields() []Field        { return n.Out }
func (n *Conflict) Fields() []Field      { return n.Out }
func (n *Upsert) Fields() []Field        { return n.Out }
func (n *Update) Fields() []Field        { return n.Out }
func (n *Delete) Fields() []Field        { return n.Out }
func (n *CreateTable) Fields() []Field   { return nil }
func (n *CreateTableAs) Fields() []Field { return nil }
func (n *Truncate) Fields() []Field      { return nil }
func (n *Change) Fields() []Field        { return n.Out }
func (n *CreateIndex) Fields() []Field   { return nil }

func (n *Scan) Inputs() []Node          { return nil }
func (n *VirtualScan) Inputs() []Node   { return nil }
func (n *Input) Inputs() []Node         { return nil }
func (n *Values) Inputs() []Node        { return nil }
func (n *Filter) Inputs() []Node        { return []Node{n.Input} }
func (n *Project) Inputs() []Node       { return []Node{n.Input} }
func (n *Aggregate) Inputs() []Node     { return []Node{n.Input} }
func (n *Join) Inputs() []Node          { return []Node{n.Left, n.Right} }
func (n *Apply) Inputs() []Node         { return []Node{n.Left, n.Right} }
func (n *Recursive) Inputs() []Node     { return []Node{n.Seed, n.Step} }
func (n *WorkTable) Inputs() []Node     { return nil }
func (n *With) Inputs() []Node          { return []Node{n.Query, n.Input} }
func (n *CTEScan) Inputs() []Node       { return nil }
func (n *Sort) Inputs() []Node          { return []Node{n.Input} }
func (n *Limit) Inputs() []Node         { return []Node{n.Input} }
func (n *Append) Inputs() []Node        { return n.All }
func (n *Lock) Inputs() []Node          { return []Node{n.Input} }
func (n *DistinctOn) Inputs() []Node    { return []Node{n.Input} }
func (n *SingleRow) Inputs() []Node     { return []Node{n.Input} }
func (n *ProjectSet) Inputs() []Node    { return []Node{n.Input} }
func (n *Gather) Inputs() []Node        { return []Node{n.Input} }
func (n *Insert) Inputs() []Node        { return []Node{n.Input} }
func (n *Conflict) Inputs() []Node      { return []Node{n.Input} }
func (n *Upsert) Inputs() []Node        { return []Node{n.Input} }
func (n *Update) Inputs() []Node        { return []Node{n.Input} }
func (n *Delete) Inputs() []Node        { return []Node{n.Input} }
func (n *CreateTable) Inputs() []Node   { return nil }
func (n *CreateTableAs) Inputs() []Node { return []Node{n.Input} }
func (n *Truncate) Inputs() []Node      { return nil }
func (n *Change) Inputs() []Node        { return nil }
func (n *CreateIndex) Inputs() []Node   { return nil }

// Index returns the index that n makes.
func (n *CreateIndex) Index() *schema.Index { return &n.Table.Indexes[len(n.Table.Indexes)-1] }

// Fields implements Node.
func (n *Fetch) Fields() []Field { return n.Out }

// Inputs implements Node.
func (n *Fetch) Inputs() []Node { return []Node{n.Input} }

// InputOf returns the leftmost leaf of n if that is an Input, and otherwise nil.
func InputOf(n Node) *Input {
	if in, ok := n.(*Input); ok {
		return in
	}
	if below := n.Inputs(); len(below) > 0 {
		return InputOf(below[0])
	}
	return nil
}

// Fields implements Node.
func (n *Chunked) Fields() []Field { return n.Body.Fields() }

// Inputs implements Node.
func (n *Chunked) Inputs() []Node { return []Node{n.Input, n.Body} }

// Fields implements Node.
func (n *Chunk) Fields() []Field { return n.Out }

// Inputs implements Node.
func (n *Chunk) Inputs() []Node { return nil }

// Fields implements Node.
func (n *Precompute) Fields() []Field { return n.Input.Fields() }

// Inputs implements Node.
func (n *Precompute) Inputs() []Node { return []Node{n.Input} }

// EachExpr calls f with every expression of a plan, and with each of their parts.
func EachExpr(n Node, f func(expr.Expr)) {
	eachExpr(reflect.ValueOf(n), func(e expr.Expr) bool { f(e); return true })
}

func eachExpr(v reflect.Value, visit func(expr.Expr) bool) {
	switch v.Type() {
	case reflect.TypeFor[*schema.Table](), reflect.TypeFor[*schema.Change](), reflect.TypeFor[types.Type](), reflect.TypeFor[[]Field]():
		return // they have no expressions, and may be large
	case reflect.TypeFor[expr.Expr]():
		if e, ok := reflect.TypeAssert[expr.Expr](v); ok {
			expr.Walk(e, visit)
		}
		return
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			eachExpr(v.Elem(), visit)
		}
	case reflect.Slice:
		for i := range v.Len() {
			eachExpr(v.Index(i), visit)
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			eachExpr(field, visit)
		}
	default:
	}
}
