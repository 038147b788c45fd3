package session

import (
	"reflect"

	"github.com/dejaq/fasti/server/quota"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// preparedStatements are the prepared statements of a session. The named ones are charged to its
// memory. The unnamed one is free, because the next statement replaces it.
type preparedStatements struct {
	session *Session
	byName  map[string]*statement
	// texts has the query strings of the named statements, by address. All PREPAREs of one script
	// refer to its whole text, which is charged once.
	texts map[uintptr]*sharedText
}

type sharedText struct {
	statements int
	charged    int64
}

func newPreparedStatements(s *Session) preparedStatements {
	return preparedStatements{session: s, byName: map[string]*statement{}, texts: map[uintptr]*sharedText{}}
}

// add keeps a statement under a name that is not in use.
func (ps *preparedStatements) add(name string, st *statement) error {
	s := ps.session
	if len(ps.byName) >= statementsMax {
		return sqlerr.New(sqlerr.ConfigurationLimitExceeded, "a session holds at most %d prepared statements", statementsMax)
	}
	st.at = s.engine.Clock()
	if ps.byName[name] = st; name == "" {
		return nil
	}
	if err := ps.charge(name, st); err != nil {
		ps.remove(name)
		return err
	}
	st.kind = quota.Prepared
	st.chargePlan(s)
	return nil
}

// charge charges what stays of a statement when its plan is evicted.
func (ps *preparedStatements) charge(name string, st *statement) error {
	const what = "prepared statements"
	memory, address := &ps.session.memory, reflect.ValueOf(st.text).Pointer()
	text := ps.texts[address]
	if text == nil {
		text = &sharedText{}
		ps.texts[address] = text
	}
	text.statements++
	if err := memory.resize(&text.charged, int64(len(st.text)), what); err != nil {
		return err
	}
	bytes := int64(len(name)) + st.treeSize() + quota.SizeOf(st.given)
	if p := st.plan; p != nil {
		bytes += quota.SizeOf(p.Fields) + quota.SizeOf(p.key.settings) // st.literals refers to the search path
	}
	return memory.resize(&st.charged, bytes, what)
}

// remove forgets a statement, if it exists.
func (ps *preparedStatements) remove(name string) {
	s, st := ps.session, ps.byName[name]
	delete(ps.byName, name)
	if st == nil || name == "" {
		return
	}
	s.plans.Remove(st.kind, st)
	st.kind = quota.NotCached // a portal may still plan it
	s.memory.revert(&st.charged, 0)
	address := reflect.ValueOf(st.text).Pointer()
	text := ps.texts[address]
	if text.statements--; text.statements == 0 {
		s.memory.revert(&text.charged, 0)
		delete(ps.texts, address)
	}
}

func (ps *preparedStatements) removeAll() {
	for name := range ps.byName {
		ps.remove(name)
	}
}
