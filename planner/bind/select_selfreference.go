package bind

import (
	"slices"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// references lists the tables that a statement names without a schema, in their order and as
// often as it does. What a WITH clause in it defines is none where that is seen.
func references(s ast.Stmt) []string {
	r := referenceWalk{hidden: map[string]int{}}
	ast.Walk(s, r.visit)
	return r.names
}

type referenceWalk struct {
	names   []string
	hidden  map[string]int // by how many of defined
	defined []string       // by the WITH clauses around, innermost last
}

func (r *referenceWalk) visit(node any) bool {
	switch x := node.(type) {
	case *ast.TableRef:
		r.found(x.Name)
	case *ast.With:
		for _, c := range x.CTEs {
			if x.Recursive {
				r.define(c.Name)
			}
		}
		for _, c := range x.CTEs {
			ast.Walk(c.Stmt, r.visit)
			if !x.Recursive {
				r.define(c.Name)
			}
		}
		return false
	case *ast.Select:
		return r.within(*x)
	case *ast.SetOp:
		return r.within(*x)
	case *ast.Values:
		return r.within(*x)
	case *ast.Insert:
		r.found(x.Table)
		return r.within(*x)
	case *ast.Update:
		return r.within(*x)
	case *ast.Merge:
		return r.within(*x)
	case *ast.Delete:
		return r.within(*x)
	}
	return true
}

func (r *referenceWalk) found(n ast.Name) {
	if len(n.Parts) == 1 && r.hidden[n.Parts[0]] == 0 {
		r.names = append(r.names, n.Parts[0])
	}
}

func (r *referenceWalk) define(name string) {
	r.hidden[name]++
	r.defined = append(r.defined, name)
}

// within visits the fields of a statement, of which WITH is the first that holds tables,
// and forgets what that defined. It returns false, for visit.
func (r *referenceWalk) within(statement any) bool {
	around := len(r.defined)
	ast.Walk(statement, r.visit)
	for _, name := range r.defined[around:] {
		r.hidden[name]--
	}
	r.defined = r.defined[:around]
	return false
}

// selfReferences looks for the references that a recursive query makes to itself
// (checkWellFormedRecursion of parse_cte.c).
type selfReferences struct {
	name  string
	n     int
	where string // the part around in which there may be none, "" where there may
	err   error  // of the first that may not be there
}

// look visits a part of the query, in which there may be none if where is set.
func (r *selfReferences) look(part any, where string) {
	around := r.where
	if around == "" {
		r.where = where
	}
	ast.Walk(part, r.visit)
	r.where = around
}

const inSubquery = "a subquery"

func (r *selfReferences) visit(node any) bool {
	switch x := node.(type) {
	case *ast.TableRef:
		if len(x.Name.Parts) == 1 && x.Name.Parts[0] == r.name {
			r.found(x.Pos)
		}
	case *ast.Subquery:
		r.look(x.Query, inSubquery)
		return false
	case *ast.Exists:
		r.look(x.Query, inSubquery)
		return false
	case *ast.ArrayQuery:
		r.look(x.Query, inSubquery)
		return false
	case *ast.In:
		r.look(x.X, "")
		r.look(x.List, "")
		r.look(x.Query, inSubquery)
		return false
	case *ast.Quantified:
		r.look(x.X, "")
		r.look(x.Array, "")
		r.look(x.Query, inSubquery)
		return false
	case *ast.JoinExpr:
		left, right := "", ""
		if x.Kind == "LEFT" || x.Kind == "FULL" {
			right = "an outer join"
		}
		if x.Kind == "RIGHT" || x.Kind == "FULL" {
			left = "an outer join"
		}
		r.look(x.Left, left)
		r.look(x.Right, right)
		r.look(x.On, "")
		return false
	case *ast.SetOp:
		left, right := "", ""
		if x.Op != "UNION" && x.All {
			left, right = x.Op, x.Op
		} else if x.Op == "EXCEPT" {
			right = x.Op
		}
		if !r.shadowed(x.With) {
			r.look(x.Left, left)
			r.look(x.Right, right)
		}
		return false
	case *ast.Select:
		return !r.shadowed(x.With)
	case *ast.Values:
		return !r.shadowed(x.With)
	case *ast.With:
		return false // shadowed has been there
	}
	return true
}

func (r *selfReferences) found(pos int) {
	r.n++
	switch {
	case r.err != nil:
	case r.where != "":
		r.err = sqlerr.New(sqlerr.InvalidRecursion, "recursive reference to query \"%s\" must not appear within %s", r.name, r.where).At(pos)
	case r.n > 1:
		r.err = sqlerr.New(sqlerr.InvalidRecursion, "recursive reference to query \"%s\" must not appear more than once", r.name).At(pos)
	}
}

// shadowed looks through a WITH clause and reports whether it gives the name to another
// query.
func (r *selfReferences) shadowed(w *ast.With) bool {
	if w == nil {
		return false
	}
	r.look(w.CTEs, "")
	return slices.ContainsFunc(w.CTEs, func(c ast.CTE) bool { return c.Name == r.name })
}

// byDependence orders the queries of WITH RECURSIVE so that each refers only to itself and
// those before it. recursive names those that refer to themselves.
func byDependence(list []ast.CTE) (ordered []ast.CTE, recursive map[string]bool, err error) {
	index := make(map[string]int, len(list))
	for i, c := range list {
		index[c.Name] = i
	}
	recursive = map[string]bool{}
	begun, done := make([]bool, len(list)), make([]bool, len(list))
	var place func(i int) bool // false when the query waits for itself
	place = func(i int) bool {
		begun[i] = true
		for _, name := range references(list[i].Stmt) {
			k, ok := index[name]
			switch {
			case !ok || done[k]:
			case k == i:
				recursive[name] = true
			case begun[k] || !place(k):
				return false
			}
		}
		done[i] = true
		ordered = append(ordered, list[i])
		return true
	}
	for i, c := range list {
		if !done[i] && !place(i) {
			return nil, nil, sqlerr.New(sqlerr.FeatureNotSupported, "mutual recursion between WITH items is not implemented").At(c.Pos)
		}
	}
	return ordered, recursive, nil
}
