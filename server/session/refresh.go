package session

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/builtin/system"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/function"
)

// refreshFunctions is the op.System of REFRESH MATERIALIZED VIEW. The view's owner wrote the query,
// and a role with more privileges may be running it. So it refuses the functions that change the
// session, or that act as the session's role.
type refreshFunctions struct{ functions }

// Function is op.System's.
func (f refreshFunctions) Function(id function.ID) func(*op.Context, []vector.Datum) (vector.Datum, error) {
	if sig := function.ByID(id); sig != nil && (sig.Name == "set_config" || sig.Name == "compact") {
		return func(*op.Context, []vector.Datum) (vector.Datum, error) { return vector.NullDatum, errRestricted(sig) }
	}
	return f.functions.Function(id)
}

// CallRoutine is system.RoutineCaller's.
func (f refreshFunctions) CallRoutine(q *op.Context, site *system.RoutineSite, args []vector.Datum, emit func([]vector.Datum) error) (vector.Datum, error) {
	return f.s.runner.Identity.CallAsViewOwner(q, site, args, emit)
}

// Manage is system.TableManager's.
func (f refreshFunctions) Manage(q *op.Context, sig *function.Signature, argTypes []types.Type, args []vector.Datum) ([][]vector.Datum, error) {
	// functions.Manage refuses those that change tables.
	if !sig.ChangesTables && sig.Name != "show_chunks" {
		return nil, errRestricted(sig)
	}
	return f.functions.Manage(q, sig, argTypes, args)
}

func errRestricted(sig *function.Signature) error {
	return statement.ErrRestrictedOperation("call " + sig.Name)
}
