package routine

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// Binding connects one plan of a statement with the variables that it reads. The binder turns each
// variable, and each field of a row variable, into a parameter. So an index can serve a condition
// such as id = NEW.id.
type Binding struct {
	// scope, vars, relations and names are set until Done. From then on the Binding is immutable.
	scope     Scope
	vars      []Value
	relations []Relation
	names     map[any]struct{}

	params []Ref
	// assumed has the types of the variables on which the plan depends.
	assumed []Ref
	// traits and answers are all that the scope has told the planner.
	traits  scopeTraits
	answers []answer
}

// scopeTraits is what a scope says about a statement as a whole.
type scopeTraits struct {
	conflict         Conflict
	allowsAssignment bool
	// function is the result of SQLFunction, and result and hasResult are those of SQLResult.
	function  uint32
	result    types.Type
	hasResult bool
}

func traitsOf(stmt ast.Stmt, scope Scope) scopeTraits {
	b := &Binding{scope: scope}
	t := scopeTraits{conflict: b.Conflict(), allowsAssignment: b.AllowsAssignSubscript(), function: b.SQLFunction()}
	t.result, t.hasResult = b.SQLResult(stmt)
	return t
}

// answer is the slot of a name in a scope, or that of $position if the name is empty. It is -1 for none.
type answer struct {
	qualifier, name string
	position, slot  int
}

// in returns the answer of a scope to the same question.
func (a answer) in(scope Scope) answer {
	var ok bool
	if a.name == "" {
		a.slot, ok = scope.Positional(a.position)
	} else {
		a.slot, ok = scope.Variable(a.qualifier, a.name)
	}
	if !ok {
		a.slot = -1
	}
	return a
}

// ask returns the scope's answer to a question, and remembers it.
func (b *Binding) ask(question answer) (slot int, ok bool) {
	a := question.in(b.scope)
	if !slices.Contains(b.answers, a) {
		b.answers = append(b.answers, a)
	}
	return a.slot, a.slot >= 0
}

func (b *Binding) variable(qualifier, name string) (slot int, ok bool) {
	return b.ask(answer{qualifier: qualifier, name: name})
}

// FitsScope reports whether a statement with the same source means the same in another scope, which may be nil.
func (b *Binding) FitsScope(stmt ast.Stmt, scope Scope) bool {
	if scope == nil {
		scope = Positional(0)
	}
	traits := traitsOf(stmt, scope)
	if SameType(traits.result, b.traits.result) {
		traits.result = b.traits.result
	}
	return traits == b.traits && !slices.ContainsFunc(b.answers, func(a answer) bool { return a.in(scope) != a })
}

// Ref names a variable or, if Field is not negative, one of its fields.
type Ref struct {
	Slot, Field int
	Type        types.Type
}

// NewBinding prepares for planning stmt with the given variables. scope may be nil.
func NewBinding(stmt ast.Stmt, scope Scope, vars []Value, relations []Relation) *Binding {
	if scope == nil {
		scope = Positional(0)
	}
	b := &Binding{scope: scope, vars: vars, relations: relations, names: map[any]struct{}{}, traits: traitsOf(stmt, scope)}
	ast.Walk(stmt, func(n any) bool {
		switch n.(type) {
		case *ast.ColumnRef, *ast.Param, *ast.Star, *ast.TableRef:
			b.names[n] = struct{}{}
		}
		return true
	})
	return b
}

// Owns reports whether a node was written in the statement itself. The binder also binds the texts
// of views, defaults and constraints, whose names never mean variables. b may be nil.
func (b *Binding) Owns(node any) bool {
	if b == nil {
		return false
	}
	_, ok := b.names[node]
	return ok
}

// Done ends the planning.
func (b *Binding) Done() { b.scope, b.vars, b.relations, b.names = nil, nil, nil, nil }

// Conflict returns the scope's rule for names that are also columns.
func (b *Binding) Conflict() Conflict { return b.scope.Conflict() }

// Relation returns the transition table of that name, or nil.
func (b *Binding) Relation(name string) *Relation {
	if i := slices.IndexFunc(b.relations, func(r Relation) bool { return r.Name == name }); i >= 0 {
		return &b.relations[i]
	}
	return nil
}

// Positional resolves $n.
func (b *Binding) Positional(n int) (Ref, bool) {
	slot, ok := b.ask(answer{position: n})
	if !ok {
		return Ref{}, false
	}
	return b.whole(slot), true
}

// Lookup resolves x, label.x, row.field or label.row.field. If the name begins with a row variable
// that lacks the field, ok is false and missing is the error to report unless a column has the name.
func (b *Binding) Lookup(parts []string) (ref Ref, ok bool, missing *sqlerr.Error) {
	switch len(parts) {
	case 1:
		if slot, ok := b.variable("", parts[0]); ok {
			return b.whole(slot), true, nil
		}
	case 2:
		if slot, ok := b.variable("", parts[0]); ok && b.whole(slot).Type.ID == types.Record {
			if ref, ok, missing = b.field(slot, parts[0], parts[1]); ok {
				return ref, true, nil
			}
		}
		if slot, ok := b.variable(parts[0], parts[1]); ok {
			return b.whole(slot), true, nil
		}
	case 3:
		if slot, ok := b.variable(parts[0], parts[1]); ok && b.whole(slot).Type.ID == types.Record {
			return b.field(slot, parts[1], parts[2])
		}
	}
	return Ref{}, false, missing
}

// whole returns the reference to a variable, and notes that the plan depends on its type.
func (b *Binding) whole(slot int) Ref {
	ref := Ref{Slot: slot, Field: -1, Type: b.vars[slot].Type}
	if !slices.Contains(b.assumed, ref) {
		b.assumed = append(b.assumed, ref)
	}
	return ref
}

func (b *Binding) field(slot int, row, name string) (Ref, bool, *sqlerr.Error) {
	def := b.vars[slot].Type.Def
	if def == nil && b.vars[slot].Datum.Null {
		return Ref{}, false, ErrUnassigned(row)
	}
	if def != nil {
		if i := slices.IndexFunc(def.Fields, func(f types.Field) bool { return f.Name == name }); i >= 0 {
			return Ref{Slot: slot, Field: i, Type: def.Fields[i].Type}, true, nil
		}
	}
	return Ref{}, false, sqlerr.New(sqlerr.UndefinedColumn, "record \"%s\" has no field \"%s\"", row, name)
}

// ErrUnassigned is the error for reading a field of a record variable that has no row yet.
func ErrUnassigned(name string) *sqlerr.Error {
	return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "record \"%s\" is not assigned yet", name).
		WithDetail("The tuple structure of a not-yet-assigned record is indeterminate.")
}

// Param returns the number of the parameter that carries ref, counted from 1.
func (b *Binding) Param(ref Ref) int {
	i := slices.Index(b.params, ref)
	if i < 0 {
		i, b.params = len(b.params), append(b.params, ref)
	}
	return i + 1
}

// IsVariable reports whether parameter n carries the whole variable in a slot.
func (b *Binding) IsVariable(n, slot int) bool {
	return b.params[n-1].Slot == slot && b.params[n-1].Field < 0
}

// Fits reports whether the variables still have the types for which the statement was planned.
func (b *Binding) Fits(vars []Value) bool {
	for _, ref := range b.assumed {
		if ref.Slot >= len(vars) || !SameType(ref.Type, vars[ref.Slot].Type) {
			return false
		}
	}
	return true
}

// AppendArgs appends the values of the plan's parameters to dst.
func (b *Binding) AppendArgs(dst []vector.Datum, vars []Value) ([]vector.Datum, error) {
	return b.LendArgs(dst, vars, nil, nil)
}

// LendArgs is like AppendArgs, but it adds long arrays to loans instead of passing their values. It does
// not lend the parameters whose numbers are in whole, and lends nothing if loans is nil.
func (b *Binding) LendArgs(dst []vector.Datum, vars []Value, loans *nested.Loans, whole []int) ([]vector.Datum, error) {
	dst = slices.Grow(dst, len(b.params))
	var fields fieldReader
	for i, ref := range b.params {
		if ref.Field < 0 {
			if v := &vars[ref.Slot]; loans != nil && v.IsLongArray() && !slices.Contains(whole, i+1) {
				dst = append(dst, v.lend(loans))
			} else {
				dst = append(dst, v.Encoded().Datum)
			}
			continue
		}
		d, err := fields.read(&vars[ref.Slot], ref.Field)
		if err != nil {
			return nil, err
		}
		dst = append(dst, d)
	}
	return dst, nil
}

// SQLFunction returns the OID of the function in the language SQL that the statement belongs to, or
// 0 for any other statement. b may be nil.
func (b *Binding) SQLFunction() uint32 {
	if b != nil {
		if body, ok := b.scope.(interface{ FunctionOID() uint32 }); ok {
			return body.FunctionOID()
		}
	}
	return 0
}

// SQLResult returns the result type of a function in the language SQL if stmt is its last statement.
// b may be nil.
func (b *Binding) SQLResult(stmt ast.Stmt) (t types.Type, ok bool) {
	if b != nil {
		if body, ok := b.scope.(interface {
			ResultOf(ast.Stmt) (types.Type, bool)
		}); ok {
			return body.ResultOf(stmt)
		}
	}
	return t, false
}
