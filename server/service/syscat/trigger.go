package syscat

import (
	"cmp"
	"encoding/hex"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// triggerOID shares its part with the rule of a view, which has the number 0.
func triggerOID(t *schema.Table, g *schema.Trigger) uint32 {
	return derived(tableOID(t), partRule, int(g.ID))
}

// triggerConstraintOID returns the OID of a constraint trigger's row in pg_constraint, else 0.
func triggerConstraintOID(t *schema.Table, g *schema.Trigger) uint32 {
	if !g.Constraint {
		return 0
	}
	return derived(tableOID(t), partRule, 1<<10+int(g.ID))
}

// eachTrigger calls f for the triggers of all tables and views.
func (r *Reader) eachTrigger(f func(t *schema.Table, g *schema.Trigger)) {
	relations := r.userTables()
	for _, o := range r.view.Objects(schema.ViewObject) {
		if len(o.Triggers) > 0 {
			relations = append(relations, bind.ViewAsTable(o))
		}
	}
	for _, t := range relations {
		for i := range t.Triggers {
			f(t, &t.Triggers[i])
		}
	}
}

func (r *Reader) triggerRows(e *emitter) error {
	r.eachTrigger(func(t *schema.Table, g *schema.Trigger) {
		kind := int(g.Events) | [...]int{schema.After: 0, schema.Before: 2, schema.InsteadOf: 64}[g.Timing]
		if g.ForEachRow {
			kind |= 1
		}
		var inherited uint32
		if original := partition.InheritedTrigger(r.view.Parent(t), g.Name); original != nil {
			inherited = triggerOID(r.view.Parent(t), original)
		}
		var args []byte
		for _, arg := range g.Args {
			args = append(append(args, arg...), 0)
		}
		e.add(triggerOID(t, g), tableOID(t), g.Name, uint32(g.Function), kind, string("ODRA"[g.Firing]), triggerConstraintOID(t, g),
			g.Deferrable, g.Deferred, len(g.Args), numbersOf(g.UpdateOf), `\x`+hex.EncodeToString(args),
			textOrNil(g.When), textOrNil(g.OldTable), textOrNil(g.NewTable), inherited)
	})
	return nil
}

// addTriggerConstraints adds the rows of constraint triggers to pg_constraint.
func (r *Reader) addTriggerConstraints(e *emitter) {
	r.eachTrigger(func(t *schema.Table, g *schema.Trigger) {
		if g.Constraint {
			e.add(triggerConstraintOID(t, g), g.Name, r.namespaceOID(t.Namespace), "t", true, tableOID(t), 0, " ", " ", " ", true, true, nil, nil,
				g.Deferrable, g.Deferred, 0, nil, nil, nil, nil, nil, 0, true)
		}
	})
}

// addTriggerDependencies adds the rows of triggers to pg_depend.
func (r *Reader) addTriggerDependencies(e *emitter) {
	triggers, relations := r.catalogOID("pg_trigger"), r.catalogOID("pg_class")
	r.eachTrigger(func(t *schema.Table, g *schema.Trigger) {
		oid := triggerOID(t, g)
		e.add(triggers, oid, 0, r.catalogOID("pg_proc"), uint32(g.Function), 0, "n")
		e.add(triggers, oid, 0, relations, tableOID(t), 0, "a")
		for _, columns := range [][]schema.ColumnID{g.UpdateOf, g.WhenColumns} {
			for _, id := range columns {
				e.add(triggers, oid, 0, relations, tableOID(t), int(id), "n")
			}
		}
		if g.Constraint {
			e.add(r.catalogOID("pg_constraint"), triggerConstraintOID(t, g), 0, triggers, oid, 0, "i")
		}
	})
}

// triggerDefinition is pg_get_triggerdef.
func (c *call) triggerDefinition() (vector.Datum, error) {
	result := vector.NullDatum
	c.eachTrigger(func(t *schema.Table, g *schema.Trigger) {
		if triggerOID(t, g) == c.oid(0) {
			result = vector.StringDatum(c.triggerText(t, g, c.flag(1)))
		}
	})
	return result, nil
}

func (r *Reader) triggerText(t *schema.Table, g *schema.Trigger, pretty bool) string {
	words := []string{"CREATE"}
	if g.Constraint {
		words = append(words, "CONSTRAINT")
	}
	events := g.Events.String()
	if len(g.UpdateOf) > 0 {
		events = strings.Replace(events, "UPDATE", "UPDATE OF "+quoteAll(r.columnNames(tableOID(t), numbersOf(g.UpdateOf))), 1)
	}
	relation := format.Ident(t.Namespace) + "." + format.Ident(t.Name)
	if pretty {
		relation = r.relationName(tableOID(t))
	}
	words = append(words, "TRIGGER", format.Ident(g.Name), g.Timing.String(), events, "ON", relation)
	switch {
	case g.Deferred:
		words = append(words, "DEFERRABLE INITIALLY DEFERRED")
	case g.Deferrable:
		words = append(words, "DEFERRABLE INITIALLY IMMEDIATE")
	case g.Constraint:
		words = append(words, "NOT DEFERRABLE INITIALLY IMMEDIATE")
	}
	if g.OldTable != "" || g.NewTable != "" {
		words = append(words, "REFERENCING")
	}
	if g.OldTable != "" {
		words = append(words, "OLD TABLE AS", format.Ident(g.OldTable))
	}
	if g.NewTable != "" {
		words = append(words, "NEW TABLE AS", format.Ident(g.NewTable))
	}
	words = append(words, "FOR EACH", triggerLevel(g))
	if g.When != "" {
		words = append(words, "WHEN ("+laidOut(r.shown(g.When), pretty)+")")
	}
	return strings.Join(append(words, r.triggerAction(g)), " ")
}

func triggerLevel(g *schema.Trigger) string {
	if g.ForEachRow {
		return "ROW"
	}
	return "STATEMENT"
}

func (r *Reader) triggerAction(g *schema.Trigger) string {
	args := make([]string, len(g.Args))
	for i, arg := range g.Args {
		args[i] = format.String(arg)
	}
	function := cmp.Or(r.view.ObjectByID(g.Function), routine.BuiltinTrigger(g.Function))
	name := format.Ident(function.Name)
	if visible, _ := r.visible(classProc, uint32(g.Function)); !visible {
		name = format.Ident(function.Namespace) + "." + name
	}
	return "EXECUTE FUNCTION " + name + "(" + strings.Join(args, ", ") + ")"
}

// eachVisibleTrigger is eachTrigger for the relations that the user may do more with than read.
func (r *Reader) eachVisibleTrigger(f func(t *schema.Table, g *schema.Trigger)) {
	me, wanted := r.me(), allPrivileges()[1:] // without SELECT
	r.eachTrigger(func(t *schema.Table, g *schema.Trigger) {
		if r.may(me, "any_column", r.byOID("pg_class", tableOID(t)), "", wanted) {
			f(t, g)
		}
	})
}

// informationTriggerRows makes information_schema.triggers, which has a row for each event but
// TRUNCATE.
func (r *Reader) informationTriggerRows(e *emitter) error {
	type peers struct {
		table  schema.TableID
		event  schema.TriggerEvent
		timing schema.TriggerTiming
		perRow bool
	}
	order := map[peers]int{}
	r.eachVisibleTrigger(func(t *schema.Table, g *schema.Trigger) {
		var condition any
		if g.When != "" {
			condition = laidOut(r.shown(g.When), false)
		}
		for _, event := range (g.Events &^ schema.OnTruncate).Split() {
			key := peers{t.ID, event, g.Timing, g.ForEachRow}
			order[key]++
			e.add(r.database(), t.Namespace, g.Name, event.String(), r.database(), t.Namespace, t.Name, order[key], condition,
				r.triggerAction(g), triggerLevel(g), g.Timing.String(), textOrNil(g.OldTable), textOrNil(g.NewTable), nil, nil, nil)
		}
	})
	return nil
}

func (r *Reader) triggeredUpdateColumnRows(e *emitter) error {
	r.eachVisibleTrigger(func(t *schema.Table, g *schema.Trigger) {
		for _, name := range r.columnNames(tableOID(t), numbersOf(g.UpdateOf)) {
			e.add(r.database(), t.Namespace, g.Name, r.database(), t.Namespace, t.Name, name)
		}
	})
	return nil
}
