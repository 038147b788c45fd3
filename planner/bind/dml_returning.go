package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// returned is a bound RETURNING list.
type returned struct {
	// What the node that writes gives.
	exprs []expr.Expr
	out   []logical.Col
	// above makes the answer of it when the list has subqueries, else nil.
	above func(written logical.Node) *logical.Project
}

// returning binds a RETURNING list over rows of t, the first item of sc, or of a view. With subqueries the write gives the columns that
// they and the list read, as a WITH query would, and the list is evaluated above it. removed is the xmax of the rows.
func (b *Binder) returning(list *[]ast.Target, t *schema.Table, sc *scope, removed itemCol) (r returned, err error) {
	if len(*list) == 0 {
		return r, nil
	}
	var subs []attachment
	sc = sc.in(inReturning)
	sc.items = slices.Clone(sc.items)
	for i, it := range sc.items {
		if it.hides || i > 0 && !it.isVersion {
			continue
		}
		row := *it
		oid, err := b.returnedTableOID(t, &row, *list)
		if err != nil {
			return r, err
		}
		if row.system = []itemCol{oid}; i == 0 {
			row.system = append(row.system, removed)
		}
		sc.items[i] = &row
	}
	sc.scalars = &subs
	if b.viewing.records() {
		*list = b.spelled(*list, sc)
	}
	targets, err := b.targets(*list, sc)
	if err != nil {
		return r, err
	}
	for _, t := range targets {
		e := t.e
		if e.Type().ID == types.Unknown {
			if e, err = b.known(e, types.Of(types.Text), t.pos); err != nil {
				return r, err
			}
		}
		r.exprs, r.out = append(r.exprs, e), append(r.out, b.col(t.name, e.Type()))
	}
	if len(subs) == 0 {
		return r, nil
	}
	p := &logical.Project{Exprs: r.exprs, Out: r.out}
	if p.Input, err = attach(oneRow(), subs, sc, nil); err != nil {
		return r, err
	}
	read := logical.Free(p)
	r.exprs, r.out = nil, nil
	for _, it := range sc.items {
		cols := slices.Concat(it.cols, it.system)
		if it.present != nil {
			cols = append(cols, *it.present)
		}
		for _, c := range cols {
			if c.value == nil && (read.Has(c.id) || len(r.out) == 0) && !slices.ContainsFunc(r.out, func(o logical.Col) bool { return o.ID == c.id }) {
				r.exprs, r.out = append(r.exprs, c.col().Ref()), append(r.out, c.col())
			}
		}
	}
	r.above = func(written logical.Node) *logical.Project {
		p.Input, _ = attach(written, subs, sc, nil) // as above: no error
		return p
	}
	return r, nil
}

// written returns the statement whose node n writes.
func (b *Binder) written(tag string, n logical.Node, r returned) *bound.Statement {
	st := &bound.Statement{Root: n, Out: r.out, Tag: tag, Rows: len(r.out) > 0, Writes: true}
	if r.above != nil {
		c := &sharedCTE{with: logical.With{ID: b.id(), Name: "returning", Query: n, Out: r.out}, writes: true}
		b.ctes = append(b.ctes, c)
		p := r.above(&logical.CTEScan{ID: c.with.ID, Name: c.with.Name, Alias: c.with.Name, Out: r.out})
		st.Root, st.Out = p, p.Out
	}
	return st
}
