package ddl

import (
	"cmp"
	"errors"
	"reflect"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// This file keeps the meaning of stored SQL while the catalog changes; see package stored.

// dependentTexts are the stored texts that one statement may affect.
type dependentTexts struct {
	b      *binder
	change *stored.Change
	uses   []*stored.Uses
}

// analyzeDependents analyzes, in the catalog before a change, the texts that the change may affect.
func (b *binder) analyzeDependents(change *schema.Change) (*dependentTexts, error) {
	d := &dependentTexts{b: b, change: stored.Compare(b.View(), change)}
	for _, text := range d.change.Affected() {
		// A text that an earlier release has broken must not block the statement that repairs it.
		if uses, err := b.analyze(text); err == nil {
			d.uses = append(d.uses, uses)
		}
		if check := b.Options.Check; check != nil {
			if err := check(); err != nil {
				return nil, err
			}
		}
	}
	return d, nil
}

func (b *binder) analyze(text stored.Text) (*stored.Uses, error) {
	return bind.Analyzer{Options: b.Options}.Analyze(text)
}

// completeDependencies looks for dependencies that an earlier release has not recorded. If there are
// any, it gives the binder a catalog that has them, and the caller must bind the statement again.
func (d *dependentTexts) completeDependencies() (found bool, err error) {
	if !d.change.Removes {
		return false, nil
	}
	view, completed := d.b.View(), &schema.Change{}
	editor := newTextEditor(view, completed)
	for _, u := range d.uses {
		if depends := u.Depends(view); u.Text.Lacks(depends) {
			editor.edit(u.Text, func(text stored.Text) { text.AddDepends(depends) })
		}
	}
	if completed.Empty() {
		return false, nil
	}
	if view, err = view.Preview(completed); err != nil {
		return false, err
	}
	d.b.Options.View, d.b.Options.Catalog = view, previewCatalog{d.b.Options.Catalog, view}
	return true, nil
}

// previewCatalog finds the tables of a preview.
type previewCatalog struct {
	resolve.Catalog
	view *catalog.View
}

// Table implements resolve.Catalog.
func (c previewCatalog) Table(namespace, name string) (*schema.Table, bool) {
	t, virtual := c.Catalog.Table(namespace, name)
	if t == nil || virtual {
		return t, virtual
	}
	return c.view.TableByID(t.ID), false
}

// follow adds the rewritten texts to the change, or refuses a change that a text cannot follow.
func (d *dependentTexts) follow(change *schema.Change) error {
	view := d.b.View()
	if d.change.Renames && slices.ContainsFunc(d.uses, func(u *stored.Uses) bool { return len(u.Literals) > 0 }) {
		after, err := view.Preview(withoutNewParts(view, change))
		if err != nil {
			return err
		}
		values := d.b.FixedValues(after)
		d.change.PrintLiteral = func(l stored.Literal) string { return value.Text(after.LinkType(l.Type), l.Value, values) }
	}
	editor := newTextEditor(view, change)
	for _, u := range d.uses {
		old, kept := editor.find(u.Text)
		if !kept {
			continue
		}
		if err := d.checkRowShapes(u); err != nil {
			return err
		}
		sql, refs, err := u.Rewrite(d.change)
		if lost, ok := errors.AsType[stored.LostFieldError](err); ok {
			return sqlerr.NotSupported("changing column \"%s\" of %s while %s uses it as a field",
				lost.Field, d.b.DisplayName(lost.RowType.Namespace, lost.RowType.Name), d.describe(old))
		} else if cast, ok := errors.AsType[stored.RowCastError](err); ok {
			return d.errRowType(cast.RowType, old)
		} else if err != nil {
			return err
		}
		if sql == *old.SQL {
			continue
		}
		editor.edit(u.Text, func(text stored.Text) {
			text.AddDepends(u.Depends(view))
			if *text.SQL = sql; text.Refs != nil {
				*text.Refs = refs
			}
		})
	}
	return nil
}

// withoutNewParts returns a change without the descriptors and indexes that have no IDs yet.
func withoutNewParts(view *catalog.View, change *schema.Change) *schema.Change {
	known := &schema.Change{Objects: slices.DeleteFunc(slices.Clone(change.Objects), func(o *schema.Object) bool { return o.ID >= schema.NewID })}
	for _, t := range change.Tables {
		if old := view.TableByID(t.ID); old != nil {
			t = t.Clone()
			t.StorageID, t.Indexes = old.StorageID, slices.DeleteFunc(t.Indexes, func(x schema.Index) bool { return x.ID == 0 })
			known.Tables = append(known.Tables, t)
		}
	}
	return known
}

// checkRowShapes refuses to change the columns of a row type from whose rows a text has computed
// stored values.
func (d *dependentTexts) checkRowShapes(u *stored.Uses) (err error) {
	var changed *types.Def
	ast.Walk(u.Tree, func(n any) bool {
		if cast, ok := n.(*ast.Cast); ok && u.Types[&cast.Type] != nil {
			if k, ok := cast.X.(*ast.Const); !ok || k.Kind != ast.Null {
				changed = cmp.Or(changed, d.change.ReshapedIn(u.Types[&cast.Type].Type()))
			}
		}
		return true
	})
	for _, id := range u.WholeRows {
		if d.change.Reshapes(id) || d.change.RenamesColumns(id) {
			changed = d.b.View().TypeDefByID(id)
		}
	}
	if changed == nil {
		return nil
	}
	refusal := d.errRowType(changed, u.Text)
	if u.Text.Kind == stored.Index || u.Text.Kind == stored.Generated || u.Text.Object.Rollup() != nil {
		return refusal
	}
	// Those may also call a function that has the text.
	return d.b.eachDerivedDependency(true, func(called schema.Dependency, _ string) error {
		if o := u.Text.Object; o != nil && o.Function != nil && called.ID == o.ID {
			return refusal
		}
		return nil
	})
}

func (d *dependentTexts) errRowType(def *types.Def, text stored.Text) error {
	return sqlerr.NotSupported("changing the columns of %s while %s uses its row type", d.b.DisplayName(def.Namespace, def.Name), d.describe(text))
}

func (d *dependentTexts) describe(text stored.Text) string {
	if text.Object != nil {
		return d.b.DescribeObject(text.Object)
	}
	return d.b.DescribeTable(text.Table)
}

// textEditor edits the stored texts in the descriptors of a change.
type textEditor struct {
	*bound.Change
	edited map[*string]bool
}

func newTextEditor(view *catalog.View, change *schema.Change) *textEditor {
	e := &textEditor{bound.NewChange(view), map[*string]bool{}}
	e.Plan.Change = change
	for _, t := range change.Tables {
		e.Tables[t.ID] = t
	}
	for _, o := range change.Objects {
		e.Objects[o.ID] = o
	}
	return e
}

// find returns the counterpart that a text of the old catalog has after the change. It returns false
// if the statement has removed or replaced the text.
func (e *textEditor) find(old stored.Text) (stored.Text, bool) {
	var list []stored.Text
	if old.Object != nil {
		list = stored.OfObject(cmp.Or(e.Objects[old.Object.ID], old.Object))
	} else {
		list = stored.OfTable(cmp.Or(e.Tables[old.Table.ID], old.Table))
	}
	for _, text := range list {
		if text.Kind == old.Kind && *text.SQL == *old.SQL && !e.edited[text.SQL] && reflect.DeepEqual(text.Refs, old.Refs) {
			return text, true
		}
	}
	return stored.Text{}, false
}

// edit adds the descriptor of a text to the change, and calls apply with the text in that copy.
func (e *textEditor) edit(old stored.Text, apply func(stored.Text)) {
	if old.Object == nil {
		e.Table(old.Table)
	} else if o := e.Object(old.Object); o.Domain != nil {
		defer noteDomainDepends(o)
	}
	for text, ok := e.find(old); ok; text, ok = e.find(old) { // equal texts cannot be told apart
		e.edited[text.SQL] = true
		apply(text)
	}
}

// textsNameColumn reports whether one of the expressions of a table names a column.
func (b *binder) textsNameColumn(id schema.ColumnID, texts ...stored.Text) (bool, error) {
	for _, text := range texts {
		if uses, err := b.analyze(text); err != nil || uses.NamesColumn(id) {
			return err == nil, err
		}
	}
	return false, nil
}
