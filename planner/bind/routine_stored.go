package bind

import (
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// The names in a quoted body of a function are resolved each time that it is inlined. Many
// statements can therefore change what it computes: a new overload, a renamed schema, field or enum
// label, or a type that is dropped and created again. Instead of giving each of them a rule, this
// file binds the bodies before and after a change of the catalog and compares the results.

// CheckStoredCalls refuses a change of the catalog after which a function would compute other values
// for an index, a generated column or a continuous aggregate. The options differ in their catalogs.
func CheckStoredCalls(before, after resolve.Options) error {
	if !before.View.HasObjects(schema.FunctionObject) {
		return nil
	}
	compare := func(user string, bindUser func(b *Binder) error) error {
		if before.Check != nil {
			if err := before.Check(); err != nil {
				return err
			}
		}
		was, err := inlinedBodies(before, bindUser)
		if err != nil {
			return nil //nolint:nilerr // A user that is already broken must not block the change that repairs it.
		}
		if now, err := inlinedBodies(after, bindUser); err == nil && now == was {
			return nil
		}
		return sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot change what a function means while %s depends on it", user).
			WithDetail("The function's body names something that this statement renames, drops or hides.").
			WithHint("Drop %s, make the change, and create it again.", user)
	}
	callsFunction := func(list []schema.Dependency) bool {
		return slices.ContainsFunc(list, func(d schema.Dependency) bool {
			o := before.View.ObjectByID(d.ID)
			return o != nil && o.Function != nil
		})
	}
	for _, o := range before.View.Rollups() {
		// A new query makes all buckets stale that are not frozen.
		if now := after.View.ObjectByID(o.ID); !callsFunction(o.Depends) || now == nil || now.Rollup().Revision != o.Rollup().Revision {
			continue
		}
		if err := compare("continuous aggregate "+format.Ident(o.Name), func(b *Binder) error {
			_, err := b.inRollupAnalysis(false).viewQuery(b.View().ObjectByID(o.ID), nil, &scope{})
			return err
		}); err != nil {
			return err
		}
	}
	for _, t := range before.View.TablesWithDerivedValues() {
		// A rewrite of the table has computed its stored values again.
		changed := after.View.TableByID(t.ID)
		if changed == nil || changed.Storage() != t.Storage() {
			continue
		}
		for _, x := range t.Indexes {
			isOther := func(y schema.Index) bool { return y.ID != x.ID }
			if !callsFunction(x.Depends) || !slices.ContainsFunc(changed.Indexes, func(y schema.Index) bool { return !isOther(y) }) {
				continue
			}
			if err := compare("index "+format.Ident(x.Name), func(b *Binder) error {
				only := b.View().TableByID(t.ID).Clone()
				only.Indexes = slices.DeleteFunc(only.Indexes, isOther)
				_, err := b.derivedOf(only, b.rowItem(only, ""))
				return err
			}); err != nil {
				return err
			}
		}
		for _, c := range t.Columns {
			if !c.Generated || !callsFunction(c.Depends) {
				continue
			}
			if i := changed.ColumnByID(c.ID); i < 0 || !changed.Columns[i].Generated {
				continue
			}
			user := fmt.Sprintf("column %s of table %s", format.Ident(c.Name), format.Ident(t.Name))
			if err := compare(user, func(b *Binder) error { return b.bindGenerated(b.View().TableByID(t.ID), c.ID) }); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *Binder) bindGenerated(t *schema.Table, id schema.ColumnID) error {
	_, err := b.StoredColumn(t, t.ColumnByID(id))
	return err
}

// inlinedBodies runs bindUser, and returns a description of the function bodies that it has inlined.
func inlinedBodies(o resolve.Options, bindUser func(*Binder) error) (string, error) {
	b := newDescriber(o)
	err := bindUser(b)
	return b.described.String(), err
}

// describeBody adds the bound body of a function to b.described. The description has no names, so
// that a rename which the body does not notice leaves it unchanged.
func (b *Binder) describeBody(o *schema.Object, in inlinedExpr) {
	fmt.Fprintln(b.described, "function", o.ID)
	if in.body == nil {
		return
	}
	expr.Walk(in.body, func(x expr.Expr) bool {
		fmt.Fprintf(b.described, "%T %d %d ", x, x.Type().OID(), x.Type().Mod)
		switch x := x.(type) {
		case expr.Call:
			fmt.Fprintln(b.described, x.Func)
		case expr.Const:
			fmt.Fprintf(b.described, "%#v\n", x.Value)
		case expr.Column:
			fmt.Fprintln(b.described, slices.IndexFunc(in.params, func(p logical.Col) bool { return p.ID == x.Index }))
		}
		return true
	})
}
