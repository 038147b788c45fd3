package syscat

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/monitor"
)

func keptViews() []fastiTable {
	return []fastiTable{{
		name{catalog.Fasti, "kept_tables"},
		(*Reader).keptRows,
		"name text, former_schema text, former_name text, former_owner name, cause text, kept_at timestamptz, kept_until timestamptz, " +
			"rows int8, bytes int8, partition_of text",
	}}
}

// keptRows lists the kept tables whose former tables the current role has owned, oldest first.
func (r *Reader) keptRows(ts schema.Timestamp) (rows [][]vector.Datum, _ error) {
	me := r.view.Object(schema.RoleObject, "", r.q.Session.User)
	tables := slices.DeleteFunc(slices.Clone(r.view.KeptTables()), func(t *schema.Table) bool {
		return me == nil || t.Kept.IsRollupState() || !privilege.Owns(r.view, me.ID, t.Kept.Owner)
	})
	if len(tables) == 0 {
		return nil, nil
	}
	usage, err := r.monitor.Usage(r.q.Go, monitor.Query{After: ts, Disk: true, Partial: true})
	if err != nil {
		return nil, err
	}
	nameOf := func(t *schema.Table) vector.Datum {
		if t == nil || t.Kept == nil {
			return vector.NullDatum
		}
		return text(t.Namespace + "." + quote(t.Name))
	}
	slices.SortFunc(tables, func(a, b *schema.Table) int { return cmp.Compare(a.ID, b.ID) })
	for _, t := range tables {
		k, totals, owner := t.Kept, usage.Tables[t.Storage()], vector.NullDatum
		if o := r.view.ObjectByID(cmp.Or(k.Owner, schema.BootstrapRole)); o != nil {
			owner = text(o.Name)
		}
		isUnknown := slices.ContainsFunc(r.cluster.View().AllGroups(t.Storage()), func(g schema.GroupID) bool { return slices.Contains(usage.Missing, g) })
		// The former owner may have been subject to its own policies, so only superusers see counts.
		isUnknown = isUnknown || !me.Role.Superuser
		rows = append(rows, []vector.Datum{
			nameOf(t), text(k.Namespace), text(k.Name), owner, text(string(k.Cause)), policy.InstantDatum(k.At), policy.InstantDatum(k.Until),
			orNull(isUnknown, number(totals.Rows)), orNull(isUnknown, number(totals.Size())), nameOf(r.view.TableByID(k.Parent)),
		})
	}
	return rows, nil
}
