package acl

import (
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// binder binds one statement about roles or privileges.
type binder struct{ *resolve.Resolver }

// Bind binds a statement about roles or privileges. It returns false for any other statement.
func Bind(r *resolve.Resolver, stmt ast.Stmt) (st *bound.Statement, ok bool, err error) {
	b := &binder{r}
	switch s := stmt.(type) {
	case *ast.CreateRole:
		if s.Alter {
			st, err = b.alterRole(s)
		} else {
			st, err = b.createRole(s)
		}
	case *ast.Grant:
		st, err = b.grant(s)
	case *ast.DefaultPrivileges:
		st, err = b.defaultPrivileges(s)
	case *ast.Update:
		alter := asAlterDatabase(s)
		if alter == nil || !b.IsSuperuser() {
			return nil, false, nil
		}
		st, err = b.alterDatabase(alter)
	case *ast.CreateDatabase:
		st, err = b.createDatabase(s)
	case *ast.Drop:
		if s.Kind == "DATABASE" {
			st, err = b.dropDatabase(s)
			break
		}
		if s.Kind != "ROLE" {
			return nil, false, nil
		}
		st, err = b.dropRole(s)
	case *ast.Alter:
		if s.Kind != "DATABASE" {
			return nil, false, nil
		}
		st, err = b.alterDatabase(s)
	case *ast.Owned:
		if s.To == "" { // DROP OWNED drops objects, so it belongs to planner/ddl
			return nil, false, nil
		}
		st, err = b.reassignOwned(s)
	default:
		return nil, false, nil
	}
	return st, true, err
}
