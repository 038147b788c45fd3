package session

import (
	"github.com/dejaq/fasti/executor/builtin/system"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// sessionCall computes a function that manages tables, and returns its rows.
type sessionCall func(s *Session, q *op.Context, c *ddl.Call) ([][]vector.Datum, error)

// sessionCallOf returns the code of a function that manages tables. Most of these functions change
// definitions, and planner/ddl binds them.
func sessionCallOf(name string) sessionCall {
	switch name {
	case "by_range", "by_hash":
		return describeDimension
	case "refresh_continuous_aggregate":
		return (*Session).refreshRollup
	case "add_job":
		return addJob
	case "set_integer_now_func":
		return setIntegerNow
	case "alter_job":
		return (*Session).alterJob
	case "run_job":
		return (*Session).runJob
	case "compress_chunk", "recompress_chunk", "convert_to_columnstore", "reorder_chunk":
		return (*Session).compressChunk
	case "decompress_chunk", "convert_to_rowstore":
		return (*Session).decompressChunk
	case "show_chunks":
		return (*Session).showChunks
	case "drop_chunks":
		return (*Session).dropChunks
	}
	return (*Session).runCall
}

var _ system.TableManager = functions{}

// Manage is system.TableManager's.
func (f functions) Manage(q *op.Context, sig *function.Signature, argTypes []types.Type, args []vector.Datum) ([][]vector.Datum, error) {
	s := f.s
	c := &ddl.Call{Sig: sig, HasShards: s.engine.hasShards}
	for i, d := range args {
		c.Args = append(c.Args, expr.Const{Value: d, T: argTypes[i]})
	}
	if sig.ChangesTables {
		switch {
		case s.tx.frame.caller == nil:
			return nil, sqlerr.NotSupported("%s within this kind of statement", sig.Name).WithHint("Call it from a query.")
		case s.outdated():
			return nil, txn.ErrConflict
		}
		// Statements that the call runs are no callers themselves, whatever their defaults contain.
		caller := s.tx.frame.caller
		s.tx.frame.caller, s.tx.frame.callerWrites, s.tx.frame.hasCalled = nil, caller.Access, true
		defer func() { s.tx.frame.caller, s.tx.frame.callerWrites = caller, nil }()
		defer s.holds(q.Memory)
	}
	return sessionCallOf(sig.Name)(s, q, c)
}

// allowCalls prepares the session for running p, which may call functions that change tables. Such
// a function runs statements in the session's transaction, so p must run on one goroutine.
// It also acts as the current role, so a query that another role has written must not call it.
func (s *Session) allowCalls(p *planner.Prepared, q *op.Context) {
	s.tx.frame.caller = nil
	create, isCreate := p.Plan.(*physical.CreateTableAs)
	if p.Calls && p.RunAs == 0 && (!p.DDL || isCreate && create.Table.Materialized == nil) {
		s.tx.frame.caller, q.Workers = p, 1
		s.lockEagerly()
	}
}

func (e *Engine) hasShards(t *schema.Table) bool {
	return len(e.Cluster.View().AllShards(t.Storage())) > 0
}

func describeDimension(s *Session, _ *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	d, err := ddl.Dimension(s.view(), c)
	return [][]vector.Datum{{d}}, err
}

// runCall runs a call that changes definitions, as a statement within the one that is running.
func (s *Session) runCall(q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	var row []vector.Datum
	_, err := s.run(q.Go, request{origin: asPart, statement: &statement{call: c}}, sink{
		accept: func(p *plan) (opening, error) {
			return opening{}, s.checkNotWrittenByCaller(c, changes(p.Plan, s.view())...)
		},
		drain: func(e *execution) (err error) {
			row, err = e.firstRow()
			return err
		},
	})
	if err != nil {
		return nil, err
	}
	return [][]vector.Datum{row}, nil
}

// planCall plans a call over the catalog as it is now.
func (s *Session) planCall(c *ddl.Call) (*plan, error) {
	view := s.view()
	prepared, err := planner.PlanCall(c, s.planOptions(view, nil, s.valuesNow()))
	if err != nil {
		return nil, err
	}
	return &plan{Prepared: prepared, definitions: view.DefinitionsRev()}, nil
}

// checkNotWrittenByCaller refuses to change a table that the calling statement writes. That
// statement was planned for the old descriptor, so its rows could go to a storage that is dropped.
func (s *Session) checkNotWrittenByCaller(c *ddl.Call, storages ...schema.TableID) error {
	for _, a := range s.tx.frame.callerWrites {
		if t := storedAmong(s.view(), a, storages); t != nil && writesRows(a) {
			return sqlerr.New(sqlerr.ObjectInUse, "cannot call %s on \"%s\" because it is being written by the same statement", c.Sig.Name, t.Name)
		}
	}
	return nil
}

func writesRows(a *privilege.Access) bool {
	return a.Need&(schema.Insert|schema.Update|schema.Delete) != 0
}
