package session

import (
	"context"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/server/session/internal/dump"
	"github.com/dejaq/fasti/server/session/internal/timescale"
	"github.com/dejaq/fasti/server/session/internal/undo"
	"github.com/dejaq/fasti/server/session/maintenance"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/server/session/udf"
)

func (s *Session) forMaintenance() maintenance.Session {
	r := s.runner
	return maintenance.Session{Runner: r, Tx: &r.Tx, Identity: &r.Identity, Temporary: &r.Temporary, Engine: r.Engine}
}

func (s *Session) forTimescale() timescale.Session {
	r := s.runner
	return timescale.Session{Runner: r, Tx: &r.Tx, Identity: &r.Identity, Plans: &r.Plans, Engine: r.Engine, Routines: r.Routines}
}

func (s *Session) forUndo() undo.Session {
	r := s.runner
	return undo.Session{
		Runner: r, Tx: &r.Tx, Identity: &r.Identity, Plans: &r.Plans,
		Engine: r.Engine, Vars: r.Vars, Sequences: r.Sequences, Routines: r.Routines,
	}
}

func (s *Session) forDump() *dump.Session {
	r := s.runner
	return &dump.Session{
		Runner: r, Tx: &r.Tx, Identity: &r.Identity, Plans: &r.Plans,
		Engine: r.Engine, Vars: r.Vars, Sequences: r.Sequences, Task: r.Backend.Task, Advisory: r.Advisory,
		Timescale: s.forTimescale(), Indexes: s.indexes, SendRows: s.copyPlanTo,
	}
}

// catalogSession joins the types that each have some methods of syscat.Session.
type catalogSession struct {
	*statement.Runner
	*statement.Transaction
	*statement.Identity
	*Session
}

func newCatalogSession(s *Session) catalogSession {
	return catalogSession{s.runner, &s.runner.Tx, &s.runner.Identity, s}
}

// sessionHost is the session as its Runner sees it.
type sessionHost struct{ s *Session }

var _ statement.Host = sessionHost{}

func (h sessionHost) Catalog() syscat.Session { return &h.s.catalog }

func (h sessionHost) Functions(catalogs *syscat.Reader, isRefresh bool) op.System {
	if isRefresh {
		return refreshFunctions{functions{catalogs, h.s}}
	}
	return functions{catalogs, h.s}
}

func (h sessionHost) NewRoutineStatement(st *statement.Statement) udf.Statement {
	return &routineStatement{s: h.s, statement: st}
}

func (h sessionHost) OpenExecutions() (list []*statement.Execution) {
	for _, p := range h.s.portals {
		if p.cursor != nil {
			list = append(list, p.cursor.Execution)
		}
	}
	return list
}

func (h sessionHost) FinishScans(ctx context.Context) error {
	for _, p := range h.s.portals {
		c := p.cursor
		if c == nil || c.held != nil || !c.NeedsSnapshot() {
			continue
		}
		if err := h.s.runner.BesideRestarts(func() error { return c.keepAll(ctx) }); err != nil {
			p.Close()
			p.done = true // the statement may be run again and succeed; the portal must not
			return err
		}
	}
	return nil
}

func (h sessionHost) FinishHeld(ctx context.Context) error {
	for _, p := range h.s.portals {
		if p.declared == nil || !p.declared.hold || p.declared.survives || p.cursor == nil {
			continue
		}
		if err := p.cursor.keepAll(ctx); err != nil {
			return err
		}
		p.declared.survives = true
	}
	return nil
}

func (h sessionHost) PinCursor(name string) (unpin func()) {
	d := h.s.portals[name].declared
	d.pinned = true
	return func() { d.pinned = false }
}

// FinishPinned leaves out the cursors that do not fetch on demand, because a function has read those at once.
func (h sessionHost) FinishPinned(ctx context.Context) error {
	for _, p := range h.s.portals {
		if c := p.cursor; p.isPinned() && c != nil && !c.Ended() && c.IsOnDemand() {
			if err := c.keepAll(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func (h sessionHost) ClosePortalsSince(number int) {
	for name, p := range h.s.portals {
		isOlder := p.cursor != nil && p.cursor.OpenedBy < number
		if !isOlder && !p.isPinned() && (p.declared == nil || !p.declared.survives) {
			h.s.ClosePortal(name)
		}
	}
}

func (h sessionHost) DeclaredCursors() int { return h.s.cursors }

func (h sessionHost) CloseDeclaredAfter(count int) {
	for name, p := range h.s.portals {
		if p.declared != nil && p.declared.number > count {
			h.s.ClosePortal(name)
		}
	}
}
