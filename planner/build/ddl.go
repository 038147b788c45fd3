package build

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Copy says which columns a COPY moves.
type Copy struct {
	From bool
	// Table is nil for COPY (query) TO.
	Table *schema.Table
}

// copy binds COPY FROM as an insert over the rows that the session feeds in, and
// COPY TO as the query that gives the rows.
func (b *binder) copy(s *ast.Copy) (*Statement, error) {
	if s.Table == nil {
		q, ok := s.Query.(ast.Query)
		if !ok {
			return nil, sqlerr.NotSupported("COPY of a data-modifying statement")
		}
		if _, into := withoutInto(q); into != nil {
			return nil, sqlerr.NotSupported("COPY (SELECT INTO)")
		}
		st, err := b.selectStatement(q)
		if err != nil {
			return nil, err
		}
		st.Tag, st.Copy = "COPY", &Copy{}
		return st, nil
	}
	if !s.From {
		t, virtual, err := b.lookupTable(*s.Table)
		if err == nil {
			err = b.usable(*s.Table)
		}
		if err != nil {
			return nil, noPos(err)
		}
		cols, err := copyColumns(t, s.Cols)
		if err != nil {
			return nil, err
		}
		if a := b.uses(t, virtual, schema.Select); a != nil {
			a.Read = columnIDs(t, cols)
		}
		sc := b.scan(t, virtual, t.Name, false)
		st := &Statement{Root: sc, Tag: "COPY", Rows: true, Copy: &Copy{Table: t}}
		for _, i := range cols {
			st.Out = append(st.Out, sc.Out[i])
		}
		return st, nil
	}
	t, err := b.writable(*s.Table)
	if err != nil {
		return nil, noPos(err)
	}
	cols, err := copyColumns(t, s.Cols)
	if err != nil {
		return nil, err
	}
	b.uses(t, false, schema.Insert).Inserted = columnIDs(t, cols)
	in := &logical.Input{}
	source := make([]expr.Expr, len(t.Columns))
	for _, i := range cols {
		c := b.col(t.Columns[i].Name, t.Columns[i].Type)
		in.Out = append(in.Out, c)
		source[i] = c.Ref()
	}
	node, ids, err := b.tableRow(in, t, source, b.rowItem(t, ""))
	if err != nil {
		return nil, err
	}
	if s.Where != nil {
		it := itemFor(t, ids)
		sc := &scope{items: []*item{it}, entries: []*item{it}, clause: inCopyWhere}
		cond, err := b.condition(s.Where, sc, "WHERE")
		if err != nil {
			return nil, err
		}
		node = &logical.Filter{Input: node, Conds: logical.Conjuncts(nil, clean(cond, 0))}
	}
	checks, err := b.checks(t)
	if err != nil {
		return nil, err
	}
	derived, err := b.derived(t)
	if err != nil {
		return nil, err
	}
	return &Statement{
		Root: &logical.Insert{Input: node, Table: t, Row: ids, Checks: checks, Derived: derived}, Out: in.Out,
		Tag: "COPY", Writes: true, Copy: &Copy{From: true, Table: t},
	}, nil
}

// copyColumns is insertColumns without positions, which COPY's errors lack, and without generated columns.
func copyColumns(t *schema.Table, list []ast.Name) ([]int, error) {
	cols, _, err := insertColumns(t, nil, list, nil)
	if err != nil {
		return nil, noPos(err)
	}
	generated := func(i int) bool { return t.Columns[i].Generated }
	if k := slices.IndexFunc(cols, generated); k >= 0 && list != nil {
		return nil, sqlerr.New(sqlerr.InvalidColumnReference, "column \"%s\" is a generated column", t.Columns[cols[k]].Name).
			WithDetail("Generated columns cannot be used in COPY.")
	}
	return slices.DeleteFunc(cols, generated), nil
}

// noPos removes the position of an error: utility statements give none.
func noPos(err error) error {
	if e, ok := err.(*sqlerr.Error); ok {
		e.Pos = 0
	}
	return err
}

func itemFor(t *schema.Table, ids []int) *item {
	it := &item{name: t.Name, namespace: t.Namespace, relSeen: true, colsSeen: true}
	for i, c := range t.Columns {
		it.cols = append(it.cols, itemCol{name: c.Name, id: ids[i], t: c.Type})
	}
	return it
}

// isNamespace reports whether a namespace exists, virtual ones too.
func (b *binder) isNamespace(ns string) bool {
	_, ok := b.view().Namespace(b.space(ns))
	return ok
}

// dropTable binds DROP TABLE; missing tables are notices with IF EXISTS.
func (b *binder) dropTable(s *ast.DropTable) (*Statement, error) {
	d := b.dropper()
	var skipped []string
	for _, n := range s.Names {
		ns := ""
		if len(n.Parts) > 1 {
			ns = n.Parts[len(n.Parts)-2]
		}
		name := n.Parts[len(n.Parts)-1]
		t, virtual, err := b.lookupTable(n)
		switch {
		case err == nil && virtual:
			return nil, systemTable(name)
		case err == nil:
			if err := b.mayDrop("table", t.Name, t.Namespace, t.Owner); err != nil {
				return nil, err
			}
			d.targetTable(t)
			continue
		case b.findObject(n, schema.ViewObject, schema.SequenceObject) != nil:
			return nil, wrongDrop(relation{object: b.findObject(n, schema.ViewObject, schema.SequenceObject)}, "table")
		case sqlerr.Code(err) != sqlerr.UndefinedTable:
			return nil, noPos(err)
		}
		code, what := sqlerr.UndefinedTable, "table \""+name+"\""
		if ns != "" && !b.isNamespace(ns) {
			code, what = sqlerr.InvalidSchemaName, "schema \""+ns+"\""
		}
		if !s.IfExists {
			return nil, sqlerr.New(code, "%s does not exist", what)
		}
		skipped = append(skipped, what+" does not exist, skipping")
	}
	return d.finish("DROP TABLE", s.Cascade, skipped)
}

func (st *Statement) notice(format string, args ...any) {
	n := sqlerr.New(sqlerr.SuccessfulCompletion, format, args...)
	n.Severity = "NOTICE"
	st.Notices = append(st.Notices, n)
}

func (b *binder) truncate(s *ast.Truncate) (*Statement, error) {
	tr := &physical.Truncate{}
	for _, n := range s.Names {
		t, err := b.writable(n)
		if err != nil {
			return nil, noPos(err)
		}
		b.uses(t, false, schema.Truncate)
		if !slices.Contains(tr.Tables, t) {
			tr.Tables = append(tr.Tables, t)
		}
	}
	along, err := b.truncateReferrers(tr, s.Cascade)
	if err != nil {
		return nil, err
	}
	st := &Statement{Plan: tr, Tag: "TRUNCATE TABLE", Writes: true}
	if s.Restart {
		if st, err = b.truncateRestart(tr.Tables); err != nil {
			return nil, err
		}
	}
	for _, t := range along {
		st.notice("truncate cascades to table \"%s\"", t.Name)
	}
	return st, nil
}

// truncateReferrers adds the tables whose foreign keys refer to those of tr, if it may, and returns them.
func (b *binder) truncateReferrers(tr *physical.Truncate, cascade bool) (along []*schema.Table, err error) {
	for i := 0; i < len(tr.Tables); i++ {
		for _, id := range tr.Tables[i].Referrers {
			from := b.view().TableByID(id)
			if from == nil || slices.ContainsFunc(tr.Tables, func(t *schema.Table) bool { return t.ID == id }) {
				continue
			}
			if !cascade {
				return nil, sqlerr.New(sqlerr.FeatureNotSupported, "cannot truncate a table referenced in a foreign key constraint").
					WithDetail("Table \"%s\" references \"%s\".", from.Name, tr.Tables[i].Name).
					WithHint("Truncate table \"%s\" at the same time, or use TRUNCATE ... CASCADE.", from.Name)
			}
			b.uses(from, false, schema.Truncate)
			along, tr.Tables = append(along, from), append(tr.Tables, from)
		}
	}
	return along, nil
}

// truncateRestart binds TRUNCATE … RESTART IDENTITY: the tables are written anew without
// rows, and the sequences that they own begin again in the same change.
func (b *binder) truncateRestart(tables []*schema.Table) (*Statement, error) {
	c := b.change()
	for i, t := range tables {
		n := c.table(t)
		w, err := b.rewrite(&alterRows{old: t, table: n})
		if err != nil {
			return nil, err
		}
		w.Table, w.Input = i, &physical.Values{Out: w.Input.Fields()}
		c.plan.Rewrites = append(c.plan.Rewrites, w)
		for _, o := range c.view.Objects(schema.SequenceObject) {
			if o.Sequence.OwnerTable != schema.ObjectID(t.ID) {
				continue
			}
			if err := b.mustOwn("sequence", o.Name, o.Owner); err != nil {
				return nil, err
			}
			if err := sequenceOptions(c.object(o).Sequence, []ast.SequenceOption{{Kind: "RESTART"}}, types.Int8, false); err != nil {
				return nil, err
			}
		}
	}
	return c.statement("TRUNCATE TABLE"), nil
}
