package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// upsertClause is the ON CONFLICT that Cockroach's UPSERT stands for: all columns
// that the statement names get new values. nil when the table has no primary key.
func upsertClause(t *schema.Table, cols []int) *ast.OnConflict {
	if len(t.PrimaryKey()) == 0 {
		return nil
	}
	c := &ast.OnConflict{}
	for _, o := range t.PrimaryKey() {
		c.Target = append(c.Target, &ast.ColumnRef{Parts: []string{t.Columns[o].Name}})
	}
	for _, o := range cols {
		if slices.Contains(t.PrimaryKey(), o) {
			continue
		}
		name := t.Columns[o].Name
		c.Update = append(c.Update, ast.Assignment{
			Cols: []ast.Name{{Parts: []string{name}}}, Value: &ast.ColumnRef{Parts: []string{"excluded", name}},
		})
	}
	c.Nothing = len(c.Update) == 0
	return c
}

// AnyPrimaryKey names the primary key of any table in ON CONFLICT ON CONSTRAINT … DO NOTHING. Unlike
// the key's own name, it needs no SELECT privilege. It reveals only whether a key exists, as the error
// of a plain INSERT does. Line protocol and remote write use it for roles that may only insert.
const AnyPrimaryKey = "fasti.primary_key"

// arbiters finds the unique indexes that an ON CONFLICT clause names, 0 standing for
// the row key. What the clause names is read by access.
func (b *Binder) arbiters(t *schema.Table, access *privilege.Access, c *ast.OnConflict, alias string) ([]schema.TableID, error) {
	if c.Constraint != "" {
		if c.Constraint == t.KeyName && len(t.PrimaryKey()) > 0 {
			for _, o := range t.PrimaryKey() {
				access.Reads(t.Columns[o].ID)
			}
			return []schema.TableID{0}, nil
		}
		if x := t.IndexNamed(c.Constraint); x != nil && x.Constraint {
			for _, o := range stored.KeyColumns(t, x) {
				access.Reads(t.Columns[o].ID)
			}
			return []schema.TableID{t.Enforcer(x.ID)}, nil
		}
		if c.Constraint == AnyPrimaryKey && c.Nothing && len(t.PrimaryKey()) > 0 {
			return []schema.TableID{0}, nil
		}
		return nil, sqlerr.New(sqlerr.UndefinedObject, "constraint \"%s\" for table \"%s\" does not exist", c.Constraint, t.Name)
	}
	var ids []schema.TableID
	if c.Target == nil {
		if len(t.Key) > 0 {
			ids = append(ids, 0)
		}
		for i := range t.Indexes {
			if x := &t.Indexes[i]; x.Unique && x.State == schema.IndexReady {
				ids = append(ids, x.ID)
			}
		}
		return ids, nil
	}
	var cols []int
	var exprs []expr.Expr
	it := b.rowItem(t, alias)
	seen := it.readable(access, t)
	for _, e := range c.Target {
		ref, ok := e.(*ast.ColumnRef)
		if !ok {
			x, err := b.indexExpr(e, seen)
			if err != nil {
				return nil, err
			}
			exprs = append(exprs, x)
			continue
		}
		o := t.Column(ref.Parts[0])
		if o < 0 {
			return nil, b.missingColumn(t, alias, ref)
		}
		access.Reads(t.Columns[o].ID)
		if !slices.Contains(cols, o) {
			cols = append(cols, o)
		}
	}
	var where []expr.Expr
	if c.Where != nil {
		cond, err := b.indexPredicate(c.Where, seen)
		if err != nil {
			return nil, err
		}
		where = logical.Conjuncts(nil, cond)
	}
	derived, err := b.derivedOf(t, it)
	if err != nil {
		return nil, err
	}
	if len(t.Key) > 0 && len(exprs) == 0 && sameOrdinals(t.Key, cols) {
		ids = append(ids, 0)
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique && x.State == schema.IndexReady && inferred(t, x, derived, cols, exprs, where) {
			ids = append(ids, x.ID)
		}
	}
	if len(ids) == 0 && b.naming == nil { // pg_dump creates a function before the indexes that its body needs
		return nil, errNoArbiter()
	}
	return ids, nil
}

func errNoArbiter() error {
	return sqlerr.New(sqlerr.InvalidColumnReference, "there is no unique or exclusion constraint matching the ON CONFLICT specification")
}

// inferred reports whether the target of ON CONFLICT, columns and expressions and the
// conjuncts of its WHERE, stands for an index of t; derived is what schema.Table.Derived
// lists.
func inferred(t *schema.Table, x *schema.Index, derived []expr.Expr, cols []int, exprs, where []expr.Expr) bool {
	places, predicate := t.Places(x)
	if predicate >= 0 && !logical.Implies(where, derived[predicate-len(t.Columns)]) {
		return false
	}
	var named []int
	var computed []expr.Expr
	for i, p := range stored.KeyColumns(t, x) {
		if p >= 0 {
			if !slices.Contains(named, p) {
				named = append(named, p)
			}
			continue
		}
		computed = append(computed, derived[places[i]-len(t.Columns)])
	}
	exprs = slices.Clone(exprs)
	for i, e := range exprs {
		exprs[i] = StoredKey(x, e)
	}
	return sameOrdinals(named, cols) && within(computed, exprs) && within(exprs, computed)
}

// within reports whether every one of a is one of b.
func within(a, b []expr.Expr) bool {
	return !slices.ContainsFunc(a, func(x expr.Expr) bool {
		return !slices.ContainsFunc(b, func(y expr.Expr) bool { return expr.Equal(x, y) })
	})
}

// missingColumn is the error for a column in the target of ON CONFLICT, with the
// hints that any other reference to it would get.
func (b *Binder) missingColumn(t *schema.Table, alias string, ref *ast.ColumnRef) error {
	it := b.rowItem(t, alias)
	_, err := b.bind(ref, &scope{items: []*item{it}, entries: []*item{it}})
	return err
}

// sameOrdinals reports whether two lists without repetitions have the same elements.
func sameOrdinals(a, b []int) bool {
	if len(a) != len(b) {
		return false
	}
	return !slices.ContainsFunc(a, func(o int) bool { return !slices.Contains(b, o) })
}

// onConflictNothing drops the rows of n that collide.
func (b *Binder) onConflictNothing(n logical.Node, t *schema.Table, ids []int, arbiters []schema.TableID, checks []physical.Check) (logical.Node, error) {
	if len(arbiters) == 0 && t.Partitioning == nil {
		return n, nil
	}
	derived, err := b.IndexExprs(t)
	return &logical.Conflict{Input: n, Table: t, Derived: derived, Checks: checks, Row: ids, Arbiters: arbiters}, err
}

// onConflictUpdate makes of the rows of n, with the columns of excluded, those that
// are stored, with the columns of row: a new row as it is, and of one that collides
// the row in its way with what SET says. Rows for which WHERE is not TRUE are dropped. removed
// becomes their xmax.
func (b *Binder) onConflictUpdate(n logical.Node, t *schema.Table, v *through, access *privilege.Access, c *ast.OnConflict, arbiters []schema.TableID, checks []physical.Check, excluded, row, replaced *item, removed itemCol, ctes *scope) (*logical.Upsert, error) {
	derived, err := b.IndexExprs(t)
	if err != nil {
		return nil, err
	}
	old := b.rowItem(t, "")
	old.name, old.namespace, old.table = row.name, row.namespace, row.table
	old.of(access, t.Columns)
	access.Need |= schema.Update
	for w := v; w != nil; w = w.below {
		w.access.Need |= schema.Update
	}
	conflict := &logical.Conflict{
		Input: n, Table: t, Derived: derived, Checks: checks, Arbiters: arbiters, Update: true, Locator: b.col("locator", types.Of(types.Tid)),
	}
	for i := range t.Columns {
		conflict.Row = append(conflict.Row, excluded.cols[i].id)
		conflict.Old = append(conflict.Old, logical.Col{ID: old.cols[i].id, Name: t.Columns[i].Name, T: t.Columns[i].Type})
		conflict.Ordinals = append(conflict.Ordinals, i)
	}
	seen, err := b.seen(v, old)
	if err != nil {
		return nil, err
	}
	seen.name, seen.namespace, seen.table = row.name, row.namespace, row.table
	proposed, err := b.seen(v, excluded)
	if err != nil {
		return nil, err
	}
	proposed.name, proposed.namespace = excluded.name, excluded.namespace
	sc := &scope{items: []*item{seen, proposed}, entries: []*item{seen, proposed}, ctes: ctes.ctes}
	isNew := expr.IsNull{X: conflict.Locator.Ref()}
	security, err := b.rowSecurityOf(t, v)
	if err != nil {
		return nil, err
	}
	collides := expr.IsNull{X: conflict.Locator.Ref(), Not: true}
	node, err := security.checkStoredRows(conflict, old, "new row", rowClass{collides, security.storedRowTests(schema.Update | schema.Select), schema.OnUpdate})
	if err != nil {
		return nil, err
	}

	var subs []attachment
	ssc := sc.in(inSet)
	ssc.scalars = &subs
	ssc = ssc.unless(isNew, true)
	values, places := make([]expr.Expr, len(t.Columns)), make([]int, len(t.Columns))
	for _, a := range c.Update {
		if err := b.assignment(a, t, ssc, values, places); err != nil {
			return nil, err
		}
	}
	for i, v := range values {
		if v == nil {
			continue
		}
		access.Updated = append(access.Updated, t.Columns[i].ID)
		if values[i], err = b.AssignTo(v, t, i, places[i]); err != nil {
			return nil, err
		}
	}
	v.written(&privilege.Access{Updated: access.Updated})
	// The write would lock the row too, but only after a condition or a constraint has judged a version that may be outdated.
	if c.UpdateIf != nil || len(t.Checks) > 0 {
		conflict.Lock = strengthOfSet(t, values)
	}
	if c.UpdateIf != nil {
		var tests []attachment
		wsc := sc.in(inWhere)
		wsc.scalars = &tests
		cond, err := b.condition(c.UpdateIf, wsc.unless(isNew, true), "WHERE")
		if err != nil {
			return nil, err
		}
		if node, err = attach(node, tests, sc, nil); err != nil {
			return nil, err
		}
		node = &logical.Filter{Input: node, Conds: []expr.Expr{expr.Case{
			Whens: []expr.When{{Cond: isNew, Then: expr.Const{Value: vector.BoolDatum(true), T: expr.Bool}}},
			Else:  clean(cond, sc.level), T: expr.Bool,
		}}}
	}
	node, err = attach(node, subs, sc, nil)
	if err != nil {
		return nil, err
	}
	u := &logical.Upsert{Table: t, Locator: conflict.Locator.ID}
	p := &logical.Project{Input: node, Exprs: []expr.Expr{conflict.Locator.Ref()}, Out: []logical.Col{conflict.Locator}}
	// PostgreSQL locks the rows that it changes here before it does, which their xmax tells.
	p.Exprs = append(p.Exprs, expr.Case{Whens: []expr.When{{Cond: isNew, Then: notRemoved()}}, Else: ownXID(), T: removed.t})
	p.Out = append(p.Out, removed.col())
	if replaced != nil {
		p.Exprs, p.Out = append(p.Exprs, conflict.Locator.Ref()), append(p.Out, replaced.present.col())
		for i, c := range replaced.cols {
			p.Exprs, p.Out = append(p.Exprs, conflict.Old[i].Ref()), append(p.Out, c.col())
		}
	}
	for i, col := range t.Columns {
		proposed := expr.Column{Index: excluded.cols[i].id, T: col.Type}
		var kept expr.Expr = expr.Column{Index: old.cols[i].id, T: col.Type}
		if values[i] != nil {
			kept = clean(values[i], sc.level)
		}
		var v expr.Expr = expr.Case{Whens: []expr.When{{Cond: isNew, Then: proposed}}, Else: kept, T: col.Type}
		if k, ok := kept.(expr.Column); ok && k == proposed {
			v = proposed
		}
		p.Exprs = append(p.Exprs, v)
		p.Out = append(p.Out, logical.Col{ID: row.cols[i].id, Name: col.Name, T: col.Type})
		u.Row = append(u.Row, row.cols[i].id)
	}
	if u.Input, err = b.generate(p, t, row); err != nil {
		return nil, err
	}
	if u.Triggers, err = b.Triggers(t, schema.OnInsert|schema.OnUpdate, access.Updated); err != nil {
		return nil, err
	}
	if u.Triggers != nil {
		conflict.Triggers, u.Triggers.AfterConflict = u.Triggers, true
	}
	u.Derived = conflict.Derived
	if u.Checks, err = b.rowChecks(t, v); err != nil {
		return nil, err
	}
	u.Input, err = security.checkNewRows(u.Input, u.Row, &u.Checks,
		rowClass{isNew, security.newRowTests(schema.Insert | schema.Select), schema.OnInsert}, rowClass{collides, security.newRowTests(schema.Update | schema.Select), schema.OnUpdate})
	return u, err
}

// strengthOfSet returns how a row is locked whose columns may get the values that are not nil: as in PostgreSQL
// FOR UPDATE if a foreign key could refer to one of them.
func strengthOfSet(t *schema.Table, values []expr.Expr) physical.LockStrength {
	keyed := slices.Clone(t.PrimaryKey())
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Referable() {
			for _, k := range x.Keys {
				keyed = append(keyed, k.Column)
			}
		}
	}
	if slices.ContainsFunc(keyed, func(o int) bool { return values[o] != nil }) {
		return physical.ForUpdate
	}
	return physical.NoKeyUpdate
}
