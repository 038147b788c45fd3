package statement

import (
	"context"

	"github.com/dejaq/fasti/executor/operator/trigger"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// triggerSession is the session as its trigger.Queue sees it.
type triggerSession struct{ runner *Runner }

var _ trigger.Session = triggerSession{}

func (t triggerSession) View() *catalog.View { return t.runner.View() }
func (t triggerSession) IsReplica() bool     { return t.runner.Vars.Values().ReplicaRole }
func (t triggerSession) MemoryLimit() int64  { return t.runner.Vars.Values().MaxQueryMemory }

func (t triggerSession) CallTrigger(ctx context.Context, function schema.ObjectID, event *routine.Trigger) (vector.Datum, error) {
	return t.runner.Routines.CallTrigger(ctx, function, event)
}

func (t triggerSession) CheckMayDefer() error {
	if t.runner.Routines.IsRestricted() {
		return ErrRestrictedOperation("fire deferred trigger")
	}
	return nil
}

// TriggerDepth implements syscat.Session.
func (r *Runner) TriggerDepth() int { return r.triggers.Depth() }

// SetConstraints runs SET CONSTRAINTS, which names foreign keys and constraint triggers.
func (r *Runner) SetConstraints(ctx context.Context, st *ast.SetConstraints) error {
	if len(st.Names) == 0 {
		r.triggers.SetAllModes(st.Deferred)
	}
	for _, n := range st.Names {
		for _, t := range r.View().Tables() {
			g := schema.TriggerNamed(t.Triggers, n.Parts[len(n.Parts)-1])
			if g != nil && g.Deferrable && (len(n.Parts) == 1 || t.Namespace == n.Parts[len(n.Parts)-2]) {
				r.triggers.SetMode(t.ID, g, st.Deferred)
			}
		}
	}
	if err := r.foreign.SetConstraints(ctx, st); err != nil { // it also refuses unknown names
		return err
	}
	return r.triggers.FireDeferred(ctx, false)
}
