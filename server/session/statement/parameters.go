package statement

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// Subject returns the statement that st explains, with the same parameters and variables. For any
// statement other than EXPLAIN, it returns st itself.
func (st *Statement) Subject() *Statement {
	explain, ok := st.AST.(*ast.Explain)
	if !ok {
		return st
	}
	subject := &Statement{Text: st.Text, AST: explain.Stmt, ParamTypes: st.ParamTypes}
	switch v := st.Variables; {
	case explain.GenericPlan && len(v.Values)+len(v.Relations) == 0: // such as a function's EXECUTE without USING
		subject.ParamTypes = withUnusedParameters(st.ParamTypes, explain.Stmt)
	case st.HasVariables:
		subject.Use(v)
	}
	return subject
}

// withUnusedParameters extends the declared types to the last parameter of stmt. A parameter that stmt skips
// becomes a text, because nothing else could determine its type.
func withUnusedParameters(declared []types.Type, stmt ast.Stmt) []types.Type {
	all := slices.Clone(declared)
	ast.Walk(stmt, func(node any) bool {
		if p, ok := node.(*ast.Param); ok && p.N > len(declared) && p.N <= math.MaxUint16 {
			for len(all) < p.N {
				all = append(all, types.Of(types.Text))
			}
			all[p.N-1] = types.Of(types.Invalid)
		}
		return true
	})
	return all
}

// ResolveParameters completes st.ParamTypes by planning the subject of st. A statement that is not
// planned has exactly the parameters that the client has declared, as in PostgreSQL.
func (ps *Plans) ResolveParameters(st *Statement) error {
	subject := st.Subject()
	if _, err := ps.Plan(subject); err != nil {
		return err
	}
	st.ParamTypes = subject.ParamTypes
	isOpen := func(t types.Type) bool { return t.ID == types.Invalid }
	if i := slices.IndexFunc(st.ParamTypes, isOpen); i >= 0 && !IsPlanned(subject.AST) {
		return sqlerr.New(sqlerr.IndeterminateDatatype, "could not determine data type of parameter $%d", i+1)
	}
	return nil
}
