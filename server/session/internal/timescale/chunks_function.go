package timescale

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/expiry"
	"github.com/dejaq/fasti/server/session/foreignkey"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// maxComputedChunks bounds the chunks that one call of computedChunks collects.
const maxComputedChunks = 100_000

// computedChunks is show_chunks and drop_chunks for a table with a ddl.TimeFunction. Its chunks are
// not slices, so a query finds them and a DELETE drops them.
func computedChunks(r Session, q *op.Context, c *ddl.Call, t *schema.Table) ([][]vector.Datum, error) {
	if selectsByCreation(c) {
		return nil, sqlerr.NotSupported("selecting chunks by their creation with a time partitioning function")
	}
	if !q.CallsRoutines {
		return nil, sqlerr.NotSupported("%s within this kind of statement", c.Sig.Name).WithHint("Call it from a query.")
	}
	f, err := usableTimeFunction(r, c, t)
	if f == nil {
		return nil, err
	}
	sql, err := computedChunksStatement(q, c, f)
	if err != nil {
		return nil, err
	}
	// The caller may have more privileges than the owner, who has chosen the function.
	restore, err := r.Identity.ActAsOwner(t)
	if err != nil {
		return nil, err
	}
	defer restore()

	isChanged := false
	write := func() foreignkey.Statement { // it is called again after a wait for DDL
		view := r.Tx.View()
		now, function := view.TableByID(t.ID), view.ObjectByID(f.Function.ID)
		isChanged = now == nil || now.Version != t.Version || function == nil || function.Version != f.Function.Version
		if isChanged {
			return foreignkey.Statement{}
		}
		return sql
	}
	starts, times := map[int64]bool{}, layout.Layout{Table: f.Chunked}
	collect := func(b *vector.Batch) {
		if b == nil {
			clear(starts)
			return
		}
		for _, row := range b.Rows().Selection() {
			if len(starts) <= maxComputedChunks {
				starts[f.Chunked.SliceStart(times.Micros(vector.At(b.Cols[0], int(row)).I))] = true
			}
		}
	}
	err = r.RunInternalNested(q.Go, write, collect)
	switch {
	case err != nil:
		return nil, err
	case isChanged:
		return nil, sqlerr.New(sqlerr.SerializationFailure, "the definition of \"%s\" has changed concurrently", t.Name)
	case len(starts) > maxComputedChunks:
		return nil, sqlerr.New(sqlerr.ProgramLimitExceeded, "%s selects more than %d chunks", c.Sig.Name, maxComputedChunks).WithHint("Name a shorter range of time.")
	}
	return chunkNames(q, f.Chunked, slices.Sorted(maps.Keys(starts))), nil
}

// usableTimeFunction returns the dimension of t if the call is allowed. Both results are nil if the
// role may not see the chunks.
func usableTimeFunction(r Session, c *ddl.Call, t *schema.Table) (*ddl.TimeFunction, error) {
	a, err := r.Identity.Authority()
	if err != nil {
		return nil, err
	}
	f := ddl.TimeFunctionOf(r.Tx.View(), t)
	switch {
	case f == nil:
		return nil, sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "the time partitioning function of \"%s\" no longer fits its column", t.Name).
			WithHint("Drop the constraint fasti_time_dimension, and call create_hypertable again.")
	case c.Sig.ChangesTables:
		if err := cmp.Or(checkMayDropChunks(r, t), r.CheckNotWrittenByCaller(c, t.Storage())); err != nil {
			return nil, err
		}
		if t.Archive != "" {
			return nil, sqlerr.NotSupported("drop_chunks with a time partitioning function and an archive")
		}
		if len(a.View.RollupsOn(schema.ObjectID(t.ID))) > 0 { // they would follow the DELETE
			return nil, sqlerr.NotSupported("drop_chunks with a time partitioning function and continuous aggregates")
		}
	case !a.IsSuperuser && !privilege.SeesShards(a.View, a.Current.ID, f.Chunked):
		return nil, nil
	}
	if have, _ := privilege.Rights(a.View, cmp.Or(t.Owner, schema.BootstrapRole), privilege.Object(f.Function)); have&schema.Execute == 0 {
		return nil, privilege.Denied("function", f.Function.Name)
	}
	return f, nil
}

// computedChunksStatement returns the statement that yields the time of each row in the selected chunks.
func computedChunksStatement(q *op.Context, c *ddl.Call, f *ddl.TimeFunction) (foreignkey.Statement, error) {
	t := f.Chunked
	r, err := rangeArguments(q, c, t, "newer_than", "older_than")
	// Only whole chunks are selected.
	if start := t.SliceStart(r.from); start != r.from {
		r.from = t.SliceEnd(start)
	}
	r.before = max(t.SliceStart(r.before), math.MinInt64+2)
	sql, rows := statement.RangeParameters(t, r.from, r.before), " FROM "+expiry.TableAs(t)+" WHERE "+f.Call()+" BETWEEN $1 AND $2"
	if sql.Text = "SELECT " + f.Call() + rows; c.Sig.ChangesTables {
		sql.Text = "DELETE" + rows + " RETURNING " + f.Call()
	}
	return sql, err
}
