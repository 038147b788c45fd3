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

// ViewAsTable describes a view as a table, for code that needs only its columns and triggers.
func ViewAsTable(o *schema.Object) *schema.Table {
	return &schema.Table{
		ID: schema.TableID(o.ID), Namespace: o.Namespace, Name: o.Name, Owner: o.Owner,
		Columns: o.View.Columns, Triggers: o.Triggers, Time: -1, Partitions: 1,
	}
}

// triggerRows returns the rows OLD and NEW that a WHEN condition sees.
func (b *Binder) triggerRows(t *schema.Table) []*item {
	return []*item{b.rowItem(t, "old"), b.rowItem(t, "new")}
}

// triggerCondition binds a WHEN condition over the ordinals of OLD, followed by those of NEW.
func (b *Binder) triggerCondition(t *schema.Table, tree ast.Expr) (expr.Expr, error) {
	rows := b.triggerRows(t)
	e, err := b.withoutParams().condition(tree, &scope{items: rows, entries: rows, clause: inCheck}, "WHEN")
	if err != nil {
		return nil, err
	}
	return overRow(clean(e, 0), &item{cols: slices.Concat(rows[0].cols, rows[1].cols)}), nil
}

// SetTriggerCondition checks the WHEN condition of a new trigger on t, and stores it in g.
func (b *Binder) SetTriggerCondition(t *schema.Table, g *schema.Trigger, tree ast.Expr) error {
	if refuseSubqueries(tree, inCheck) != nil {
		return sqlerr.New(sqlerr.FeatureNotSupported, "cannot use subquery in trigger WHEN condition")
	}
	e, err := b.triggerCondition(t, tree)
	if err != nil {
		return err
	}
	for _, place := range expr.Columns(e) {
		isNew, problem := place >= len(t.Columns), ""
		switch {
		case !g.ForEachRow:
			problem = "statement trigger's WHEN condition cannot reference column values"
		case !isNew && g.Events&schema.OnInsert != 0:
			problem = "INSERT trigger's WHEN condition cannot reference OLD values"
		case isNew && g.Events&schema.OnDelete != 0:
			problem = "DELETE trigger's WHEN condition cannot reference NEW values"
		case isNew && g.Timing == schema.Before && t.Columns[place-len(t.Columns)].Generated:
			problem = "BEFORE trigger's WHEN condition cannot reference NEW generated columns"
		default:
			continue
		}
		return sqlerr.New(sqlerr.InvalidObjectDefinition, "%s", problem)
	}
	uses, err := b.Store(stored.OfTrigger(t, g), tree)
	if err != nil {
		return err
	}
	// A whole row, as in OLD.* IS DISTINCT FROM NEW.*, depends on no particular column.
	for _, c := range t.Columns {
		if uses.NamesColumn(c.ID) {
			g.WhenColumns = append(g.WhenColumns, c.ID)
		}
	}
	return nil
}

// generatesLate reports whether the executor computes the generated columns of t, because a BEFORE
// trigger may change the columns that they are computed from.
func generatesLate(t *schema.Table) bool {
	return t.Partitioning == nil && hasBeforeRowTrigger(t, schema.OnInsert|schema.OnUpdate)
}

func hasBeforeRowTrigger(t *schema.Table, events schema.TriggerEvent) bool {
	return slices.ContainsFunc(t.Triggers, func(g schema.Trigger) bool {
		return g.Timing == schema.Before && g.ForEachRow && g.Firing != schema.FiresNever && g.Events&events != 0
	})
}

// Triggers returns the triggers of t that a statement with the given events can fire, or nil if
// the statement can ignore triggers. updated are the columns that it assigns.
func (b *Binder) Triggers(t *schema.Table, events schema.TriggerEvent, updated []schema.ColumnID) (*physical.Triggers, error) {
	if len(t.Triggers) == 0 {
		return nil, nil
	}
	// The writer of the table needs no privileges for what its definition names.
	access := b.Access
	defer func() { b.Access = access }()
	plan := &physical.Triggers{Instead: isView(t)}
	updated = slices.Clone(updated)
	for i, c := range t.Columns {
		if !c.Generated || events&(schema.OnInsert|schema.OnUpdate) == 0 {
			continue
		}
		e, err := b.StoredColumn(t, i)
		if err != nil {
			return nil, err
		}
		if generatesLate(t) {
			plan.Generated = append(plan.Generated, e)
		}
		// For UPDATE OF, the column counts as assigned if the statement or a trigger may change it.
		isAssigned := func(from int) bool { return slices.Contains(updated, t.Columns[from].ID) }
		if hasBeforeRowTrigger(t, schema.OnUpdate) || slices.ContainsFunc(expr.Columns(e), isAssigned) {
			updated = append(updated, c.ID)
		}
	}
	for i := range t.Triggers {
		g := &t.Triggers[i]
		fired := physical.Trigger{Index: i, Events: g.Events & events}
		if len(g.UpdateOf) > 0 && !slices.ContainsFunc(g.UpdateOf, func(id schema.ColumnID) bool { return slices.Contains(updated, id) }) {
			fired.Events &^= schema.OnUpdate
		}
		// The row triggers of a partitioned table fire as their copies in the partitions.
		if fired.Events == 0 || g.Firing == schema.FiresNever || g.ForEachRow && t.Partitioning != nil {
			continue
		}
		if g.When != "" {
			var err error
			fired.When, err = b.readExpr(stored.OfTrigger(t, g), func(b *Binder, tree ast.Expr) (expr.Expr, error) { return b.triggerCondition(t, tree) })
			if err != nil {
				return nil, err
			}
		}
		plan.List = append(plan.List, fired)
		b.noteRoutineCall()
	}
	if len(plan.List)+len(plan.Generated) == 0 {
		return nil, nil
	}
	return plan, nil
}

// eventsOf returns the events of a MERGE that needs the given privileges on its target.
func eventsOf(need schema.Privilege) (events schema.TriggerEvent) {
	for p, event := range map[schema.Privilege]schema.TriggerEvent{
		schema.Insert: schema.OnInsert, schema.Update: schema.OnUpdate, schema.Delete: schema.OnDelete,
	} {
		if need&p != 0 {
			events |= event
		}
	}
	return events
}

// hasInsteadTrigger reports whether triggers carry out a statement on a view. verb is as for target.
func hasInsteadTrigger(o *schema.Object, verb string) bool {
	event := map[string]schema.TriggerEvent{"insert into": schema.OnInsert, "update": schema.OnUpdate, "delete from": schema.OnDelete}[verb]
	return InsteadEvents(o)&event != 0
}

// InsteadEvents returns the events for which a view has INSTEAD OF triggers.
func InsteadEvents(o *schema.Object) (events schema.TriggerEvent) {
	for i := range o.Triggers {
		if o.Triggers[i].Timing == schema.InsteadOf {
			events |= o.Triggers[i].Events
		}
	}
	return events
}

// isView reports whether the target of a write is a result of ViewAsTable.
func isView(t *schema.Table) bool {
	return slices.ContainsFunc(t.Triggers, func(g schema.Trigger) bool { return g.Timing == schema.InsteadOf })
}

// viewRowsToChange is rowsToChange for a view with INSTEAD OF triggers, which is read as in a query.
func (b *Binder) viewRowsToChange(need schema.Privilege, t *schema.Table, ref *ast.TableRef, more []ast.TableExpr, sc *scope) (*changed, error) {
	qualified := *ref // so that no WITH query hides the view
	qualified.Name.Parts = []string{t.Namespace, t.Name}
	first := len(b.Access)
	rows, err := b.from([]ast.TableExpr{&qualified}, sc)
	if err != nil {
		return nil, err
	}
	c := &changed{table: t, scope: sc, item: sc.items[0], locator: b.col("locator", types.Of(types.Tid)), old: []int{}}
	// The statement needs SELECT only for the columns that it reads.
	b.Access = slices.Concat(b.Access[:first], slices.DeleteFunc(b.Access[first:], func(a *privilege.Access) bool {
		return a.Relation == schema.ObjectID(t.ID)
	}))
	c.access = b.usesTarget(t, nil, need)
	p := &logical.Project{Input: rows, Exprs: []expr.Expr{expr.Const{Value: vector.NullDatum, T: c.locator.T}}, Out: []logical.Col{c.locator}}
	for i := range c.item.cols {
		col := &c.item.cols[i]
		out := b.col(col.name, col.t)
		p.Exprs, p.Out = append(p.Exprs, col.col().Ref()), append(p.Out, out)
		col.id, c.old = out.ID, append(c.old, out.ID)
	}
	c.item.of(c.access, t.Columns)
	c.node = p
	return b.joinOthers(c, more)
}
