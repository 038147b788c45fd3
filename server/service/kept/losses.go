package kept

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// maxLosses bounds the names in schema.Kept.Losses, because each table of a statement stores them.
const maxLosses = 40

// lossesOf names what a change removes that fasti.undrop does not bring back. It compares descriptors instead of
// following dependencies, so it also finds what went with a function or a view. Policies come first,
// because their loss reveals rows.
func lossesOf(before *catalog.View, c *schema.Change) []string {
	var policies, others []string
	compare := func(holder string, old, now *schema.Table) {
		remaining := partsOf(now)
		for _, part := range partsOf(old) {
			switch {
			case slices.Contains(remaining, part):
			case strings.HasPrefix(part, "policy"):
				policies = append(policies, part+" of "+holder)
			default:
				others = append(others, part+" of "+holder)
			}
		}
	}
	for _, t := range c.Tables {
		if old := before.TableByID(t.ID); old != nil {
			compare(describe(t.Kind(), t.Namespace, t.Name), old, t)
		}
	}
	for _, o := range c.Objects {
		if old := before.ObjectByID(o.ID); old != nil {
			compare(describe(o.Kind.String(), o.Namespace, o.Name), asTable(old), asTable(o))
		}
	}
	for _, id := range c.Drop {
		if o := before.ObjectByID(id); o != nil && o.View != nil {
			others = append(others, describe("view", o.Namespace, o.Name))
		} else if t := before.TableByID(schema.TableID(id)); t != nil && t.Materialized != nil {
			others = append(others, describe(t.Kind(), t.Namespace, t.Name))
		}
	}
	all := slices.Concat(policies, others)
	if len(all) > maxLosses {
		all = append(all[:maxLosses:maxLosses], fmt.Sprintf("%d more", len(all)-maxLosses))
	}
	return all
}

func describe(kind, namespace, name string) string {
	return kind + " " + format.Ident(namespace) + "." + format.Ident(name)
}

// asTable returns those parts of a view or a type that tables have too.
func asTable(o *schema.Object) *schema.Table {
	t := &schema.Table{Columns: o.TypedColumns(), Triggers: o.Triggers}
	if o.Domain != nil {
		t.Checks = o.Domain.Checks
	}
	return t
}

// partsOf names the parts that CASCADE can remove from a table, except its foreign keys, which come back.
func partsOf(t *schema.Table) (parts []string) {
	add := func(kind, name string) { parts = append(parts, fmt.Sprintf("%s %q", kind, name)) }
	for _, p := range t.RowSecurity.Policies {
		add("policy", p.Name)
	}
	for _, c := range t.Columns {
		if add("column", c.Name); c.Default != "" {
			add("the default of column", c.Name)
		}
	}
	for _, k := range t.Checks {
		add("constraint", k.Name)
	}
	for _, x := range t.Indexes {
		add("index", x.Name)
	}
	for _, g := range t.Triggers {
		add("trigger", g.Name)
	}
	return parts
}
