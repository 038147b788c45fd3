package ddl_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/ddl"
	"github.com/dejaq/fasti/executor/operator/scan/scantest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// world records what is asked of catalog and store, and answers with err.
type world struct {
	*scantest.Mem
	log []string
	err map[string]error // by the word of the log entry; each once
}

func (w *world) did(what string, args ...any) error {
	w.log = append(w.log, fmt.Sprint(append([]any{what, " "}, args...)...))
	err := w.err[what]
	delete(w.err, what)
	return err
}

func (w *world) Apply(_ context.Context, c *schema.Change) (*schema.Change, error) {
	var what []any
	for _, t := range c.Tables {
		what = append(what, t.Name, " ")
		if t.ID >= schema.TableID(schema.NewID) {
			what = append(what, "new ")
		}
		if t.StorageID != 0 {
			what = append(what, "empty ")
		}
	}
	return c, w.did("apply", append(what, c.Drop)...)
}

func (w *world) Draft(_ context.Context, t *schema.Table) (*schema.Table, error) {
	return t, w.did("draft", t.Name)
}

func (*world) NewIndexID(context.Context) (schema.TableID, error) { return 1, nil }

var table = &schema.Table{ID: 7, Namespace: "public", Name: "t", Time: -1, Columns: []schema.Column{{ID: 1, Name: "a", Type: types.Of(types.Int4)}}}

// Each statement asks for the right things in the right order, and the catalog's
// errors become PostgreSQL's.
func TestStatements(t *testing.T) {
	for name, c := range map[string]struct {
		make func(w *world) op.Operator
		err  map[string]error
		log  []string
		want string // the error
		note string
	}{
		"create": {
			make: func(w *world) op.Operator { return ddl.CreateTable(w, &physical.CreateTable{Table: table}) },
			log:  []string{"apply t new []"},
		},
		"create twice": {
			make: func(w *world) op.Operator { return ddl.CreateTable(w, &physical.CreateTable{Table: table}) },
			err:  map[string]error{"apply": fmt.Errorf("x: %w", catalog.ErrTableExists)}, log: []string{"apply t new []"},
			want: `relation "t" already exists (SQLSTATE 42P07)`,
		},
		"create in no schema": {
			make: func(w *world) op.Operator { return ddl.CreateTable(w, &physical.CreateTable{Table: table}) },
			err:  map[string]error{"apply": catalog.ErrNoNamespace}, log: []string{"apply t new []"}, want: `schema "public" does not exist (SQLSTATE 3F000)`,
		},
		"drop": {
			make: func(w *world) op.Operator {
				return ddl.Change(w, w, nil, &physical.Change{Change: &schema.Change{Drop: []schema.ObjectID{7, 8}}})
			},
			log: []string{"apply [7 8]"},
		},
		"drop of an outdated plan": {
			make: func(w *world) op.Operator {
				return ddl.Change(w, w, nil, &physical.Change{Change: &schema.Change{Drop: []schema.ObjectID{7}}})
			},
			err: map[string]error{"apply": catalog.ErrChanged}, log: []string{"apply [7]"}, want: `could not serialize access due to concurrent update (SQLSTATE 40001)`,
		},
		"truncate": {
			make: func(w *world) op.Operator {
				return ddl.Truncate(w, w, &physical.Truncate{Tables: []*schema.Table{table}})
			},
			log: []string{"apply t empty []"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := &world{Mem: scantest.New(), err: c.err}
			var note string
			q := optest.Context(t, op.Options{Notice: func(e *sqlerr.Error) { note = e.Message }})
			rows, err := optest.Drain(q, c.make(w))
			if c.want != "" {
				require.EqualError(t, err, c.want)
			} else {
				require.NoError(t, err)
			}
			require.Empty(t, rows)
			require.Equal(t, c.log, w.log)
			require.Equal(t, c.note, note)
		})
	}
}

// CREATE TABLE AS fills a draft and then gives it its name.
func TestCreateAs(t *testing.T) {
	failed := errors.New("no rows")
	for name, c := range map[string]struct {
		input error // the error of the input
		err   map[string]error
		log   []string
		want  string
		rows  int64
	}{
		"rows":          {log: []string{"draft t", "apply t []"}, rows: 2},
		"input fails":   {input: failed, log: []string{"draft t"}, want: "no rows"},
		"draft fails":   {err: map[string]error{"draft": failed}, log: []string{"draft t"}, want: "no rows"},
		"name is taken": {err: map[string]error{"apply": catalog.ErrTableExists}, log: []string{"draft t", "apply t []"}, want: `relation "t" already exists (SQLSTATE 42P07)`, rows: 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := &world{Mem: scantest.New(), err: c.err}
			o := ddl.NewCreateAs(w, w, &source{err: c.input}, &physical.CreateTableAs{Table: table})
			rows, err := optest.Drain(optest.Context(t, op.Options{}), o)
			if c.want != "" {
				require.EqualError(t, err, c.want)
			} else {
				require.NoError(t, err)
			}
			require.Empty(t, rows)
			require.Equal(t, c.log, w.log)
			require.Equal(t, c.rows, o.RowsAffected())
		})
	}
}

// source gives a batch of two rows, and then an error or the end.
type source struct {
	err   error
	given bool
}

func (s *source) Open(*op.Context) error { return nil }
func (s *source) Close() error           { return nil }

func (s *source) Next() (*vector.Batch, error) {
	if s.given {
		return nil, s.err
	}
	s.given = true
	return vectortest.Batch([]vector.Kind{vector.Int32}, [][]vector.Datum{{vector.IntDatum(1)}, {vector.IntDatum(2)}}), nil
}

// ALTER TABLE that writes rows anew fills a draft, which the change of the catalog makes
// the table's storage.
func TestRewrite(t *testing.T) {
	failed := errors.New("no rows")
	negative := physical.NewRowCheck{
		Cond:     expr.Call{Func: function.MakeID("<", []types.ID{types.Int4, types.Int4}, false), T: types.Of(types.Bool), Args: []expr.Expr{expr.Column{Index: 0, T: types.Of(types.Int4)}, expr.Const{Value: vector.IntDatum(2), T: types.Of(types.Int4)}}},
		RowError: physical.RowError{Code: sqlerr.CheckViolation, Message: "too small"},
	}
	for name, c := range map[string]struct {
		input  error
		err    map[string]error
		checks []physical.NewRowCheck
		log    []string
		want   string
	}{
		"rows":            {log: []string{"draft t", "apply t empty []"}},
		"input fails":     {input: failed, log: []string{"draft t"}, want: "no rows"},
		"a row is wrong":  {checks: []physical.NewRowCheck{negative}, log: []string{"draft t"}, want: "too small (SQLSTATE 23514)"},
		"others change t": {err: map[string]error{"apply": catalog.ErrChanged}, log: []string{"draft t", "apply t empty []"}, want: "could not serialize access due to concurrent update (SQLSTATE 40001)"},
	} {
		t.Run(name, func(t *testing.T) {
			w := &world{Mem: scantest.New(), err: c.err}
			build := func(physical.Node) (op.Operator, error) { return &source{err: c.input}, nil }
			o := ddl.Change(w, w, build, &physical.Change{
				Change: &schema.Change{Tables: []*schema.Table{table}}, Rewrites: []physical.Rewrite{{Checks: c.checks}},
			})
			_, err := optest.Drain(optest.Context(t, op.Options{}), o)
			if c.want != "" {
				require.EqualError(t, err, c.want)
			} else {
				require.NoError(t, err)
			}
			require.Equal(t, c.log, w.log)
		})
	}
}
