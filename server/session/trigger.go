package session

import (
	"context"

	"github.com/dejaq/fasti/executor/trigger"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/routine"
)

// triggerSession is the session as its trigger.Queue sees it.
type triggerSession struct{ s *Session }

var _ trigger.Session = triggerSession{}

func (t triggerSession) View() *catalog.View { return t.s.view() }
func (t triggerSession) IsReplica() bool     { return t.s.vars.Values().ReplicaRole }
func (t triggerSession) MemoryLimit() int64  { return t.s.vars.Values().MaxQueryMemory }

func (t triggerSession) CallTrigger(ctx context.Context, function schema.ObjectID, event *routine.Trigger) (vector.Datum, error) {
	return t.s.routines.CallTrigger(ctx, function, event)
}

func (t triggerSession) CheckMayDefer() error {
	if t.s.routines.IsRestricted() {
		return errRestrictedOperation("fire deferred trigger")
	}
	return nil
}

// TriggerDepth implements syscat.Session.
func (s *Session) TriggerDepth() int { return s.triggers.Depth() }

// setConstraints runs SET CONSTRAINTS, which names foreign keys and constraint triggers.
func (s *Session) setConstraints(ctx context.Context, st *ast.SetConstraints) error {
	if len(st.Names) == 0 {
		s.triggers.SetAllModes(st.Deferred)
	}
	for _, n := range st.Names {
		for _, t := range s.view().Tables() {
			g := schema.TriggerNamed(t.Triggers, n.Parts[len(n.Parts)-1])
			if g != nil && g.Deferrable && (len(n.Parts) == 1 || t.Namespace == n.Parts[len(n.Parts)-2]) {
				s.triggers.SetMode(t.ID, g, st.Deferred)
			}
		}
	}
	if err := s.foreign.SetConstraints(ctx, st); err != nil { // it also refuses unknown names
		return err
	}
	return s.triggers.FireDeferred(ctx, false)
}
