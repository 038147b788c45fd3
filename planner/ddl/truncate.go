package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

func (b *binder) truncate(s *ast.Truncate) (*bound.Statement, error) {
	tr := &physical.Truncate{Cascade: s.Cascade}
	for i, n := range s.Names {
		t, err := b.LookupWritableTable(n)
		if t != nil && t.Materialized != nil {
			return nil, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a table", t.Name)
		}
		if err != nil {
			return nil, resolve.WithoutPosition(err)
		}
		if t.Partitioning != nil && slices.Contains(s.Only, i) {
			return nil, sqlerr.New(sqlerr.WrongObjectType, "cannot truncate only a partitioned table")
		}
		b.addTruncated(tr, t)
	}
	along, err := b.truncateReferrers(tr, s.Cascade)
	if err != nil {
		return nil, err
	}
	for _, t := range tr.Tables {
		triggers, err := b.Triggers(t, schema.OnTruncate, nil)
		if err != nil {
			return nil, err
		}
		if triggers != nil {
			tr.Triggers = append(tr.Triggers, physical.TableTriggers{Table: t, Triggers: triggers})
		}
	}
	st := &bound.Statement{Plan: tr, Tag: "TRUNCATE TABLE", Writes: true}
	if s.Restart {
		if st, err = b.truncateRestart(tr); err != nil {
			return nil, err
		}
	}
	for _, t := range along {
		st.Notice("truncate cascades to table \"%s\"", t.Name)
	}
	return st, nil
}

// addTruncated adds a table and its partitions to tr.
func (b *binder) addTruncated(tr *physical.Truncate, t *schema.Table) {
	b.RequireTable(t, false, schema.Truncate)
	for _, each := range b.View().WithPartitions(t) {
		if !slices.ContainsFunc(tr.Tables, func(other *schema.Table) bool { return other.ID == each.ID }) {
			tr.Tables = append(tr.Tables, each)
		}
	}
}

// truncateReferrers adds the tables whose foreign keys refer to those of tr, if it may, and returns them.
func (b *binder) truncateReferrers(tr *physical.Truncate, cascade bool) (along []*schema.Table, err error) {
	for i := 0; i < len(tr.Tables); i++ {
		var referrers []schema.TableID
		for _, t := range b.View().Lineage(tr.Tables[i]) {
			referrers = append(referrers, t.Referrers...)
		}
		for _, id := range referrers {
			from := b.View().TableByID(id)
			if from == nil || slices.ContainsFunc(tr.Tables, func(t *schema.Table) bool { return t.ID == id }) {
				continue
			}
			if !cascade {
				return nil, sqlerr.New(sqlerr.FeatureNotSupported, "cannot truncate a table referenced in a foreign key constraint").
					WithDetail("Table \"%s\" references \"%s\".", from.Name, tr.Tables[i].Name).
					WithHint("Truncate table \"%s\" at the same time, or use TRUNCATE ... CASCADE.", from.Name)
			}
			b.addTruncated(tr, from)
			along = append(along, from)
		}
	}
	return along, nil
}

// truncateRestart binds TRUNCATE … RESTART IDENTITY: the tables are rewritten without
// rows, and the sequences that they own begin again in the same change.
func (b *binder) truncateRestart(tr *physical.Truncate) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	c.Plan.Triggers, c.Plan.Truncates, c.Plan.Cascade = tr.Triggers, true, tr.Cascade
	for i, t := range tr.Tables {
		n := c.Table(t)
		w, err := b.rewrite(&alterRows{old: t, table: n})
		if err != nil {
			return nil, err
		}
		w.Table, w.Input = i, &physical.Values{Out: w.Input.Fields()}
		c.Plan.Rewrites = append(c.Plan.Rewrites, w)
		for _, o := range c.View.OwnedSequences(schema.ObjectID(t.ID)) {
			if err := b.CheckOwner("sequence", o.Name, o.Owner); err != nil {
				return nil, err
			}
			if err := sequenceOptions(c.Object(o).Sequence, []ast.SequenceOption{{Kind: "RESTART"}}, types.Int8, false); err != nil {
				return nil, err
			}
		}
	}
	return c.Statement("TRUNCATE TABLE"), nil
}
