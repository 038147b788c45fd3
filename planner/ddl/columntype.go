package ddl

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// alterColumnType binds ALTER COLUMN TYPE. Where stored rows do not read the same under
// the new type, or may not fit it, they are written anew.
func (b *binder) alterColumnType(c *bound.Change, t *schema.Table, i int, a *ast.AlterAction) error {
	col := &t.Columns[i]
	old := b.altered.old
	was := old.ColumnByID(col.ID)
	switch {
	case was < 0:
		return sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", col.Name, t.Name)
	case old.Columns[was].Type != col.Type || b.altered.values[col.ID] != nil:
		return sqlerr.New(sqlerr.FeatureNotSupported, "cannot alter type of column \"%s\" twice", col.Name)
	case col.Generated && a.Expr != nil:
		return sqlerr.New(sqlerr.InvalidColumnDefinition, "cannot specify USING when altering type of generated column").
			WithDetail("Column \"%s\" is a generated column.", col.Name)
	}
	def, err := b.columnDef(t, ast.ColumnDef{Name: col.Name, Type: a.Type, Collation: a.Collation})
	if err != nil {
		return resolve.WithoutPosition(err)
	}
	if _, serial := serialType(a.Type); serial {
		return sqlerr.New(sqlerr.UndefinedObject, "type \"%s\" does not exist", a.Type.Name.Parts[0])
	}
	value, err := b.transformed(old, was, def.Type, a)
	if err != nil {
		return err
	}
	if err := b.retypable(c, t, i, a.Expr == nil && widens(col.Type, def.Type, t.Time == i)); err != nil {
		return err
	}
	if b.keepsArchiveHistory(old) {
		using := value
		if a.Expr == nil {
			using = expr.Column{Index: was, T: col.Type}
		}
		col.Conversions = append(col.Conversions, b.conversionOf(using, was, def.Type)...)
	}
	change := b.retypingOf(t, i)
	// Without USING, a column of a domain has passed that domain's checks already.
	keepsRows := a.Expr == nil && col.Type == def.Type || change.keepsValues(col.Type, def.Type) && change.isUnchangedColumn(value, was)
	if err := b.retypeValue(c, t, i, def.Type); err != nil {
		return err
	}
	if t.Time == i && !keepsRows {
		var unit int64
		err = b.layOut(b.altered, func() {
			// The unit is unknown if the column had none before, or an unknown one.
			t.UnitUnknown = unit != 0 && (t.TimeUnit == 0 || t.UnitUnknown)
			col.Type, t.TimeUnit = def.Type, unit
		}, func() (err error) {
			unit, err = retimed(t, def.Type, a.Pos)
			return err
		})
		if err != nil {
			return err
		}
	}
	col.Type, col.Collation = def.Type, def.Collation
	if err := b.rebind(t, i); err != nil {
		return err
	}
	if !keepsRows {
		b.altered.values[col.ID], b.altered.anew = idColumns(old, value), true
	}
	return nil
}

// transformed is the value of column i under its new type, over the ordinals of t: that
// of USING, or the old one.
func (b *binder) transformed(t *schema.Table, i int, to types.Type, a *ast.AlterAction) (expr.Expr, error) {
	col := &t.Columns[i]
	tree := a.Expr
	if tree == nil {
		tree = &ast.ColumnRef{Parts: []string{col.Name}}
	}
	e, err := b.TransformExpr(tree, t)
	if err != nil {
		return nil, err
	}
	r, ok, err := b.Coerce(e, to, function.Assignment, -1)
	switch {
	case err != nil:
		return nil, err
	case !ok && a.Expr != nil:
		return nil, sqlerr.New(sqlerr.DatatypeMismatch, "result of USING clause for column \"%s\" cannot be cast automatically to type %s", col.Name, to.Plain()).
			WithHint("You might need to add an explicit cast.")
	case !ok && col.Generated:
		return nil, sqlerr.New(sqlerr.DatatypeMismatch, "column \"%s\" cannot be cast automatically to type %s", col.Name, to.Plain())
	case !ok:
		return nil, sqlerr.New(sqlerr.DatatypeMismatch, "column \"%s\" cannot be cast automatically to type %s", col.Name, to.Plain()).
			WithHint("You might need to specify \"USING %s::%s\".", format.Ident(col.Name), to)
	}
	return r, nil
}

// retimed returns the unit of the time column of t under a new type.
func retimed(t *schema.Table, to types.Type, pos int) (unit int64, err error) {
	switch to.ID {
	case types.Date, types.Timestamp, types.Timestamptz:
		return 0, nil
	case types.Int2, types.Int4, types.Int8:
		if t.TimeUnit == 0 && t.Retention != 0 { // with a wrong guess all rows would expire
			return 0, sqlerr.NotSupported("type %s of the time column \"%s\" of a table with a retention", to, t.Columns[t.Time].Name).At(pos)
		}
		return cmp.Or(t.TimeUnit, 1), nil // 1 stands in for an unknown unit
	default:
		return 0, sqlerr.NotSupported("type %s of the time column \"%s\"", to, t.Columns[t.Time].Name).At(pos)
	}
}

// retypable refuses a column whose type others rely on. Continuous aggregates can follow if it is widened.
func (b *binder) retypable(c *bound.Change, t *schema.Table, i int, isWidened bool) error {
	col := &t.Columns[i]
	for _, o := range bind.StoredQueries(c.View) {
		switch {
		case !slices.Contains(o.Depends, schema.Dependency{ID: schema.ObjectID(t.ID), Column: col.ID}):
		case o.Rollup() == nil:
			return errUsedByView(b.DescribeObject(o), col.Name)
		case !isWidened:
			return errUsedByView(b.DescribeObject(o), col.Name).WithHint("A continuous aggregate follows only a change to a wider type, without USING.")
		default:
			b.altered.rollups = append(b.altered.rollups, o)
		}
	}
	for _, o := range c.View.Objects(schema.FunctionObject) {
		if slices.Contains(o.Depends, schema.Dependency{ID: schema.ObjectID(t.ID), Column: col.ID}) {
			return sqlerr.New(sqlerr.FeatureNotSupported, "cannot alter type of a column used by a function or procedure").
				WithDetail("%s depends on column \"%s\"", b.DescribeObject(o), col.Name)
		}
	}
	if err := b.checkNoTriggerNames(t, col); err != nil {
		return err
	}
	if err := b.checkNoPolicyReads(t, col); err != nil {
		return err
	}
	generated, err := b.generatedFrom(t, i)
	if err == nil && len(generated) > 0 {
		err = sqlerr.New(sqlerr.FeatureNotSupported, "cannot alter type of a column used by a generated column").
			WithDetail("Column \"%s\" is used by generated column \"%s\".", col.Name, t.Columns[generated[0]].Name)
	}
	return err
}

func errUsedByView(view, column string) *sqlerr.Error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "cannot alter type of a column used by a view or rule").
		WithDetail("rule _RETURN on %s depends on column \"%s\"", view, column)
}

// retypeValue checks that the default of column i, which has its old type, can become
// to, and gives its identity sequence that type.
func (b *binder) retypeValue(c *bound.Change, t *schema.Table, i int, to types.Type) error {
	col := &t.Columns[i]
	if col.Identity != schema.NoIdentity {
		kind, ok := sequenceTypeOf(to.ID)
		if !ok {
			return sqlerr.New(sqlerr.InvalidParameterValue, "identity column type must be smallint, integer, or bigint")
		}
		if o := c.ObjectByID(col.Sequence); o != nil {
			as := ast.SequenceOption{Kind: "AS", Type: ast.TypeName{Name: ast.Name{Parts: []string{kind.name}}}}
			return sequenceOptions(c.Object(o).Sequence, []ast.SequenceOption{as}, to.ID, false)
		}
	}
	if col.Generated || col.Default == "" {
		return nil
	}
	e, err := b.StoredColumn(t, i)
	if err != nil {
		return bind.AsDefaultError(err)
	}
	if _, ok, err := b.Coerce(e, to, function.Assignment, -1); err != nil || !ok {
		return sqlerr.New(sqlerr.DatatypeMismatch, "default for column \"%s\" cannot be cast automatically to type %s", col.Name, to.Plain())
	}
	return nil
}

// rebind checks that what names column i can do with its new type.
func (b *binder) rebind(t *schema.Table, i int) error {
	if t.Columns[i].Generated {
		e, err := b.StoredColumn(t, i)
		if err != nil {
			return err
		}
		if !bind.IsImmutable(e) {
			return sqlerr.New(sqlerr.InvalidObjectDefinition, "generation expression is not immutable")
		}
	}
	if err := b.chooseOverloadsAgain(t); err != nil {
		return err
	}
	if slices.Contains(t.Key, i) {
		if err := bind.CheckKeyType(t.Columns[i].Type); err != nil {
			return err
		}
	}
	for k := range t.Indexes {
		x := &t.Indexes[k]
		if key := slices.Index(x.Columns(), i); key >= 0 {
			if err := checkKeyOfIndex(x, key, t.Columns[i].Type); err != nil {
				return err
			}
		}
	}
	if err := b.retypeKeys(t); err != nil {
		return err
	}
	_, err := b.TableChecks(t)
	return err
}

// chooseOverloadsAgain redefines the checks and indexes of t whose functions do not accept the new
// type of a column. As in PostgreSQL, other overloads may then take their place.
func (b *binder) chooseOverloadsAgain(t *schema.Table) error {
	var definitions [][]stored.Text
	for i := range t.Checks {
		definitions = append(definitions, []stored.Text{stored.OfCheck(t, &t.Checks[i])})
	}
	for i := range t.Indexes {
		definitions = append(definitions, stored.OfIndex(t, &t.Indexes[i]))
	}
	analyzer := bind.Analyzer{Options: b.Options, IsNew: true}
	analyzer.Options.SearchPath = []string{"pg_catalog"}
	isBroken := func(text stored.Text) bool { _, err := b.analyze(text); return err != nil }
	for _, texts := range definitions {
		if !slices.ContainsFunc(texts, isBroken) {
			// The text spells out its implicit casts, which depend on the column's type.
			for _, text := range texts {
				if _, err := (bind.Analyzer{Options: b.Options, IsRetyped: true}).Fix(text); err != nil {
					return err
				}
			}
			continue
		}
		*texts[0].Depends = nil
		for _, text := range texts {
			uses, err := analyzer.Fix(text)
			if err == nil && text.Kind == stored.Index {
				_, err = b.bindDerived(text.Depends, mutableIndex("expression"), func(b *bind.Binder) (expr.Expr, error) { return b.NewIndexKey(uses.Tree.Expr, t) })
			}
			if err != nil {
				return resolve.WithoutPosition(err)
			}
		}
	}
	return nil
}

// retypeKeys gives the expressions that are keys of indexes the types that they have now.
func (b *binder) retypeKeys(t *schema.Table) error {
	derived, err := b.IndexExprs(t)
	if err = cmp.Or(err, checkInlined(derived)); err != nil {
		return resolve.WithoutPosition(err)
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.Unbuilt != "" {
			if err := b.retypeUnbuilt(t, x); err != nil {
				return err
			}
			continue
		}
		for k := range x.Keys {
			if x.Keys[k].Column >= 0 {
				continue
			}
			x.Keys[k].Type = derived[0].Type()
			if err := checkKeyOfIndex(x, k, x.Keys[k].Type); err != nil {
				return err
			}
			derived = derived[1:]
		}
		if x.Predicate != "" {
			derived = derived[1:]
		}
	}
	return nil
}
