package ddl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// maxTriggers bounds the triggers of one relation, because their OIDs are derived from its OID.
const maxTriggers = 1000

// createTrigger binds CREATE TRIGGER.
func (b *binder) createTrigger(s *ast.CreateTrigger) (*bound.Statement, error) {
	if s.From != nil {
		return nil, sqlerr.NotSupported("FROM in CREATE CONSTRAINT TRIGGER").At(s.From.Pos)
	}
	r, err := b.triggerRelation(s.Table)
	if err != nil {
		return nil, err
	}
	g := newTrigger(s)
	if err := checkTriggerKind(r, &g); err != nil {
		return nil, err
	}
	t := r.Table
	var target privilege.Target
	if t != nil {
		target = privilege.Table(t)
	} else {
		t, target = bind.ViewAsTable(r.Object), privilege.Object(r.Object)
	}
	if have, _ := privilege.Rights(b.View(), b.User(), target); have&schema.CreateTrigger == 0 {
		return nil, privilege.Denied(r.Kind(), r.Name())
	}
	if err := setTransitionTables(r, &g, s); err != nil {
		return nil, err
	}
	if s.When != nil {
		if err := b.SetTriggerCondition(t, &g, s.When); err != nil {
			return nil, err
		}
	}
	if g.Function, err = b.triggerFunction(s.Function); err != nil {
		return nil, err
	}
	for _, name := range s.Columns {
		i := t.Column(name)
		switch {
		case i < 0:
			return nil, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name, t.Name)
		case slices.Contains(g.UpdateOf, t.Columns[i].ID):
			return nil, sqlerr.New(sqlerr.DuplicateColumn, "column \"%s\" specified more than once", name)
		}
		g.UpdateOf = append(g.UpdateOf, t.Columns[i].ID)
	}
	c := bound.NewChange(b.View())
	if err := storeTrigger(triggersOf(c, r), t, g, s.Replace); err != nil {
		return nil, err
	}
	st := c.Statement("CREATE TRIGGER")
	return st, b.passOnChanges(c, st)
}

// newTrigger returns the parts of a descriptor that need no lookup.
func newTrigger(s *ast.CreateTrigger) schema.Trigger {
	g := schema.Trigger{
		Name: s.Name, ForEachRow: s.ForEachRow, Args: s.Args, Constraint: s.Constraint, Deferrable: s.Deferrable, Deferred: s.Deferred,
	}
	for _, timing := range []schema.TriggerTiming{schema.Before, schema.InsteadOf} {
		if s.Timing == timing.String() {
			g.Timing = timing
		}
	}
	for _, event := range (^schema.TriggerEvent(0)).Split() {
		if slices.Contains(s.Events, event.String()) {
			g.Events |= event
		}
	}
	return g
}

// storeTrigger adds g to the triggers of t, or replaces the trigger of the same name.
func storeTrigger(list *[]schema.Trigger, t *schema.Table, g schema.Trigger, replace bool) error {
	old := schema.TriggerNamed(*list, g.Name)
	switch {
	case old != nil && !replace:
		return triggerTaken(g.Name, t.Name)
	case old != nil && old.Constraint:
		return sqlerr.New(sqlerr.DuplicateObject, "trigger \"%s\" for relation \"%s\" is a constraint trigger", g.Name, t.Name)
	case old != nil:
		g.ID, g.Comment = old.ID, old.Comment
		*old = g
		return nil
	case g.Constraint && HasConstraint(t, g.Name):
		return constraintTaken(t, g.Name)
	case len(*list) == maxTriggers:
		return sqlerr.New(sqlerr.ProgramLimitExceeded, "a relation can have at most %d triggers", maxTriggers)
	}
	for g.ID = 1; slices.ContainsFunc(*list, func(other schema.Trigger) bool { return other.ID == g.ID }); {
		g.ID++
	}
	*list = append(*list, g)
	sortTriggers(*list)
	return nil
}

func sortTriggers(list []schema.Trigger) {
	slices.SortFunc(list, func(a, b schema.Trigger) int { return strings.Compare(a.Name, b.Name) })
}

func triggerTaken(name, relation string) error {
	return sqlerr.New(sqlerr.DuplicateObject, "trigger \"%s\" for relation \"%s\" already exists", name, relation)
}

func missingTrigger(name, relation string) error {
	return sqlerr.New(sqlerr.UndefinedObject, "trigger \"%s\" for table \"%s\" does not exist", name, relation)
}

// triggerRelation finds a relation that can have triggers.
func (b *binder) triggerRelation(n ast.Name) (resolve.Relation, error) {
	r, err := b.LookupRelation(n)
	if err == nil {
		err = b.CheckSchemaUsage(n)
	}
	switch {
	case err != nil:
		return r, resolve.WithoutPosition(err)
	case r.Virtual:
		return r, resolve.SystemTableError(r.Name())
	case r.Object.Rollup() != nil:
		return r, sqlerr.NotSupported("a trigger on a continuous aggregate")
	case !r.Is("table") && !r.Is("view"):
		return r, sqlerr.New(sqlerr.WrongObjectType, "relation \"%s\" cannot have triggers", r.Name()).
			WithDetail("This operation is not supported for %ss.", r.Kind())
	}
	return r, nil
}

// triggersOf returns the list of triggers in the copy of a relation that the change stores.
func triggersOf(c *bound.Change, r resolve.Relation) *[]schema.Trigger {
	if r.Table != nil {
		return &c.Table(r.Table).Triggers
	}
	return &c.Object(r.Object).Triggers
}

// checkTriggerKind refuses a timing, level or event that the relation cannot have.
func checkTriggerKind(r resolve.Relation, g *schema.Trigger) error {
	wrong := func(detail string) error {
		return sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is a %s", r.Name(), r.Kind()).WithDetail("%s", detail)
	}
	isView, instead := r.Table == nil, g.Timing == schema.InsteadOf
	switch {
	case !isView && instead:
		return wrong("Tables cannot have INSTEAD OF triggers.")
	case isView && !instead && g.ForEachRow:
		return wrong("Views cannot have row-level BEFORE or AFTER triggers.")
	case isView && g.Events&schema.OnTruncate != 0:
		return wrong("Views cannot have TRUNCATE triggers.")
	case g.ForEachRow && g.Events&schema.OnTruncate != 0:
		return sqlerr.New(sqlerr.FeatureNotSupported, "TRUNCATE FOR EACH ROW triggers are not supported")
	case instead && !g.ForEachRow:
		return sqlerr.New(sqlerr.FeatureNotSupported, "INSTEAD OF triggers must be FOR EACH ROW")
	}
	return nil
}

// setTransitionTables checks the REFERENCING clause, and the clauses that exclude others.
func setTransitionTables(r resolve.Relation, g *schema.Trigger, s *ast.CreateTrigger) error {
	unsupported := func(text string) *sqlerr.Error { return sqlerr.New(sqlerr.FeatureNotSupported, "%s", text) }
	invalid := func(format string, args ...any) error {
		return sqlerr.New(sqlerr.InvalidObjectDefinition, format, args...)
	}
	switch {
	case g.Timing == schema.InsteadOf && s.When != nil:
		return unsupported("INSTEAD OF triggers cannot have WHEN conditions")
	case g.Timing == schema.InsteadOf && len(s.Columns) > 0:
		return unsupported("INSTEAD OF triggers cannot have column lists")
	}
	for _, t := range s.Transitions {
		name, word, events := &g.OldTable, "OLD", schema.OnDelete|schema.OnUpdate
		allowed := "a DELETE or UPDATE"
		if t.New {
			name, word, events, allowed = &g.NewTable, "NEW", schema.OnInsert|schema.OnUpdate, "an INSERT or UPDATE"
		}
		switch {
		case t.Row:
			return unsupported("ROW variable naming in the REFERENCING clause is not supported").
				WithHint("Use OLD TABLE or NEW TABLE for naming transition tables.")
		case r.Table == nil:
			return sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is a view", r.Name()).WithDetail("Triggers on views cannot have transition tables.")
		case g.Timing != schema.After:
			return invalid("transition table name can only be specified for an AFTER trigger")
		case g.Events&schema.OnTruncate != 0:
			return unsupported("TRUNCATE triggers with transition tables are not supported")
		case len(s.Events) > 1:
			return unsupported("transition tables cannot be specified for triggers with more than one event")
		case len(s.Columns) > 0:
			return unsupported("transition tables cannot be specified for triggers with column lists")
		case g.Events&events == 0:
			return invalid("%s TABLE can only be specified for %s trigger", word, allowed)
		case *name != "":
			return invalid("%s TABLE cannot be specified multiple times", word)
		}
		*name = t.Name
	}
	if g.OldTable != "" && g.OldTable == g.NewTable {
		return invalid("OLD TABLE name and NEW TABLE name cannot be the same")
	}
	return nil
}

// triggerFunction finds the function of a new trigger. EXECUTE is checked now, and not when the
// trigger fires.
func (b *binder) triggerFunction(n ast.Name) (schema.ObjectID, error) {
	if err := b.CheckSchemaUsage(n); err != nil {
		return 0, err
	}
	name := resolve.JoinName(n.Parts)
	o := b.FindFunction(n, nil)
	if id := routine.BuiltinTriggerID(n.Parts); o == nil && id != 0 {
		return id, nil
	}
	if o == nil {
		return 0, sqlerr.New(sqlerr.UndefinedFunction, "function %s() does not exist", name)
	}
	if have, _ := privilege.Rights(b.View(), b.User(), privilege.Object(o)); have&schema.Execute == 0 {
		return 0, privilege.Denied("function", name)
	}
	if o.Function.Result.ID != types.Trigger {
		return 0, sqlerr.New(sqlerr.InvalidObjectDefinition, "function %s must return type trigger", name)
	}
	return o.ID, nil
}

// alterTrigger binds ALTER TRIGGER, DROP TRIGGER and COMMENT ON TRIGGER.
func (b *binder) alterTrigger(s *ast.AlterTrigger) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	st := c.Statement(s.Tag)
	r, err := b.triggerRelation(s.Table)
	switch {
	case s.IfExists && isMissing(err):
		st.Notice("relation \"%s\" does not exist, skipping", resolve.JoinName(s.Table.Parts))
		return st, nil
	case err != nil:
		return nil, err
	}
	var stored []schema.Trigger
	if r.Table != nil {
		stored = r.Table.Triggers
	} else {
		stored = r.Object.Triggers
	}
	i := slices.IndexFunc(stored, func(g schema.Trigger) bool { return g.Name == s.Name })
	switch {
	case i < 0 && s.IfExists:
		st.Notice("trigger \"%s\" for relation \"%s\" does not exist, skipping", s.Name, resolve.JoinName(s.Table.Parts))
		return st, nil
	case i < 0:
		return nil, missingTrigger(s.Name, r.Name())
	case b.CheckRelationOwner(r) != nil:
		return nil, resolve.PermissionError("must be owner of relation %s", r.Name())
	}
	list := triggersOf(c, r)
	switch s.Tag {
	case "DROP TRIGGER":
		*list = slices.Delete(*list, i, i+1)
	case "COMMENT":
		(*list)[i].Comment = s.Text
	default:
		if s.Text != s.Name && schema.TriggerNamed(stored, s.Text) != nil {
			return nil, triggerTaken(s.Text, r.Name())
		}
		(*list)[i].Name = s.Text
		sortTriggers(*list)
	}
	return st, b.passOnChanges(c, st)
}

// enableTriggers applies ALTER TABLE … ENABLE or DISABLE TRIGGER to t, the copy that the change stores.
func (b *binder) enableTriggers(c *bound.Change, t *schema.Table, a *ast.AlterAction) error {
	firing := map[string]schema.TriggerFiring{
		"DISABLE TRIGGER": schema.FiresNever, "ENABLE REPLICA TRIGGER": schema.FiresOnReplica, "ENABLE ALWAYS TRIGGER": schema.FiresAlways,
	}[a.Kind]
	if a.Name != "" && schema.TriggerNamed(t.Triggers, a.Name) == nil {
		return missingTrigger(a.Name, t.Name)
	}
	for i := range t.Triggers {
		if g := &t.Triggers[i]; a.Name == "" || g.Name == a.Name {
			g.Firing = firing
		}
	}
	if a.To != "ALL" || len(t.ForeignKeys)+len(t.Referrers) == 0 {
		return nil
	}
	// PostgreSQL enforces foreign keys with internal triggers on both tables, which ALL includes.
	if !b.IsSuperuser() {
		return resolve.PermissionError("permission denied: the foreign keys of table \"%s\" are system triggers", t.Name)
	}
	disabled := firing == schema.FiresNever
	for i := range t.ForeignKeys {
		t.ForeignKeys[i].ChecksDisabled = disabled
	}
	for _, id := range t.Referrers {
		from := c.View.TableByID(id)
		if from == nil {
			continue
		}
		keys := c.Table(from).ForeignKeys
		for i := range keys {
			if keys[i].Table == t.ID {
				keys[i].ActionsDisabled = disabled
			}
		}
	}
	return nil
}

// dropTriggers takes along the triggers of a relation for which needs is true. on describes the
// object that they depend on.
func (d *dropper) dropTriggers(r resolve.Relation, on string, needs func(*schema.Trigger) bool) {
	var list []schema.Trigger
	var relation string
	if r.Table != nil {
		if changed := d.Tables[r.Table.ID]; changed != nil {
			r.Table = changed
		}
		list, relation = r.Table.Triggers, d.b.DescribeTable(r.Table)
	} else {
		list, relation = d.ObjectByID(r.Object.ID).Triggers, d.b.DescribeObject(r.Object)
	}
	kept := slices.DeleteFunc(slices.Clone(list), func(g schema.Trigger) bool {
		if !needs(&g) {
			return false
		}
		d.blocked = append(d.blocked, dependent{"trigger " + format.Ident(g.Name) + " on " + relation, on})
		return true
	})
	if len(kept) < len(list) {
		*triggersOf(d.Change, r) = kept
	}
}

// dependentTriggers takes along the triggers that need a dropped object, such as their function. It
// runs when all dropped relations are known, because their own triggers go without a notice.
func (d *dropper) dependentTriggers() {
	var relations []resolve.Relation
	for _, t := range d.tablesNeeding(d.order...) {
		if _, gone := d.gone[schema.ObjectID(t.ID)]; !gone && len(t.Triggers) > 0 {
			relations = append(relations, resolve.Relation{Table: t})
		}
	}
	for _, o := range d.View.ObjectsNeeding(schema.ViewObject, d.order...) {
		if _, gone := d.gone[o.ID]; !gone && len(o.Triggers) > 0 {
			relations = append(relations, resolve.Relation{Object: o})
		}
	}
	for _, id := range d.order {
		for _, r := range relations {
			d.dropTriggers(r, d.gone[id], func(g *schema.Trigger) (needs bool) {
				g.Needs(func(on schema.Dependency) { needs = needs || on.ID == id })
				return needs
			})
		}
	}
}

// namesColumn reports whether the definition of a trigger names a column.
func namesColumn(g *schema.Trigger, id schema.ColumnID) bool {
	return slices.Contains(g.UpdateOf, id) || slices.Contains(g.WhenColumns, id)
}

// checkNoTriggerNames refuses to change the type of a column that a trigger's definition names.
func (b *binder) checkNoTriggerNames(t *schema.Table, col *schema.Column) error {
	for i := range t.Triggers {
		if g := &t.Triggers[i]; namesColumn(g, col.ID) {
			return sqlerr.New(sqlerr.FeatureNotSupported, "cannot alter type of a column used in a trigger definition").
				WithDetail("trigger %s on %s depends on column \"%s\"", format.Ident(g.Name), b.DescribeTable(t), col.Name)
		}
	}
	return nil
}
