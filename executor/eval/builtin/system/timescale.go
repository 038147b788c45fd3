package system

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// TableManager is an op.System that also computes the functions that manage tables, such as
// create_hypertable.
type TableManager interface {
	// Manage calls a function whose signature has ManagesTables, and returns its rows. A scalar
	// function returns one row.
	Manage(q *op.Context, sig *function.Signature, argTypes []types.Type, args []vector.Datum) ([][]vector.Datum, error)
}

// managerEntries returns the scalar functions that manage tables.
func managerEntries() kernel.Table {
	all := kernel.Table{}
	for _, s := range function.All() {
		if s.ManagesTables && s.Kind == function.Scalar {
			all[s.ID] = kernel.Bound(managerCall)
		}
	}
	return all
}

// managerSetEntries returns the set-returning functions that manage tables.
func managerSetEntries() kernel.SetTable {
	all := kernel.SetTable{}
	for _, s := range function.All() {
		if s.ManagesTables && s.Kind == function.SetReturning {
			all[s.ID] = kernel.PerRow(managerSet)
		}
	}
	return all
}

func managerCall(s kernel.Site) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			result, err := manage(e.Q, s.Sig, s.Args, args, int(i))
			if err != nil {
				return err
			}
			kernel.SetDatum(out, int(i), rows.N, result[0][0])
		}
		return nil
	}
}

func managerSet(s kernel.SetSite) func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
	return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
		result, err := manage(e.Q, s.Sig, s.Args, args, row)
		for i := 0; err == nil && i < len(result); i++ {
			err = out.AppendDatums(result[i])
		}
		return err
	}
}

// manage passes the arguments in one row of args to the session.
func manage(q *op.Context, sig *function.Signature, argTypes []types.Type, args []*vector.Vector, row int) ([][]vector.Datum, error) {
	var manager TableManager
	if q != nil {
		manager, _ = q.System.(TableManager)
	}
	if manager == nil {
		return nil, sqlerr.New(sqlerr.InternalError, "%s needs a session", sig.ID)
	}
	values := make([]vector.Datum, len(args))
	for i, a := range args {
		values[i] = vector.At(a, row)
	}
	return manager.Manage(q, sig, argTypes, values)
}
