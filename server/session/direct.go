package session

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// Direct is a session whose client is code in this process. Rows pass in both directions as
// batches, without being encoded. Privileges, triggers and limits apply as for any client.
type Direct struct {
	s *Session
	w *pgwire.Writer
}

// RunDirect calls use with a new session of server, which must serve an Engine. A transaction that
// use leaves open is rolled back.
func RunDirect(ctx context.Context, server *pgwire.Server, startup pgwire.Startup, use func(context.Context, *Direct) error) error {
	return server.RunLocal(ctx, startup, func(ctx context.Context, h pgwire.Handler, w *pgwire.Writer) error {
		s, ok := h.(*Session)
		if !ok {
			return sqlerr.New(sqlerr.InternalError, "%T is not a session", h)
		}
		return use(ctx, &Direct{s: s, w: w})
	})
}

// View returns the catalog of the session's database.
func (d *Direct) View() *catalog.View { return d.s.runner.Tx.View() }

// Level returns the cluster's level.
func (d *Direct) Level() uint32 { return d.s.runner.Engine.Cluster.View().Level() }

// CheckTimes returns a function that says why rows at a time would be lost in t, or nil if they are safe at all
// times. The function takes a value of the time column, which is a timestamp.
func (d *Direct) CheckTimes(ctx context.Context, t *schema.Table) (func(int64) error, error) {
	engine := d.s.runner.Engine
	// Continuous aggregates count the rows that are beyond the retention before it drops them.
	check, err := engine.Rollups.LateRows(ctx, t)
	// So does an archive, which gives them a further file.
	if check != nil || err != nil || t.Retention == 0 || t.Archive != "" || policy.RetentionPaused(t) {
		return check, d.s.runner.Translate(err)
	}
	first := t.RetainedFrom(engine.TrustedClock()) - vector.EpochUnixMicro
	refusal := errors.New("points beyond the table's retention would be dropped at once")
	return func(at int64) error {
		if at < first {
			return refusal
		}
		return nil
	}, nil
}

// CheckQuota returns the error of an insert into t if t has reached its max_size.
func (d *Direct) CheckQuota(t *schema.Table) error {
	if t.MaxSize > 0 && d.s.runner.Engine.Cluster.View().QuotaBytes(t.Storage()) >= t.MaxSize {
		return d.s.runner.Translate(&txn.QuotaError{Table: t})
	}
	return nil
}

// ExceedQuotas lets later statements exceed the max_size of the tables for which isExempt holds.
func (d *Direct) ExceedQuotas(isExempt func(*schema.Table) bool) { d.s.runner.IsExempt = isExempt }

// SetWorkers sets how many goroutines each later statement may use on a node. 0 restores the default.
func (d *Direct) SetWorkers(n int) { d.s.runner.SetWorkers(n) }

// Exec runs a query string of one or more statements, and discards their results.
func (d *Direct) Exec(ctx context.Context, text string) error {
	return d.sync(ctx, d.s.Query(ctx, text, d.w))
}

// ExecAsOwner runs one statement with the rights of a table's owner.
func (d *Direct) ExecAsOwner(ctx context.Context, t *schema.Table, text string) error {
	return d.run(ctx, text, nil, func(ctx context.Context, p *portal) error {
		restore, err := d.s.runner.Identity.ActAsOwner(t)
		if err != nil {
			return err
		}
		defer restore()
		p.direct = nil
		return d.s.dispatch(ctx, p, 0, true, d.w)
	})
}

// Transact calls body in a transaction, which commits unless body fails.
func (d *Direct) Transact(ctx context.Context, body func() error) error {
	return d.enclose(ctx, "BEGIN", body, "COMMIT", "ROLLBACK")
}

// Try calls body within the current transaction, and undoes its writes if it fails.
func (d *Direct) Try(ctx context.Context, body func() error) error {
	return d.enclose(ctx, "SAVEPOINT try", body, "RELEASE try", "ROLLBACK TO try; RELEASE try")
}

func (d *Direct) enclose(ctx context.Context, begin string, body func() error, commit, rollBack string) error {
	if err := d.Exec(ctx, begin); err != nil {
		return err
	}
	if err := body(); err != nil {
		return cmp.Or(d.Exec(ctx, rollBack), err)
	}
	return d.Exec(ctx, commit)
}

// Rows runs a query or a write and returns its rows, which must be few. The text must cast each
// parameter to the type that its value has.
func (d *Direct) Rows(ctx context.Context, text string, params ...vector.Datum) (rows [][]vector.Datum, err error) {
	err = d.run(ctx, text, params, func(ctx context.Context, p *portal) error {
		return d.s.retryPortal(ctx, p, func() error {
			rows = nil
			return d.attempt(ctx, p, func(columns []*vector.Vector) error {
				for i := range columns[0].Len {
					row := make([]vector.Datum, len(columns))
					for k, v := range columns {
						row[k] = vector.At(v, i)
					}
					rows = append(rows, row)
				}
				return nil
			})
		})
	})
	return rows, err
}

// ErrEnough ends a Scan early when its callback returns it. Unlike any other error, it is no failure, and so
// does not abort the transaction.
var ErrEnough = errors.New("session: no more rows are needed")

func unlessEnough(err error) error {
	if errors.Is(err, ErrEnough) {
		return nil
	}
	return err
}

// Scan is Rows for a query with many rows. each gets flat vectors, which are valid until it returns.
func (d *Direct) Scan(ctx context.Context, text string, params []vector.Datum, each func(columns []*vector.Vector) error) error {
	var refusal error
	err := d.run(ctx, text, params, func(ctx context.Context, p *portal) error {
		return d.s.retryPortal(ctx, p, func() error {
			return d.attempt(ctx, p, func(columns []*vector.Vector) error {
				d.s.runner.MarkDelivered()
				refusal = each(columns)
				return refusal
			})
		})
	})
	if unlessEnough(refusal) != nil {
		return refusal // the session has turned it into an SQL error
	}
	return err
}

// Copy runs a COPY FROM STDIN with the rows of columns, which hold valid values of the given types.
// If the table has other types, it fails with 40001 (serialization_failure).
func (d *Direct) Copy(ctx context.Context, text string, typs []types.ID, columns []*vector.Vector) error {
	return d.run(ctx, text, nil, func(ctx context.Context, p *portal) error {
		s := d.s
		insert, err := s.runner.Plans.PlanCopyFrom(ctx, p.statement)
		if err != nil {
			return err
		}
		if !slices.EqualFunc(insert.Fields, typs, func(f physical.Field, id types.ID) bool { return f.Type.ID == id }) {
			return errChangedDuringCopy(insert.Copy.Table)
		}
		s.taggedRows = int64(columns[0].Len)
		_, err = s.runner.Run(ctx, statement.Request{Origin: statement.FromClient, Plan: insert}, statement.Sink{
			Accept: func(*statement.Plan) (statement.Opening, error) {
				return statement.Opening{Input: &vectorSource{columns: columns}}, nil
			},
			Drain: (*statement.Execution).Discard,
		})
		return err
	})
}

// run executes one statement, with body in the place of Session.dispatch.
func (d *Direct) run(ctx context.Context, text string, params []vector.Datum, body func(context.Context, *portal) error) error {
	st, err := d.parse(text)
	if err == nil {
		err = d.s.execute(ctx, &portal{statement: st, params: params, direct: body}, 0, true, d.w)
	}
	if err != nil {
		err = d.s.runner.Fail(err, text)
	}
	return d.sync(ctx, err)
}

// parse returns the statement of a text. An HTTP request has its own session, and runs a few short statements that
// take longer to plan than to run. So it shares their plans with later requests.
func (d *Direct) parse(text string) (*statement.Statement, error) {
	list, err := parse.Parse(text, d.s.runner.ParseOptions())
	if err != nil {
		return nil, err
	}
	return &statement.Statement{Text: text, IsLasting: true, AST: list[0].AST, Described: describeForStats(&list[0])}, nil
}

// sync ends an implicit transaction after a statement with the given result.
func (d *Direct) sync(ctx context.Context, failure error) error {
	defer d.w.Flush()
	if err := d.s.Sync(ctx, failure != nil, d.w); failure == nil {
		return err
	}
	return failure
}

// attempt runs the statement of a portal once, and passes its rows to each.
func (d *Direct) attempt(ctx context.Context, p *portal, each func([]*vector.Vector) error) error {
	flattener := takeFlattener()
	defer spareFlatteners.Put(flattener)
	pass := func(b *vector.Batch) error {
		if len(b.Cols) == 0 {
			return nil
		}
		d.s.taggedRows += int64(b.Count())
		return each(flattener.flatten(b))
	}
	_, err := d.s.runner.Run(ctx, statement.Request{Origin: statement.FromClient, Statement: p.statement}, statement.Sink{
		Accept: func(*statement.Plan) (statement.Opening, error) { return statement.Opening{Params: p.params}, nil },
		Drain:  func(e *statement.Execution) error { return unlessEnough(e.Each(pass)) },
	})
	return err
}

// flattener turns batches into flat vectors of their selected rows.
type flattener struct {
	window  vector.Window
	scratch []vector.Scratch
	columns []*vector.Vector
}

var spareFlatteners = sync.Pool{New: func() any { return new(flattener) }}

func takeFlattener() *flattener {
	return spareFlatteners.Get().(*flattener) //nolint:errcheck // the pool holds only this type
}

func (f *flattener) flatten(b *vector.Batch) []*vector.Vector {
	if len(f.scratch) < len(b.Cols) {
		f.scratch, f.columns = make([]vector.Scratch, len(b.Cols)), make([]*vector.Vector, len(b.Cols))
	}
	if b.Sel != nil {
		b = f.window.Select(b, b.Sel)
	}
	for i, v := range b.Cols {
		f.columns[i] = f.scratch[i].Flatten(v, b.Rows())
	}
	return f.columns[:len(b.Cols)]
}

// vectorSource is an operator that returns vectors of any length in batches.
type vectorSource struct {
	columns []*vector.Vector
	window  vector.Window
	at      int
}

func (v *vectorSource) Open(*op.Context) error { return nil }
func (v *vectorSource) Close() error           { return nil }

func (v *vectorSource) Next() (*vector.Batch, error) {
	from := v.at
	if v.at = min(from+vector.MaxRows, v.columns[0].Len); v.at == from {
		return nil, nil
	}
	if from == 0 && v.at == v.columns[0].Len {
		return &vector.Batch{Len: v.at, Cols: v.columns}, nil
	}
	return v.window.Slice(v.columns, from, v.at), nil
}
