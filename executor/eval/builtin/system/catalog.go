package system

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// catalogEntries are the functions that the session's op.System computes.
func catalogEntries() kernel.Table {
	all := kernel.Table{}
	for _, s := range function.Catalog() {
		all[s.ID] = kernel.Bound(catalogCall)
	}
	return all
}

// catalogCall asks the system catalogs, row by row: each answer is a look-up
// among metadata.
func catalogCall(s kernel.Site) kernel.Func {
	row := make([]vector.Datum, len(s.Args))
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		if e.Q == nil || e.Q.System == nil {
			return sqlerr.New(sqlerr.InternalError, "%s needs a session", s.Sig.ID)
		}
		f := e.Q.System.Function(s.Sig.ID)
		if f == nil {
			return sqlerr.NotSupported("function %s", s.Sig.Name)
		}
		for _, i := range rows.Selection() {
			for k, a := range args {
				row[k] = vector.At(a, int(i))
			}
			d, err := f(e.Q, row)
			if err != nil {
				return err
			}
			kernel.SetDatum(out, int(i), rows.N, d)
		}
		return nil
	}
}

// SetEntries returns the set-returning functions that the session's op.System
// computes.
func SetEntries() kernel.SetTable {
	all := managerSetEntries()
	for _, s := range function.CatalogSets() {
		all[s.ID] = kernel.PerRow(catalogSet)
	}
	return all
}

func catalogSet(s kernel.SetSite) func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
	values := make([]vector.Datum, len(s.Args))
	return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
		if e.Q == nil || e.Q.System == nil {
			return sqlerr.New(sqlerr.InternalError, "%s needs a session", s.Sig.ID)
		}
		f := e.Q.System.Set(s.Sig.ID)
		if f == nil {
			return sqlerr.NotSupported("function %s", s.Sig.Name)
		}
		for i, a := range args {
			values[i] = vector.At(a, row)
		}
		return f(e.Q, values, out.AppendDatums)
	}
}
