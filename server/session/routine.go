package session

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/dejaq/fasti/executor/builtin/system"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/executor/write"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/settings"
	"github.com/dejaq/fasti/server/udf"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// This file connects the session to its udf.Runtime.

var _ system.RoutineCaller = functions{}

// CallRoutine implements system.RoutineCaller.
func (f functions) CallRoutine(q *op.Context, site *system.RoutineSite, args []vector.Datum, emit func([]vector.Datum) error) (vector.Datum, error) {
	return f.s.routines.Call(q, site, args, emit)
}

// CallRoutine runs the function as the owner of the materialized view. Otherwise that owner could
// run any code as the role that refreshes the view.
func (f refreshFunctions) CallRoutine(q *op.Context, site *system.RoutineSite, args []vector.Datum, emit func([]vector.Datum) error) (vector.Datum, error) {
	s := f.s
	owner := s.view().Object(schema.RoleObject, "", q.Session.User)
	if owner == nil {
		return vector.Datum{}, sqlerr.New(sqlerr.UndefinedObject, "role \"%s\" does not exist", q.Session.User)
	}
	s.saveForRestart()
	defer s.vars.Restore(s.vars.Save())
	if err := (routineSession{s}).BecomeRole(owner.ID); err != nil {
		return vector.Datum{}, err
	}
	return s.routines.CallRestricted(q, site, args, emit)
}

// routineSession is the session as its udf.Runtime sees it.
type routineSession struct{ s *Session }

var _ udf.Session = routineSession{}

func (r routineSession) View() *catalog.View                { return r.s.view() }
func (r routineSession) Values() *value.Settings            { return r.s.valuesNow() }
func (r routineSession) Setting(name string) (string, bool) { return r.s.setting(name) }
func (r routineSession) ParseOptions() parse.Options        { return r.s.parseOptions() }
func (r routineSession) Pace(ctx context.Context)           { r.s.backend.Task.Pace(ctx) }

func (r routineSession) PlanOptions(values *value.Settings) planner.Options {
	return r.s.planOptions(r.s.view(), nil, values)
}

func (r routineSession) SetLocal(name, text string) error {
	return r.s.assign(settings.Local, name, text)
}

// BecomeRole makes a role the current one without checking membership.
func (r routineSession) BecomeRole(id schema.ObjectID) error {
	s := r.s
	if id == 0 {
		id = schema.BootstrapRole
	}
	role := s.view().ObjectByID(id)
	if role == nil {
		return sqlerr.New(sqlerr.UndefinedObject, "role with OID %d does not exist", id)
	}
	s.assumed[role.Name] = role.ID
	return s.vars.Set(settings.Local, "role", role.Name)
}

func (r routineSession) EnterCall(ctx context.Context) (leave func()) {
	s := r.s
	s.saveForRestart()
	several, running := s.several, s.running
	s.several, s.running = true, ctx // the statements of a function behave as in a transaction block
	return func() { s.several, s.running = several, running }
}

func (r routineSession) NewBudget() (*op.Account, time.Time) {
	return op.NewAccount(r.s.engine.Memory, r.s.vars.Values().MaxQueryMemory), r.s.statementTime()
}

// DetachError removes from an error what would be misread outside its statement: the position in the
// text, and the failing row. It also removes values that the current role may not read, because
// an exception handler can read the detail.
func (r routineSession) DetachError(ctx context.Context, err error) error {
	s := r.s
	var e *sqlerr.Error
	if err = s.translate(s.because(ctx, err)); !errors.As(err, &e) {
		return err
	}
	c := *e
	c.Pos = 0
	if t, columns := write.Shown(e); t != nil {
		if c.Cause = nil; !s.mayRead(t, columns) {
			c.Detail = ""
		}
	}
	return &c
}

// noticeDelay is how long the messages of a function may be held back. A restart drops the messages
// that have not been sent, so a short statement never repeats one.
const noticeDelay = time.Second

// maxDelayedNotice is the longest message that is held back, in bytes.
const maxDelayedNotice = 8 << 10

// Notice implements udf.Session.
func (r routineSession) Notice(n *sqlerr.Error) {
	s := r.s
	if !s.wants(n) || s.nest.writer == nil && len(s.notices) >= noticesMax {
		return
	}
	s.notices = append(s.notices, n)
	now := s.engine.Clock()
	if len(s.notices) >= noticesMax || len(n.Message) > maxDelayedNotice || now.Sub(s.routines.Clock()) > noticeDelay && now.Sub(s.nest.flushed) > noticeDelay {
		s.flushNotices()
	}
}

// flushNotices sends the waiting notices in the middle of a statement.
func (s *Session) flushNotices() {
	if w := s.nest.writer; w != nil && len(s.notices) > 0 {
		s.sendNotices(w)
		w.Flush()
		s.nest.flushed = s.engine.Clock()
	}
}

// wantsQuiet applies client_min_messages to LOG and DEBUG, which only functions send.
func (s *Session) wantsQuiet(severity string) bool {
	if s.vars.Values().ClientMinMessages != settings.Notice {
		return false
	}
	least, _ := s.vars.Get("client_min_messages")
	return strings.HasPrefix(least, "debug") || least == "log" && severity == "LOG"
}
