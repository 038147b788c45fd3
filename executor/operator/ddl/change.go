package ddl

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Build makes the operators of a plan that reads in the statement's transaction.
type Build func(n physical.Node) (op.Operator, error)

// Change returns the operator of a change of the catalog, which first looks at rows and
// writes them anew.
func Change(c Catalog, db DB, build Build, n *physical.Change) op.Operator {
	return &statement{do: func(q *op.Context) (*vector.Batch, error) {
		change, err := withMissing(q, n)
		if err != nil {
			return nil, err
		}
		for i := range n.Checks {
			if err := checkRows(q, build, &n.Checks[i]); err != nil {
				return nil, err
			}
		}
		if !change.Empty() {
			r := rewriter{q: q, catalog: c, db: db, build: build, change: change}
			made, err := r.run(n.Rewrites)
			if err != nil {
				return nil, err
			}
			if err := buildNewIndexes(q, c, db, made, n.Builds); err != nil {
				return nil, err
			}
		}
		if n.Truncates {
			return nil, db.RecordTruncate(change.Tables, n.Cascade, true)
		}
		return answer(q, n)
	}}
}

// answer returns the row that a change gives, nil for none.
func answer(q *op.Context, n *physical.Change) (*vector.Batch, error) {
	if len(n.Answer) == 0 {
		return nil, nil
	}
	kinds, row := make([]vector.Kind, len(n.Answer)), make([]vector.Datum, len(n.Answer))
	for i, e := range n.Answer {
		var err error
		if row[i], err = compute.Eval(q, e); err != nil {
			return nil, err
		}
		kinds[i] = vector.KindOf(e.Type())
	}
	b := vector.NewBuilder(kinds...)
	err := b.AppendDatums(row)
	return b.Batch(), err
}

// withMissing returns a copy of the change with the values of the columns that it adds.
func withMissing(q *op.Context, n *physical.Change) (*schema.Change, error) {
	if len(n.Missing)+len(n.Rewrites) == 0 {
		return n.Change, nil
	}
	change := *n.Change
	change.Tables, change.Objects = slices.Clone(change.Tables), slices.Clone(change.Objects)
	for i := range change.Tables {
		change.Tables[i] = change.Tables[i].Clone()
	}
	for i := range change.Objects {
		change.Objects[i] = change.Objects[i].Clone()
	}
	for _, m := range n.Missing {
		d, err := compute.Eval(q, m.Value)
		if err != nil {
			return nil, err
		}
		col := &change.Tables[m.Table].Columns[m.Column]
		col.Missing = mvcc.EncodeMissing(col.Type, d)
		if t := col.Type.Base(); col.ArchiveKey != "" && !d.Null {
			col.Conversions = []schema.Conversion{{AddedAs: t.String(), Value: value.Text(t, d, value.Default())}}
		}
	}
	return &change, nil
}

// checkRows returns the error of a check whose input gives a row.
func checkRows(q *op.Context, build Build, k *physical.RowCheck) (err error) {
	if isNeverTrue(q, k.Input) {
		return nil
	}
	in, err := build(k.Input)
	if err != nil {
		return err
	}
	defer func() {
		if e := in.Close(); err == nil {
			err = e
		}
	}()
	if err := in.Open(q); err != nil {
		return err
	}
	for {
		b, err := in.Next()
		if b == nil || err != nil {
			return err
		}
		if b.Count() > 0 {
			return rowError(&k.RowError)
		}
	}
}

// isNeverTrue reports whether a scan has a constant condition that no row can fulfil, such as that the
// default of a new column is NULL. It leaves errors to the scan, because an empty table raises none.
func isNeverTrue(q *op.Context, n physical.Node) bool {
	scan, ok := n.(*physical.Scan)
	return ok && slices.ContainsFunc(scan.Filter, func(cond expr.Expr) bool {
		if !expr.IsConstant(cond) {
			return false
		}
		value, err := compute.Eval(q, cond)
		return err == nil && (value.Null || value.I == 0)
	})
}

func rowError(e *physical.RowError) error {
	return &sqlerr.Error{Code: e.Code, Message: e.Message, Schema: e.Schema, Table: e.Table, Column: e.Column, Constraint: e.Constraint, Hint: e.Hint}
}

// changeError maps the errors of a change. All but an outdated one are found when
// the statement is bound.
func changeError(err error) error {
	var e *sqlerr.Error
	switch {
	case err == nil:
		return nil
	case errors.Is(err, catalog.ErrChanged), errors.Is(err, catalog.ErrNoObject), errors.Is(err, catalog.ErrNoTable):
		e = sqlerr.New(sqlerr.SerializationFailure, "could not serialize access due to concurrent update")
	case errors.Is(err, catalog.ErrTableExists), errors.Is(err, catalog.ErrObjectExists):
		e = sqlerr.New(sqlerr.DuplicateObject, "an object of this name already exists")
	case errors.Is(err, catalog.ErrHasShards):
		e = sqlerr.New(sqlerr.FeatureNotSupported, "the table is not empty")
	default:
		return err
	}
	e.Cause = err
	return e
}
