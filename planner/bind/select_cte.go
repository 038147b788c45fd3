package bind

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// sharedCTE is a WITH query that is bound once, whatever refers to it. Whether it
// is computed once too is known when all references are: see placeCTEs.
type sharedCTE struct {
	with logical.With // but for its Input
	// fixed: it is never put in the place of its only reference.
	fixed bool
	// writes: it runs whether or not something refers to it.
	writes bool
	// checks says that a physical.Check refers to it, and no scan does.
	checks bool
}

// share makes the bound query r of c one that all references share, unless each
// has to have its own: when it depends on the rows of a query around, or when NOT
// MATERIALIZED asks for it and that changes no result.
func (b *Binder) share(c *cteScope, r result) {
	_, query := c.cte.Stmt.(ast.Query)
	volatile := logical.Volatile(r.node) || locksRows(r.node)
	m := c.cte.Materialized
	switch {
	case len(logical.Free(r.node)) > 0 || readsWork(r.node, nil):
		return
	case query && m != nil && !*m && !volatile && !c.recursive:
		return
	}
	c.shared = &sharedCTE{
		with:   logical.With{ID: b.id(), Name: c.cte.Name, Query: r.node, Out: r.cols},
		fixed:  volatile || m != nil && *m,
		writes: !query,
	}
	c.shared.with.IsOpen = query && !c.shared.fixed && !c.recursive
	b.ctes = append(b.ctes, c.shared)
}

// scanCTE returns a scan of a shared query: the first with the query's own ids, so
// that the query can stand in its place, and others with fresh ones.
func (b *Binder) scanCTE(c *cteScope, alias string) *logical.CTEScan {
	w := &c.shared.with
	s := &logical.CTEScan{ID: w.ID, Name: w.Name, Alias: alias, Out: w.Out, HasAtMostOneRow: atMostOne(w.Query)}
	if !c.shared.writes { // a query that writes runs whether or not it is scanned
		s.Effect = logical.EffectOf(w.Query)
	}
	if c.scanned {
		s.Out = b.renewed(w.Out)
	}
	c.scanned = true
	return s
}

// scanTwice turns an uncorrelated subquery into a WITH query and returns two scans of it.
func (b *Binder) scanTwice(r result) (scans [2]result) {
	w := logical.With{ID: b.id(), Name: "subquery", Query: r.node, Out: r.cols}
	b.ctes = append(b.ctes, &sharedCTE{with: w})
	for i := range scans {
		s := &logical.CTEScan{ID: w.ID, Name: w.Name, Out: b.renewed(w.Out), Effect: logical.EffectOf(r.node), IsSubquery: true}
		scans[i] = result{s, s.Out}
	}
	return scans
}

// placeCTEs puts the WITH queries of a statement above root, in the order of their
// dependence: those that PostgreSQL computes once (referred to more than once,
// MATERIALIZED, volatile) and those that write. One that is referred to
// once otherwise takes the place of its reference.
func (b *Binder) placeCTEs(root logical.Node) logical.Node {
	scans := map[int]int{}
	countScans(root, scans)
	for i := len(b.ctes) - 1; i >= 0; i-- { // later ones refer to earlier ones
		if c := b.ctes[i]; c.writes || c.checks || scans[c.with.ID] > 0 {
			countScans(c.with.Query, scans)
		}
	}
	inline := map[int]*logical.With{}
	var kept []*sharedCTE
	for _, c := range b.ctes {
		switch n := scans[c.with.ID]; {
		case c.writes || c.checks || n > 1 || n == 1 && c.fixed:
			c.with.Query = inlineCTEs(c.with.Query, inline)
			kept = append(kept, c)
		case n == 1:
			inline[c.with.ID] = &logical.With{Query: inlineCTEs(c.with.Query, inline), Out: c.with.Out}
		}
	}
	root = inlineCTEs(root, inline)
	for i := len(kept) - 1; i >= 0; i-- {
		w := kept[i].with
		w.Input = root
		root = &w
	}
	return root
}

func countScans(n logical.Node, scans map[int]int) {
	if s, ok := n.(*logical.CTEScan); ok {
		scans[s.ID]++
	}
	for _, in := range n.Inputs() {
		countScans(in, scans)
	}
}

// inlineCTEs replaces the scans of the queries in inline.
func inlineCTEs(n logical.Node, inline map[int]*logical.With) logical.Node {
	if s, ok := n.(*logical.CTEScan); ok {
		w := inline[s.ID]
		if w == nil {
			return n
		}
		if len(s.Out) == 0 || s.Out[0].ID == w.Out[0].ID {
			return w.Query
		}
		p := &logical.Project{Input: w.Query, Out: s.Out} // the first scan was in a query that nobody reads
		for _, c := range w.Out {
			p.Exprs = append(p.Exprs, c.Ref())
		}
		return p
	}
	in := n.Inputs()
	if len(inline) == 0 || len(in) == 0 {
		return n
	}
	out, changed := make([]logical.Node, len(in)), false
	for i, c := range in {
		out[i] = inlineCTEs(c, inline)
		changed = changed || out[i] != c
	}
	if !changed {
		return n
	}
	return n.With(out)
}

// readsWork reports whether n's tree reads the working table of a recursive query
// around it; inside are those that are part of it.
func readsWork(n logical.Node, inside []int) bool {
	switch n := n.(type) {
	case *logical.Recursive:
		inside = append(inside[:len(inside):len(inside)], n.ID)
	case *logical.WorkTable:
		for _, id := range inside {
			if id == n.ID {
				return false
			}
		}
		return true
	}
	return slices.ContainsFunc(n.Inputs(), func(in logical.Node) bool { return readsWork(in, inside) })
}

// modifyingCTE binds a data-modifying statement in WITH; its columns are those of
// RETURNING.
func (b *Binder) modifyingCTE(c *cteScope) (result, error) {
	st, err := b.inModifyingCTE(c).Statement(c.cte.Stmt)
	if err != nil {
		return result{}, err
	}
	return result{st.Root, st.Out}, nil
}

// mayWrite checks that a data-modifying statement stands where one may. recursive says that
// it refers to itself.
func (b *Binder) mayWrite(c ast.CTE, recursive bool, sc *scope) error {
	switch {
	case sc.parent != nil || b.around != nil || b.viewing != nil && !b.viewing.record && b.Refreshing == 0:
		return sqlerr.New(sqlerr.FeatureNotSupported, "WITH clause containing a data-modifying statement must be at the top level").At(c.Pos)
	case recursive:
		return sqlerr.New(sqlerr.InvalidRecursion, "recursive query \"%s\" must not contain data-modifying statements", c.Name).At(c.Pos)
	}
	return nil
}

// visibleCTEs returns the WITH queries that a data-modifying statement in WITH sees;
// nil for a statement of its own.
func (b *Binder) visibleCTEs() *cteScope {
	if b.around == nil {
		return nil
	}
	return b.around.parent
}

// HasWritingCTEs reports whether the statement has a data-modifying WITH query.
func (b *Binder) HasWritingCTEs() bool {
	return slices.ContainsFunc(b.ctes, func(c *sharedCTE) bool { return c.writes })
}

// locksRows reports whether n's tree has FOR UPDATE or one of its relatives.
func locksRows(n logical.Node) bool {
	_, ok := n.(*logical.Lock)
	return ok || slices.ContainsFunc(n.Inputs(), locksRows)
}
