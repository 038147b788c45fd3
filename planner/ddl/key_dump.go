package ddl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// pg_dump adds a primary key after the rows. That is too late if the key chooses the time column,
// or if a continuous aggregate groups by it. Such a table lists earlyKeyOption, with which CREATE
// TABLE creates the key under a name that ends in earlyKeyLabel. The dump's ADD CONSTRAINT then only
// gives the key its name.
const (
	earlyKeyOption = "early_key"
	earlyKeyLabel  = "unnamed_early_key"
)

// EarlyKeys knows which tables of a catalog need their primary keys from the start of a restore.
type EarlyKeys struct {
	rolledUp, grouped map[schema.TableID]bool
}

// FindEarlyKeys examines the continuous aggregates of a catalog, and the views that they read.
func FindEarlyKeys(view *catalog.View) EarlyKeys {
	k := EarlyKeys{map[schema.TableID]bool{}, map[schema.TableID]bool{}}
	seen := map[schema.ObjectID]bool{}
	var visit func(query *schema.View)
	visit = func(query *schema.View) {
		for _, id := range query.GroupedKeys {
			k.grouped[id] = true
		}
		for _, ref := range query.Refs {
			if seen[ref.ID] {
				continue
			}
			seen[ref.ID] = true
			if t := view.TableByID(schema.TableID(ref.ID)); t != nil && t.Materialized != nil {
				visit(&t.Materialized.Query)
			} else if o := view.ObjectByID(ref.ID); o != nil && o.View != nil {
				visit(o.View)
			}
		}
	}
	for _, o := range view.Objects(schema.ViewObject) {
		if r := o.Rollup(); r != nil {
			k.rolledUp[schema.TableID(r.Source)] = true
			visit(o.View)
		}
	}
	return k
}

// Groups reports whether a continuous aggregate relies on the primary key of a table.
func (k EarlyKeys) Groups(id schema.TableID) bool { return k.grouped[id] }

// Options returns TableOptions, together with earlyKeyOption if t needs it.
func (k EarlyKeys) Options(t *schema.Table) []string {
	if t = asDumped(t); len(t.Key) == 0 || !k.grouped[t.ID] && !k.losesLayout(t) {
		return TableOptions(t)
	}
	var names []string
	for _, i := range t.Key {
		names = append(names, format.Ident(t.Columns[i].Name))
	}
	return append(TableOptions(t), earlyKeyOption+"="+strings.Join(names, ", "))
}

// losesLayout reports whether t would get another layout if its key were added later; see layOut.
func (k EarlyKeys) losesLayout(t *schema.Table) bool {
	keyless := *t
	keyless.Key = nil
	isPinned := t.Retention != 0 || k.rolledUp[t.ID]
	if laidOutPlainly(t) {
		return isPinned && !laidOutPlainly(&keyless) // the late key could not correct the first guess
	}
	return !isPinned && laidOutPlainly(&keyless) // the late key would take the options for a guess
}

// createEarlyKey applies earlyKeyOption to a new table, and returns the other options.
func (b *binder) createEarlyKey(st *bound.Statement, t *schema.Table, list []ast.Option) ([]ast.Option, error) {
	i := slices.IndexFunc(list, func(w ast.Option) bool { return w.Name == earlyKeyOption })
	if i < 0 {
		return list, nil
	}
	v, err := optionValue(list[i])
	switch {
	case err != nil:
		return nil, err
	case v == nil || len(identifiers(v.text)) == 0:
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "parameter \"%s\" requires a value", earlyKeyOption)
	case len(t.Key) == 0: // other tools write the key into CREATE TABLE, and copy the options too
		key := ast.Constraint{Kind: "PRIMARY KEY", Name: b.freeName(t, nil, earlyKeyLabel), Cols: identifiers(v.text)}
		err = b.primaryKey(st, t, &ast.CreateTable{Constraints: []ast.Constraint{key}})
	}
	return slices.Delete(slices.Clone(list), i, i+1), err
}

// repeatsEarlyKey reports whether k is the constraint that names the key of earlyKeyOption.
func repeatsEarlyKey(t *schema.Table, k ast.Constraint) bool {
	return strings.HasSuffix(strings.TrimRight(t.KeyName, "0123456789"), earlyKeyLabel) &&
		slices.EqualFunc(t.Key, k.Cols, func(i int, name string) bool { return t.Columns[i].Name == name })
}
