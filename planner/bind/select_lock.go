package bind

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// locking is what FOR UPDATE and its relatives mean for the FROM of a query.
type locking struct {
	clause *ast.Lock // the first, which errors name
	// of has the tables, views and subqueries in FROM whose rows are locked.
	of map[ast.TableExpr]*ast.Lock
	// rows are the tables among them that are bound.
	rows []logical.RowLock
	// inside are the views and subqueries among them that leave their rows to be locked here, above the
	// joins, the order and the limit of this query: they have none of their own.
	inside []*ast.Select
}

var lockStrengths = []string{physical.KeyShare: "KEY SHARE", physical.Share: "SHARE", physical.NoKeyUpdate: "NO KEY UPDATE", physical.ForUpdate: "UPDATE"}

var lockWaits = []string{physical.WaitForLock: "", physical.SkipLocked: "SKIP LOCKED", physical.NoWait: "NOWAIT"}

// stronger returns a clause that does what two do to one table, as PostgreSQL's
// applyLockingClause.
func stronger(a, b *ast.Lock) *ast.Lock {
	if a == nil {
		return b
	}
	c := *a
	if slices.Index(lockStrengths, b.Strength) > slices.Index(lockStrengths, a.Strength) {
		c.Strength = b.Strength
	}
	if slices.Index(lockWaits, b.Wait) > slices.Index(lockWaits, a.Wait) {
		c.Wait = b.Wait
	}
	return &c
}

// lockable is an item of FROM that a locking clause may name.
type lockable struct {
	name string
	item ast.TableExpr
	// not says what it is instead of something with rows to lock; "" for such.
	not      string
	nullable bool // on a side of an outer join that may be NULL
}

// lockables lists the items of FROM by the names that the query has for them.
func lockables(t ast.TableExpr, nullable bool, sc *scope) []lockable {
	named := func(alias, name string) string {
		if alias != "" {
			return alias
		}
		return name
	}
	switch t := t.(type) {
	case *ast.TableRef:
		l := lockable{name: named(t.Alias.Name, t.Name.Parts[len(t.Name.Parts)-1]), item: t, nullable: nullable}
		if len(t.Name.Parts) == 1 && sc.ctes.find(t.Name.Parts[0]) != nil {
			l.not = "a WITH query"
		}
		return []lockable{l}
	case *ast.SubqueryRef:
		l := lockable{name: t.Alias.Name, item: t, nullable: nullable}
		if _, ok := t.Query.(*ast.Values); ok {
			l.not = "VALUES"
		}
		return []lockable{l}
	case *ast.JoinExpr:
		left := lockables(t.Left, nullable || t.Kind == "RIGHT" || t.Kind == "FULL", sc)
		right := lockables(t.Right, nullable || t.Kind == "LEFT" || t.Kind == "FULL", sc)
		return append(append(left, right...), lockable{name: t.Alias.Name, item: t, not: "a join"})
	case *ast.FuncRef:
		return []lockable{{name: t.Alias.Name, item: t, not: "a function"}}
	}
	return nil
}

// lockingOf finds what the locking clauses of a query apply to; nil without any.
func lockingOf(s *ast.Select, sc *scope) (*locking, error) {
	if len(s.Tail.Locks) == 0 {
		return nil, nil
	}
	var all []lockable
	for _, t := range s.From {
		all = append(all, lockables(t, false, sc)...)
	}
	l := &locking{clause: &s.Tail.Locks[0], of: map[ast.TableExpr]*ast.Lock{}}
	for i := range s.Tail.Locks {
		clause := &s.Tail.Locks[i]
		add := func(t lockable, pos int) error {
			if t.nullable {
				return refuseLock(clause, "cannot be applied to the nullable side of an outer join").At(pos)
			}
			l.of[t.item] = stronger(l.of[t.item], clause)
			return nil
		}
		for _, t := range all {
			if len(clause.Of) == 0 && t.not == "" {
				if err := add(t, 0); err != nil {
					return nil, err
				}
			}
		}
		for _, n := range clause.Of {
			if len(n.Parts) > 1 {
				return nil, sqlerr.New(sqlerr.SyntaxError, "FOR %s must specify unqualified relation names", clause.Strength).At(n.Pos)
			}
			k := slices.IndexFunc(all, func(t lockable) bool { return t.name == n.Parts[0] })
			if k < 0 {
				return nil, sqlerr.New(sqlerr.UndefinedTable, "relation \"%s\" in FOR %s clause not found in FROM clause", n.Parts[0], clause.Strength).At(n.Pos)
			}
			if all[k].not != "" {
				return nil, refuseLock(clause, "cannot be applied to "+all[k].not).At(n.Pos)
			}
			if err := add(all[k], 0); err != nil {
				return nil, err
			}
		}
	}
	return l, nil
}

func refuseLock(l *ast.Lock, why string) *sqlerr.Error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "FOR %s %s", l.Strength, why)
}

// find returns the clause for an item of FROM, nil for none.
func (l *locking) find(t ast.TableExpr) *ast.Lock {
	if l == nil {
		return nil
	}
	return l.of[t]
}

// lock notes that the rows of a scan are locked; its first column is the locator.
func (l *locking) lock(s *logical.Scan, clause *ast.Lock) {
	l.rows = append(l.rows, logical.RowLock{
		Table: s.Table, Locator: s.Out[0].Ref(),
		Strength: physical.LockStrength(slices.Index(lockStrengths, clause.Strength)), Wait: physical.LockWait(slices.Index(lockWaits, clause.Wait)),
	})
}

// locked returns q with a locking clause that was applied to it from outside.
func (l *locking) locked(q ast.Query, clause *ast.Lock) ast.Query {
	if clause == nil {
		return q
	}
	own := ast.Lock{Pos: clause.Pos, Strength: clause.Strength, Wait: clause.Wait}
	switch q := q.(type) {
	case *ast.Select:
		c := *q
		if t := &q.Tail; len(t.Locks)+len(t.OrderBy) == 0 && t.Limit == nil && t.Offset == nil {
			l.inside = append(l.inside, &c)
		}
		c.Tail.Locks = append(c.Tail.Locks[:len(c.Tail.Locks):len(c.Tail.Locks)], own)
		return &c
	case *ast.SetOp:
		c := *q
		c.Tail.Locks = append(c.Tail.Locks[:len(c.Tail.Locks):len(c.Tail.Locks)], own)
		return &c
	}
	return q
}

// lockRows puts the locks of a query above its sorted rows n, which come out of p.
// grouped, windows and sets say what else the query does: see CheckSelectLocking.
func (b *Binder) lockRows(l *locking, s *ast.Select, n logical.Node, p *logical.Project, grouped, windows, sets bool) (logical.Node, error) {
	if l == nil {
		return n, nil
	}
	for _, x := range []struct {
		is   bool
		what string
	}{
		{s.Distinct || len(s.DistinctOn) > 0, "DISTINCT clause"},
		{len(s.GroupBy) > 0, "GROUP BY clause"},
		{s.Having != nil, "HAVING clause"},
		{grouped, "aggregate functions"},
		{windows, "window functions"},
		{sets, "set-returning functions in the target list"},
	} {
		if x.is {
			return nil, refuseLock(l.clause, "is not allowed with "+x.what)
		}
	}
	if s.Tail.WithTies {
		for _, c := range s.Tail.Locks {
			if c.Wait == "SKIP LOCKED" {
				return nil, sqlerr.New(sqlerr.SyntaxError, "SKIP LOCKED and WITH TIES options cannot be used together")
			}
		}
		return nil, sqlerr.NotSupported("FOR %s with WITH TIES", l.clause.Strength).At(l.clause.Pos)
	}
	if len(l.rows) == 0 {
		return n, nil
	}
	for _, r := range l.rows {
		c := logical.Col{ID: r.Locator.(expr.Column).Index, T: r.Locator.Type()}
		p.Exprs, p.Out = append(p.Exprs, r.Locator), append(p.Out, c)
	}
	if around := b.locking; around != nil && slices.Contains(around.inside, s) {
		around.rows = append(around.rows, l.rows...)
		return n, nil
	}
	if b.locks == "" {
		b.locks = "SELECT FOR " + l.clause.Strength
	}
	return &logical.Lock{Input: n, Rows: l.rows}, nil
}
