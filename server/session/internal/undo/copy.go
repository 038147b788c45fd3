package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/kept"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// defaultCopyLifetime is how long a copy is kept if fasti.keep_dropped is 0.
const defaultCopyLifetime = time.Hour

// keepTable is fasti.keep_table(relation, as_of). It returns the kept table with the copy.
func (s Session) keepTable(q *op.Context, c *ddl.Call) (copied *schema.Table, err error) {
	t, err := s.tableToCopy(c)
	if err != nil {
		return nil, err
	}
	moment, at, err := s.Tx.PastTime(q.Go, &ast.Const{Kind: ast.String, Raw: c.Text("as_of")})
	if err != nil {
		return nil, err
	}
	// The session's own transaction reads the present, and it has to write.
	past := pastReader{tx: s.Engine.DB.Begin(txn.ReadCommitted), moment: moment, notice: s.Notice}
	defer func() { _ = past.tx.Rollback(context.WithoutCancel(q.Go)) }() // it has only read
	if err := past.tx.Snapshot.ReadAt(q.Go, at); err != nil {
		return nil, err
	}
	if past.sources, err = s.sourcesAt(t, at); err != nil {
		return nil, err
	}
	err = s.Nested(func() (err error) {
		copied, err = s.fillCopy(q, t, past)
		return err
	})
	return copied, err
}

// tableToCopy checks a call of keep_table, and returns its table.
func (s Session) tableToCopy(c *ddl.Call) (*schema.Table, error) {
	a, err := s.Identity.Authority()
	if err != nil {
		return nil, err
	}
	if !a.IsSuperuser { // no other role could read the copy, or drop it
		return nil, privilege.Denied("function", c.Sig.Name)
	}
	t, err := c.Table(a.View, "relation")
	switch {
	case err != nil:
		return nil, err
	case !c.Given("as_of"):
		return nil, errNull("as_of")
	case t.RollupID() != 0 || schema.TemporaryNamespace(t.Namespace):
		return nil, sqlerr.NotSupported("keep_table of a continuous aggregate or a temporary table")
	case !s.Engine.Kept.HasSpace():
		return nil, sqlerr.New(sqlerr.DiskFull, "no table can be kept, because %v", kept.ErrNoSpace)
	}
	return t, nil
}

// sourcesAt returns the descriptors with which the rows of t are read at a past timestamp.
func (s Session) sourcesAt(t *schema.Table, at schema.Timestamp) (sources []*schema.Table, _ error) {
	for _, source := range s.Tx.View().WithPartitions(t) {
		// What this transaction has changed has no timestamps yet.
		committed := s.Engine.Catalog.Table(source.ID)
		isChanged := committed == nil || committed.Version != source.Version
		if former := source.StoredAt(at); former != nil && s.Engine.Cluster.View().ShardCount(former.Storage()) > 0 {
			source = former
		}
		if isChanged || at < source.Changed {
			return nil, &read.PastError{Table: source, Newer: true}
		}
		if source.Partitioning == nil {
			sources = append(sources, source)
		}
	}
	return sources, nil
}

// fillCopy creates a kept table like t with the rows that past reads.
func (s Session) fillCopy(q *op.Context, t *schema.Table, past pastReader) (*schema.Table, error) {
	tx, err := s.Tx.TxnAtSnapshot(q.Go)
	if err != nil {
		return nil, err
	}
	copied := t.AsKept(schema.KeptByCopy)
	draft, err := s.Tx.CatalogTx().Draft(q.Go, copied)
	if err != nil {
		return nil, err
	}
	next, stop := iter.Pull2(past.batches(q.Go, t))
	defer stop()
	if _, err := tx.Fill(q.Go, draft, func() (*vector.Batch, error) {
		b, err, _ := next()
		return b, cmp.Or(err, q.Check())
	}); err != nil {
		return nil, err
	}
	now := s.Engine.Clock()
	copied = draft.Clone() // the catalog keeps the draft
	copied.Kept, copied.Since = new(*copied.Kept), schema.FilledEarly
	copied.Kept.At, copied.Kept.Until = now.UnixMicro(), now.Add(cmp.Or(s.Vars.Values().KeepDropped, defaultCopyLifetime)).UnixMicro()
	copied.SetKeptID(draft.ID)
	if err := s.Tx.RefreshCatalog(q.Go); err != nil {
		return nil, err
	}
	_, err = s.Tx.ApplyChange(q.Go, &schema.Change{At: schema.ByVersions, Tables: []*schema.Table{copied}})
	return copied, err
}

// pastReader reads a table, or its partitions, as of a past moment.
type pastReader struct {
	tx      *txn.Txn
	moment  time.Time
	sources []*schema.Table
	notice  func(*sqlerr.Error)
}

var errStopped = errors.New("the consumer has stopped")

// batches yields the rows of all sources with the columns of t, and then an error if there is one.
func (r pastReader) batches(ctx context.Context, t *schema.Table) iter.Seq2[*vector.Batch, error] {
	return func(yield func(*vector.Batch, error) bool) {
		for _, source := range r.sources {
			ordinals := t.OrdinalsIn(source)
			err := r.tx.EachBatch(ctx, source, func(b *vector.Batch) error {
				rows := &vector.Batch{Len: b.Len, Sel: r.unexpired(source, b)}
				for _, o := range ordinals {
					rows.Cols = append(rows.Cols, b.Cols[o])
				}
				if rows.Count() > 0 && !yield(rows, nil) {
					return errStopped
				}
				return nil
			})
			if _, hasLostSlices := errors.AsType[*txn.DroppedError](err); hasLostSlices {
				r.notice(&sqlerr.Error{
					Severity: "NOTICE", Code: sqlerr.SuccessfulCompletion,
					Message: fmt.Sprintf("the copy lacks the rows of \"%s\" that retention or drop_chunks has dropped since", source.Name),
				})
			} else if err != nil {
				if !errors.Is(err, errStopped) {
					yield(nil, err)
				}
				return
			}
		}
	}
}

// unexpired selects the rows of b that a query would have seen at that moment. nil selects all.
func (r pastReader) unexpired(t *schema.Table, b *vector.Batch) []uint16 {
	ttl, expires := t.TTL()
	if !expires {
		return nil
	}
	selected, reached := make([]uint16, 0, b.Len), ttl.Reached(r.moment.UnixMicro())
	for i := range b.Len {
		if d := vector.At(b.Cols[ttl.Column], i); d.Null || d.I > reached {
			selected = append(selected, uint16(i))
		}
	}
	return selected
}
