package session

import (
	"sort"
	"strings"
	"time"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/server/monitor"
	"github.com/dejaq/fasti/server/settings"
	"github.com/dejaq/fasti/server/syscat"
)

// system returns the system tables as the next statement reads them.
func (s *Session) system() *syscat.Reader {
	view := s.view()
	if s.tx.catalog == nil && s.tx.frame.shown != nil {
		view = s.tx.frame.shown
	}
	reader := s.engine.System.Reader(view, s)
	reader.InTransactionBlock = s.tx.status == txBlock || s.several || s.tx.statements > 1
	if s.tx.txn != nil {
		reader.Statement = s.tx.txn.StatementSnapshot()
	}
	return reader
}

var _ syscat.Session = (*Session)(nil)

// Settings is syscat.Session's: all parameters but placeholders.
func (s *Session) Settings() []syscat.Setting {
	s.configuring.Lock()
	defer s.configuring.Unlock()
	var list []syscat.Setting
	for _, def := range s.engine.Settings.All() {
		if settings.IsRole(def.Name) {
			continue
		}
		value, _ := s.setting(def.Name)
		reset, _ := s.vars.ResetValue(def.Name)
		list = append(list, syscat.Setting{
			Name: def.Name, Value: value, Boot: def.Default, Reset: reset, Changed: s.vars.IsChanged(def.Name), Description: def.Description,
		})
	}
	return list
}

// Configure is syscat.Session's; it may be called by several goroutines of a
// statement.
func (s *Session) Configure(name string, value *string, local bool) (string, error) {
	s.configuring.Lock()
	defer s.configuring.Unlock()
	if s.tx.frame.unconfigured == nil {
		s.tx.frame.unconfigured = new(s.vars.Save())
	}
	scope := settings.Session
	if local {
		scope = settings.Local
	}
	var err error
	if value == nil {
		err = s.unassign(scope, name)
	} else {
		err = s.assign(scope, name, *value)
	}
	if err != nil {
		return "", err
	}
	text, _ := s.setting(strings.ToLower(name))
	return text, nil
}

// settingNow is setting for the goroutines of a statement.
func (s *Session) settingNow(name string) (string, bool) {
	s.configuring.Lock()
	defer s.configuring.Unlock()
	return s.setting(name)
}

// Statements is syscat.Session's: the named prepared statements.
func (s *Session) Statements() []syscat.Statement {
	var list []syscat.Statement
	for name, st := range s.statements.byName {
		if name != "" {
			list = append(list, syscat.Statement{Name: name, Text: st.text, At: st.at, Parameters: st.given, SQL: st.sql})
		}
	}
	sort.Slice(list, func(i, j int) bool { return list[i].Name < list[j].Name })
	return list
}

// Cursors is syscat.Session's: the open portals.
func (s *Session) Cursors() []syscat.Cursor {
	var list []syscat.Cursor
	for name, p := range s.portals {
		if p.cursor != nil {
			c := syscat.Cursor{Name: name, Text: p.statement.text, At: p.at}
			if d := p.declared; d != nil {
				c.Hold, c.Binary, c.Both = d.hold, d.binary, d.scroll
			}
			list = append(list, c)
		}
	}
	sort.Slice(list, func(i, j int) bool { return list[i].Name < list[j].Name })
	return list
}

// active tells others that a statement runs, and returns the time.
func (s *Session) active(text string) time.Time {
	now := s.engine.Clock()
	s.backend.Set(monitor.BackendState{State: "active", Changed: now, Begin: now, Query: text, Transaction: s.tx.start})
	return now
}

// holds tells others what the running statement's memory is.
func (s *Session) holds(memory *op.Account) {
	st := s.backend.State()
	st.Memory = memory
	s.backend.Set(st)
}

// idle tells others that no statement runs.
func (s *Session) idle() {
	st := s.backend.State()
	st.Memory, st.Changed, st.Transaction = nil, s.engine.Clock(), time.Time{}
	switch s.tx.status {
	case txBlock:
		st.State, st.Transaction = "idle in transaction", s.tx.start
	case txFailed:
		st.State, st.Transaction = "idle in transaction (aborted)", s.tx.start
	default:
		st.State = "idle"
	}
	s.backend.Set(st)
}
