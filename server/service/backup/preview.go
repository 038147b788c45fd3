package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/dejaq/fasti/executor/operator/write"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	sqlplanner "github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/sql/expr"
)

// Rehearse plans the restore of an encoded Catalog into a new cluster of this release. It needs no server.
func Rehearse(encoded json.RawMessage) (*Restore, error) {
	return PlanRestore(Definition{Catalog: encoded}, Target{
		Catalog: (&catalog.View{}).In(schema.FirstDatabase), Level: cluster.MaxLevel, UntilLevelRises: cluster.UntilUpgraded,
		ReserveIDs: func(int) (schema.ObjectID, error) { return schema.ObjectID(catalog.FirstTableID), nil },
	})
}

// preview returns the catalog as it will be after the restore. It first removes the indexes that
// cannot be computed there, because a backup may have an index that names a dropped type. It also
// marks the late indexes as being built.
func (p *planner) preview(stored []descriptor) (_ *catalog.View, late []LateIndex, _ error) {
	change := &schema.Change{Drop: slices.Collect(maps.Keys(p.dropped))}
	for _, d := range stored {
		d.addTo(change)
	}
	final, err := p.Catalog.With(change)
	if err != nil {
		return nil, nil, errInvalid("%v", err)
	}
	notes := len(p.notes)
	for _, d := range stored {
		if name := d.namespace(); name != "" && name != schema.RollupNamespace && !final.In(d.database()).HoldsTables(name) {
			return nil, nil, errInvalid("%s is in a missing schema", d)
		}
		if d.table == nil || len(d.table.Derived()) == 0 {
			continue
		}
		var kept []schema.Index
		for _, x := range d.table.Indexes {
			alone := *final.TableByID(d.table.ID)
			alone.Indexes = []schema.Index{*alone.Index(x.ID)}
			description := fmt.Sprintf("index %q of %s", x.Name, d)
			_, derived, err := newDeriver(final, &alone)
			if err != nil {
				p.notes = append(p.notes, fmt.Sprintf("%s cannot be computed and was left out: %v", description, err))
				continue
			}
			if x.Unbuilt == "" && usesObjectNumbers(final, &alone, derived) {
				x.State, late = schema.IndexBuilding, append(late, LateIndex{d.table.ID, x.ID, description})
			}
			kept = append(kept, x)
		}
		d.table.Indexes = kept
	}
	if len(p.notes) > notes || len(late) > 0 {
		final, err = p.Catalog.With(change)
	}
	return final, late, err
}

// LateIndex is an index whose expressions use regclass or a similar type. Objects get new numbers in
// a restore, so the expressions may now fail or yield duplicates. That must not keep the rows out.
type LateIndex struct {
	Table, ID   schema.TableID
	Description string
}

// WithoutLateIndexes returns a restored table with only the indexes that are filled with its rows.
func WithoutLateIndexes(t *schema.Table) *schema.Table {
	t = t.Clone()
	t.Indexes = slices.DeleteFunc(t.Indexes, func(x schema.Index) bool { return x.State == schema.IndexBuilding })
	return t
}

var regType = regexp.MustCompile(`(?i)\breg(class|type|proc|role|namespace)`)

// usesObjectNumbers reports whether the bound expressions of t's only index read or name an object.
func usesObjectNumbers(view *catalog.View, t *schema.Table, derived []expr.Expr) (found bool) {
	for _, e := range derived {
		expr.Walk(e, func(x expr.Expr) bool {
			found = found || hasObjectNumbers(x.Type())
			return !found
		})
	}
	// The planner may have folded a literal into a plain number, also in a function.
	for _, d := range t.Indexes[0].Depends {
		if o := view.ObjectByID(d.ID); o != nil && o.Function != nil {
			found = found || regType.MatchString(o.Function.Body)
		}
	}
	return found || slices.ContainsFunc(t.Derived(), func(d schema.Derived) bool { return regType.MatchString(d.Text) })
}

func hasObjectNumbers(t types.Type) bool {
	return t.ID.Elem().IsReg() || t.Def != nil && slices.ContainsFunc(t.Def.Fields, func(f types.Field) bool { return hasObjectNumbers(f.Type) })
}

// Deriver returns what computes the index expressions for the rows of a restored table.
func (p *Part) Deriver(id schema.TableID) (*write.Deriver, error) {
	deriver, _, err := newDeriver(p.Final, WithoutLateIndexes(p.Final.TableByID(id)))
	return deriver, err
}

func newDeriver(view *catalog.View, t *schema.Table) (*write.Deriver, []expr.Expr, error) {
	// The planner binds the indexes as part of a DELETE, which the table's other properties could refuse.
	t = bare(descriptor{table: t}).table
	t.Materialized = nil
	derived, err := sqlplanner.Derived(view, t, syscat.NamesIn(view.In(t.Database)))
	if err != nil {
		return nil, nil, err
	}
	// A function is no longer inlined once something that its body names is gone.
	isRoutine := func(x expr.Expr) bool { call, ok := x.(expr.Call); return ok && call.Func.IsRoutine() }
	if slices.ContainsFunc(derived, func(e expr.Expr) bool { return expr.Any(e, isRoutine) }) {
		return nil, nil, errors.New("the body of one of its functions is no longer valid")
	}
	deriver, err := write.NewDeriver(t, derived)
	return deriver, derived, err
}
