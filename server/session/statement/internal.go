package statement

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/session/foreignkey"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/value"
)

// innerStatements bounds the plans that a session keeps of the server's own statements.
const innerStatements = 64

// keySession is the session as its foreignkey.Enforcer sees it.
type keySession struct{ runner *Runner }

var _ foreignkey.Session = keySession{}

func (k keySession) View() *catalog.View          { return k.runner.Tx.View() }
func (k keySession) Txn() *txn.Txn                { return k.runner.Tx.txn }
func (k keySession) LockEagerly()                 { k.runner.Tx.LockEagerly() }
func (k keySession) Settings() *settings.Values   { return k.runner.Vars.Values() }
func (k keySession) ValueFormat() *value.Settings { return k.runner.ValuesNow() }

func (k keySession) ChecksAtCommit() bool {
	tx := &k.runner.Tx.txState
	return tx.frame.checksAtCommit && tx.alone && tx.again
}

func (k keySession) EstimateRows(t *schema.Table) (int64, bool) { return k.runner.Engine.rows(t) }

func (k keySession) MayRead(t *schema.Table, columns []schema.ColumnID) bool {
	return k.runner.Identity.mayRead(t, columns)
}

func (k keySession) BlockWriters(ctx context.Context, t *schema.Table) error {
	x := k.runner.Tx.Txn()
	for _, each := range k.runner.Tx.View().WithPartitions(t) {
		if err := x.LockTable(ctx, each.Storage(), tablelock.Share, true); err != nil {
			return err
		}
	}
	return nil
}

func (k keySession) Run(ctx context.Context, statement func() foreignkey.Statement, each func(*vector.Batch)) error {
	return k.runner.runInternal(ctx, statement, each)
}

// runInternal runs SQL that the server has written, without the client's privileges. It calls write for
// the statement, again whenever a name may have changed, and does nothing if the text is empty. each
// gets the rows, and nil before each attempt.
func (r *Runner) runInternal(ctx context.Context, write func() foreignkey.Statement, each func(*vector.Batch)) error {
	return r.Retry(ctx, serverLevel, nil, func() error {
		each(nil)
		for {
			view := r.Tx.View()
			sql := write()
			if sql.Text == "" {
				return nil
			}
			st, err := r.Plans.innerStatement(sql.Text, sql.Types)
			if err != nil {
				return err
			}
			plan, err := r.PlanAtSnapshot(ctx, st)
			if r.Tx.View().DefinitionsRev() != view.DefinitionsRev() && ctx.Err() == nil {
				continue // something may have another name
			}
			if err != nil {
				return err
			}
			return r.runInternalPlan(ctx, st, plan, sql, each)
		}
	})
}

// RunUnchecked runs a query that the server has written, without the client's privileges and policies.
// The statement keeps such a plan, so it must never be run in another way.
func (r *Runner) RunUnchecked(ctx context.Context, st *Statement, to Sink) error {
	st.inner = true
	_, err := r.Run(ctx, Request{Origin: fromServer, Statement: st}, to)
	return err
}

// RunInternalNested is runInternal for a function that the running statement has called.
func (r *Runner) RunInternalNested(ctx context.Context, write func() foreignkey.Statement, each func(*vector.Batch)) error {
	return r.Nested(func() error {
		r.beginStatement()
		return r.runInternal(ctx, write, each)
	})
}

// RunInternalPlan runs the plan of one of the server's own statements, whose snapshot has been taken.
func (r *Runner) RunInternalPlan(ctx context.Context, p *Plan, sql foreignkey.Statement, each func(*vector.Batch)) error {
	return r.runInternalPlan(ctx, nil, p, sql, each)
}

// runInternalPlan also keeps the operators for the next run, if p is the plan of a statement st.
func (r *Runner) runInternalPlan(ctx context.Context, st *Statement, p *Plan, sql foreignkey.Statement, each func(*vector.Batch)) error {
	r.Tx.LockEagerly()
	// As in PostgreSQL, the BEFORE triggers, defaults and checks of a referential action run as the
	// table's owner, because the client may have no privileges on that table or on what they use.
	needsRole := p.Routines || slices.ContainsFunc(p.Access, func(a *privilege.Access) bool { return a.OnCall })
	if i := slices.IndexFunc(p.Access, writesRows); needsRole && i >= 0 {
		if table := r.Tx.View().TableByID(schema.TableID(p.Access[i].Relation)); table != nil {
			restore, err := r.Identity.ActAsOwner(table)
			if err != nil {
				return err
			}
			defer restore()
		}
	}
	// The statement has no frame of its own.
	defer func(outer *planner.Prepared) { r.Tx.frame.plan = outer }(r.Tx.frame.plan)
	_, err := r.Run(ctx, Request{Origin: fromServer, Statement: st, Plan: p}, Sink{
		Accept: func(*Plan) (Opening, error) {
			return Opening{Params: sql.Params, skipsTriggers: !sql.FiresTriggers}, nil
		},
		Drain: func(e *Execution) error {
			err := e.Each(func(b *vector.Batch) error {
				each(b)
				return nil
			})
			return cmp.Or(err, e.End())
		},
	})
	return err
}

// innerStatement returns a statement of the server's own, with the plan that it had the last time.
func (ps *Plans) innerStatement(text string, given []types.Type) (*Statement, error) {
	key := fmt.Sprint(text, given)
	if st := ps.internal[key]; st != nil {
		return st, nil
	}
	list, err := parse.Parse(text, ps.runner.ParseOptions())
	if err != nil {
		return nil, err
	}
	if ps.internal == nil || len(ps.internal) >= innerStatements {
		ps.cache.RemoveAll(quota.Internal)
		ps.internal = map[string]*Statement{}
	}
	ps.internal[key] = &Statement{Text: text, AST: list[0].AST, ParamTypes: given, inner: true, Kind: quota.Internal}
	return ps.internal[key], nil
}
