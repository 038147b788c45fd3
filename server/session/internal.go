package session

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/foreignkey"
	"github.com/dejaq/fasti/server/quota"
	"github.com/dejaq/fasti/server/settings"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/value"
)

// innerStatements bounds the plans that a session keeps of the server's own statements.
const innerStatements = 64

// keySession is the session as its foreignkey.Enforcer sees it.
type keySession struct{ s *Session }

var _ foreignkey.Session = keySession{}

func (k keySession) View() *catalog.View          { return k.s.view() }
func (k keySession) Txn() *txn.Txn                { return k.s.tx.txn }
func (k keySession) LockEagerly()                 { k.s.lockEagerly() }
func (k keySession) Settings() *settings.Values   { return k.s.vars.Values() }
func (k keySession) ValueFormat() *value.Settings { return k.s.valuesNow() }

func (k keySession) EstimateRows(t *schema.Table) (int64, bool) { return k.s.engine.rows(t) }

func (k keySession) MayRead(t *schema.Table, columns []schema.ColumnID) bool {
	return k.s.mayRead(t, columns)
}

func (k keySession) BlockWriters(ctx context.Context, t *schema.Table) error {
	x, err := k.s.transaction()
	if err != nil {
		return err
	}
	for _, each := range k.s.view().WithPartitions(t) {
		if err := x.LockTable(ctx, each.Storage(), tablelock.Share, true); err != nil {
			return err
		}
	}
	return nil
}

func (k keySession) Run(ctx context.Context, statement func() foreignkey.Statement, each func(*vector.Batch)) error {
	return k.s.runInternal(ctx, statement, each)
}

// runInternal runs SQL that the server has written, without the client's privileges. It calls write for
// the statement, again whenever a name may have changed, and does nothing if the text is empty. each
// gets the rows, and nil before each attempt.
func (s *Session) runInternal(ctx context.Context, write func() foreignkey.Statement, each func(*vector.Batch)) error {
	return s.retry(ctx, serverLevel, nil, func() error {
		each(nil)
		for {
			view := s.view()
			sql := write()
			if sql.Text == "" {
				return nil
			}
			st, err := s.innerStatement(sql.Text, sql.Types)
			if err != nil {
				return err
			}
			plan, err := s.begin(ctx, st)
			if s.view().DefinitionsRev() != view.DefinitionsRev() && ctx.Err() == nil {
				continue // something may have another name
			}
			if err != nil {
				return err
			}
			return s.runOnce(ctx, plan, sql, each)
		}
	})
}

// lockEagerly makes the transaction lock rows as it writes them, even in autocommit.
func (s *Session) lockEagerly() { s.tx.alone, s.tx.txn.Early = false, true }

// runOnce runs the plan of one of the server's own statements, whose snapshot has been taken.
func (s *Session) runOnce(ctx context.Context, p *plan, sql foreignkey.Statement, each func(*vector.Batch)) error {
	s.lockEagerly()
	// As in PostgreSQL, the BEFORE triggers, defaults and checks of a referential action run as the
	// table's owner, because the client may have no privileges on that table or on what they use.
	needsRole := p.Routines || slices.ContainsFunc(p.Access, func(a *privilege.Access) bool { return a.OnCall })
	if i := slices.IndexFunc(p.Access, writesRows); needsRole && i >= 0 {
		if table := s.view().TableByID(schema.TableID(p.Access[i].Relation)); table != nil {
			s.saveForRestart()
			restore, err := s.routines.ActAsOwner(table)
			if err != nil {
				return err
			}
			defer restore()
		}
	}
	// The statement has no frame of its own.
	defer func(outer *planner.Prepared) { s.tx.frame.plan = outer }(s.tx.frame.plan)
	_, err := s.run(ctx, request{origin: fromServer, plan: p}, sink{
		accept: func(*plan) (opening, error) {
			return opening{params: sql.Params, skipsTriggers: !sql.FiresTriggers}, nil
		},
		drain: func(e *execution) error {
			err := e.each(func(b *vector.Batch) error {
				each(b)
				return nil
			})
			return cmp.Or(err, e.end())
		},
	})
	return err
}

// innerStatement returns a statement of the server's own, with the plan that it had the last time.
func (s *Session) innerStatement(text string, given []types.Type) (*statement, error) {
	key := fmt.Sprint(text, given)
	if st := s.internal[key]; st != nil {
		return st, nil
	}
	list, err := parse.Parse(text, s.parseOptions())
	if err != nil {
		return nil, err
	}
	if s.internal == nil || len(s.internal) >= innerStatements {
		s.plans.RemoveAll(quota.Internal)
		s.internal = map[string]*statement{}
	}
	s.internal[key] = &statement{text: text, ast: list[0].AST, given: given, inner: true, kind: quota.Internal}
	return s.internal[key], nil
}
