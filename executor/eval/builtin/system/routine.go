package system

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// RoutineCaller is an op.System that also runs user-defined functions.
type RoutineCaller interface {
	// CallRoutine calls a function. A set-returning function passes its rows to emit, which is nil
	// for a scalar function.
	CallRoutine(q *op.Context, site *RoutineSite, args []vector.Datum, emit func(row []vector.Datum) error) (vector.Datum, error)
}

// RoutineSite is a place in a plan at which a user-defined function is called.
type RoutineSite struct {
	Function schema.ObjectID
	// Args are the types of the input arguments. Results has the type of a scalar function's
	// result, or the types of the columns of a set.
	Args, Results []types.Type
}

// RoutineEntry returns the entry of all scalar user-defined functions.
func RoutineEntry() kernel.Entry {
	return kernel.Entry{Rows: true, Bind: func(s kernel.Site) kernel.Func {
		site := &RoutineSite{Function: schema.ObjectID(s.Sig.Routine), Args: s.Args, Results: []types.Type{s.Type}}
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			for _, i := range rows.Selection() {
				result, err := callRoutine(e.Q, s.Sig, site, args, int(i), nil)
				if err != nil {
					return err
				}
				// The batch must not be split and run again, which would repeat the calls so far.
				e.Text.CanSplit = false
				if len(result.S) > 0 {
					if err := e.Reserve(out, len(result.S)); err != nil {
						return err
					}
				}
				kernel.SetDatum(out, int(i), rows.N, result)
			}
			return nil
		}
	}}
}

// RoutineSetEntry makes the kernel of a set-returning user-defined function. As in PostgreSQL, the
// function runs to its end before the first of its rows is used.
func RoutineSetEntry(s kernel.SetSite) (kernel.SetFunc, error) {
	return kernel.PerRow(func(s kernel.SetSite) func(*kernel.Env, *vector.Builder, []*vector.Vector, int) error {
		site := &RoutineSite{Function: schema.ObjectID(s.Sig.Routine), Args: s.Args, Results: s.Outs}
		return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
			_, err := callRoutine(e.Q, s.Sig, site, args, row, func(row []vector.Datum) error { return e.AppendRow(out, row) })
			return err
		}
	})(s)
}

// callRoutine passes the arguments in one row of args to the session.
func callRoutine(q *op.Context, sig *function.Signature, site *RoutineSite, args []*vector.Vector, row int, emit func([]vector.Datum) error) (vector.Datum, error) {
	var caller RoutineCaller
	if q != nil && q.CallsRoutines {
		caller, _ = q.System.(RoutineCaller)
	}
	if caller == nil {
		return vector.Datum{}, sqlerr.NotSupported("calling function %s in this context", sig.DisplayName())
	}
	values := make([]vector.Datum, len(args))
	for i, a := range args {
		values[i] = vector.At(a, row)
	}
	isConstant := !slices.ContainsFunc(args, func(a *vector.Vector) bool { return a.Form != vector.Const })
	if q.Calls == nil || emit != nil || sig.Volatility == function.Volatile || !isConstant {
		return caller.CallRoutine(q, site, values, emit)
	}
	call := op.Call{Function: uint32(site.Function), Types: site.Args, Args: values}
	if result, ok := q.Calls.Result(call); ok {
		optimization.CallMemos.Count()
		return result, nil
	}
	// The function gets a copy of the arguments, because it may assign to them.
	result, err := caller.CallRoutine(q, site, slices.Clone(values), nil)
	if err == nil {
		q.Calls.Keep(call, result)
	}
	return result, err
}
