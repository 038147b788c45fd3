package timescale

import (
	"context"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// implementation computes a function that manages tables, and returns its rows.
type implementation func(Session, *op.Context, *ddl.Call) ([][]vector.Datum, error)

// implementations has the functions that need more than a change of the catalog. planner/ddl binds the
// others as statements.
var implementations = map[string]implementation{
	"by_range":               describeDimension,
	"by_hash":                describeDimension,
	"set_integer_now_func":   setIntegerNow,
	"add_job":                AddJob,
	"alter_job":              alterJob,
	"show_chunks":            showChunks,
	"archive_slices":         archiveSlices,
	"drop_chunks":            dropChunks,
	"compress_chunk":         compressChunk,
	"recompress_chunk":       compressChunk,
	"convert_to_columnstore": compressChunk,
	"reorder_chunk":          compressChunk,
	"decompress_chunk":       decompressChunk,
	"convert_to_rowstore":    decompressChunk,
}

// committing has the procedures that commit transactions of their own. Their last argument says that a
// procedure or DO has called them outside a transaction block. They then commit its transaction first, so
// that they see its rows and do not wait for its locks.
var committing = map[string]func(Session, *op.Context, *ddl.Call, bool) ([][]vector.Datum, error){
	"refresh_continuous_aggregate": refreshRollup,
	"run_job":                      runJob,
}

// Call computes a function that a query calls, and returns its rows.
func Call(r Session, q *op.Context, sig *function.Signature, argTypes []types.Type, args []vector.Datum) ([][]vector.Datum, error) {
	c := newCall(sig, argTypes, args)
	if sig.ChangesTables {
		leave, err := r.EnterCall(q, sig.Name)
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	return dispatchCall(r, q, c, false)
}

// CallProcedure runs the built-in procedure of a CALL. mayCommit says that it may end the transaction.
func CallProcedure(ctx context.Context, r Session, p *planner.Prepared, inputs []vector.Datum, mayCommit bool) error {
	c := newCall(function.ByID(p.Procedure.Builtin), p.Procedure.Args, inputs)
	q, err := r.NewContextWithoutPlan(ctx)
	if err != nil {
		return err
	}
	defer q.Close()
	// The owner of a job runs it in this session, and so sees its notices.
	if j, err := c.Job(r.Tx.View()); err == nil && j.Object != nil && r.Tx.View().ObjectByID(j.Owner()).Name == q.Session.User {
		return r.Routines.RunBlock(ctx, &ast.Do{Body: j.Block()}, mayCommit)
	}
	_, err = dispatchCall(r, q, c, mayCommit && r.Routines.InCall())
	return err
}

func newCall(sig *function.Signature, argTypes []types.Type, args []vector.Datum) *ddl.Call {
	c := &ddl.Call{Sig: sig}
	for i, d := range args {
		c.Args = append(c.Args, expr.Const{Value: d, T: argTypes[i]})
	}
	return c
}

func dispatchCall(r Session, q *op.Context, c *ddl.Call, commitsCaller bool) ([][]vector.Datum, error) {
	if f := committing[c.Sig.Name]; f != nil {
		return f(r, q, c, commitsCaller)
	}
	if f := implementations[c.Sig.Name]; f != nil {
		return f(r, q, c)
	}
	return r.RunCall(q, c)
}

func describeDimension(r Session, _ *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	d, err := ddl.Dimension(r.Tx.View(), c)
	return [][]vector.Datum{{d}}, err
}
