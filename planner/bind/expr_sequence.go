package bind

import (
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// sequenceArgs returns how many arguments a function over sequences takes; ok is
// false for any other function.
func sequenceArgs(name string) (least, most int, ok bool) {
	switch name {
	case "nextval", "currval":
		return 1, 1, true
	case "setval":
		return 2, 3, true
	case "lastval":
		return 0, 0, true
	}
	return 0, 0, false
}

// sequenceValue binds a sequence that only a row tells: fasti_sequence checks what
// sequenceOf and calls check of others.
func (b *Binder) sequenceValue(name string, call *ast.FuncCall, sc *scope) (expr.Expr, error) {
	e := call.Args[0].Expr
	x, err := b.bind(e, sc)
	if err != nil {
		return nil, err
	}
	t := x.Type()
	x, ok, err := b.Coerce(x, types.Of(types.Regclass), function.Implicit, loc(e))
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, function.NotFound(name, []types.Type{t}).At(call.Pos)
	}
	return expr.Call{
		Func: function.MakeID("fasti_sequence", []types.ID{types.Regclass, types.Text}, false), T: types.Of(types.OID),
		Args: []expr.Expr{x, expr.Const{Value: vector.StringDatum(name), T: types.Of(types.Text)}},
	}, nil
}

// sequenceCall binds nextval and its relatives: the sequence is a literal, which is
// resolved here.
func (b *Binder) sequenceCall(name string, e *ast.FuncCall, sc *scope) (expr.Expr, error) {
	if least, most, _ := sequenceArgs(name); len(e.Args) < least || len(e.Args) > most {
		return nil, sqlerr.New(sqlerr.UndefinedFunction, "function %s with %d arguments does not exist", name, len(e.Args)).At(e.Pos)
	}
	if name == "lastval" {
		return expr.Call{Func: function.MakeID("fasti_lastval", nil, false), T: types.Of(types.Int8)}, nil
	}
	o, found, err := b.sequenceOf(e.Args[0].Expr)
	if err != nil {
		return nil, err
	}
	var first expr.Expr
	switch {
	case !found:
		if first, err = b.sequenceValue(name, e, sc); err != nil {
			return nil, err
		}
	case o == nil:
		return expr.Const{Value: vector.NullDatum, T: types.Of(types.Int8)}, nil
	default:
		b.RequireSequence(name, o)
		if b.naming != nil {
			b.naming.Sequences[&e.Args[0]] = namedObject(o)
		}
		first = objectID(o.ID)
	}
	args := []expr.Expr{first}
	ids := []types.ID{types.OID}
	for i, a := range e.Args[1:] {
		x, err := b.bind(a.Expr, sc)
		if err != nil {
			return nil, err
		}
		want := []types.ID{types.Int8, types.Bool}[i]
		x, ok, err := b.Coerce(x, types.Of(want), function.Implicit, loc(a.Expr))
		if err != nil {
			return nil, err
		}
		if !ok {
			return nil, sqlerr.New(sqlerr.UndefinedFunction, "function %s with these arguments does not exist", name).At(e.Pos)
		}
		args, ids = append(args, x), append(ids, want)
	}
	return expr.Call{Func: function.MakeID("fasti_"+name, ids, false), Args: args, T: types.Of(types.Int8)}, nil
}

// serialSequence finds the sequence of a column by pg_get_serial_sequence of literals;
// ok is false for any other expression, the sequence nil when the column has none.
func (b *Binder) serialSequence(e ast.Expr) (o *schema.Object, ok bool, err error) {
	f, ok := e.(*ast.FuncCall)
	if !ok || len(f.Args) != 2 || f.Name.Parts[len(f.Name.Parts)-1] != "pg_get_serial_sequence" {
		return nil, false, nil
	}
	var texts [2]string
	for i, a := range f.Args {
		k, ok := a.Expr.(*ast.Const)
		if !ok || k.Kind != ast.String {
			return nil, false, nil
		}
		texts[i] = k.Raw
	}
	r, err := b.LookupStoredRelation(ast.Name{Pos: e.Offset(), Parts: resolve.SplitName(texts[0])})
	if err != nil {
		return nil, true, resolve.WithoutPosition(err)
	}
	if r.Table == nil || r.Table.Column(texts[1]) < 0 {
		return nil, true, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", texts[1], r.Name())
	}
	id := r.Table.Columns[r.Table.Column(texts[1])].ID
	for _, o := range b.View().OwnedSequences(schema.ObjectID(r.Table.ID)) {
		if o.Sequence.OwnerColumn == id {
			return o, true, nil
		}
	}
	return nil, true, nil
}

// sequenceOf finds the sequence that a literal names, or pg_get_serial_sequence of
// literals, which may find none; ok is false for any other expression.
func (b *Binder) sequenceOf(e ast.Expr) (o *schema.Object, ok bool, err error) {
	if c, ok := e.(*ast.Cast); ok {
		e = c.X
	}
	if o, ok, err := b.serialSequence(e); ok {
		return o, true, err
	}
	k, ok := e.(*ast.Const)
	if !ok || k.Kind != ast.String {
		return nil, false, nil
	}
	if ref := b.viewing.find(k.Pos); ref != nil {
		if o := b.View().ObjectByID(ref.ID); o != nil && o.Kind == schema.SequenceObject {
			return o, true, nil
		}
	}
	if id, err := strconv.ParseUint(k.Raw, 10, 32); err == nil {
		if o := b.View().ObjectByID(schema.ObjectID(id)); o != nil && o.Kind == schema.SequenceObject {
			return o, true, nil
		}
		return nil, false, sqlerr.New(sqlerr.UndefinedTable, "could not open relation with OID %d", id)
	}
	n := ast.Name{Pos: k.Pos, Parts: resolve.SplitName(k.Raw)}
	if len(n.Parts) > 1 && !b.NamespaceExists(n.Parts[len(n.Parts)-2]) {
		return nil, false, sqlerr.New(sqlerr.InvalidSchemaName, "schema \"%s\" does not exist", n.Parts[len(n.Parts)-2])
	}
	r, err := b.LookupStoredRelation(n)
	if err != nil {
		return nil, false, resolve.WithoutPosition(err)
	}
	if r.Object == nil || r.Object.Kind != schema.SequenceObject {
		return nil, false, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a sequence", r.Name())
	}
	b.viewing.note(k.Pos, r.Object.ID, r.Object.Namespace, nil)
	return r.Object, true, nil
}

// SequenceDefault is the default of a serial or identity column.
func SequenceDefault(c schema.Column) expr.Expr {
	return expr.Call{
		Func: function.MakeID("fasti_nextval", []types.ID{types.OID}, false), T: types.Of(types.Int8),
		Args: []expr.Expr{objectID(c.Sequence)},
	}
}
