// Package fill writes any number of rows into a draft, which is a table that nobody else can see yet. It
// takes as many transactions as it needs, so neither memory nor the size of a transaction bounds the rows.
// Loads, restores, rewrites and CREATE TABLE AS use it.
package fill

import (
	"context"
	"errors"
	"iter"
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// MaxBytes is the most that a Filler writes in one transaction, unless MaxTxnBytes is lower.
	MaxBytes = 64 << 20
	// MaxJobs bounds the concurrent transactions of Fill.
	MaxJobs = 8
	// A draft is filled in rounds, after each of which it is packed. A round adds 1/roundShare to what has
	// been written, but at least minRoundBytes. Its versions then take less space than the packed rows.
	roundShare, minRoundBytes = 16, 4 << 20
)

// Txn is a transaction that may write the draft.
type Txn interface {
	Expect(context.Context, *schema.Table, iter.Seq[*vector.Batch]) error
	Insert(context.Context, *schema.Table, *vector.Batch) error
	// Bytes returns how much it has written, and KeyFullness which share of its limit of keys it uses.
	Bytes() int64
	KeyFullness() float64
	Commit(context.Context) error
	// Rollback does nothing after Commit.
	Rollback(context.Context) error
}

// Options says what a Filler writes, and how.
type Options struct {
	Table       *schema.Table
	MaxTxnBytes int64
	Begin       func() Txn
	// EndRound, unless nil, packs the draft while no transaction writes it. rows counts all rows so far.
	EndRound func(ctx context.Context, rows int64, jobs int) error
	// SurvivePanic is deferred in the goroutines of concurrent jobs. It turns a panic into an error.
	SurvivePanic func(*error)
}

// Filler writes the rows of a draft in a series of transactions. It belongs to one goroutine.
type Filler struct {
	opts Options
	tx   Txn   // nil between two transactions
	rows int64 // inserted so far
	// written counts the bytes of the committed transactions, and roundStart those before the current round.
	written, roundStart int64
}

// New returns a Filler. The caller either calls Fill, or Insert and Commit and finally Rollback.
func New(o Options) *Filler { return &Filler{opts: o} }

// Fill writes the batches that next returns, until that returns nil, with up to jobs concurrent
// transactions. After an error the draft may have some of the rows.
func (f *Filler) Fill(ctx context.Context, jobs int, next func() (*vector.Batch, error)) (rows int64, err error) {
	if jobs > 1 {
		return f.fillConcurrently(ctx, jobs, next)
	}
	defer func() { err = errors.Join(err, f.Rollback(ctx)) }()
	for {
		b, err := next()
		if err != nil {
			return f.rows, err
		}
		if b == nil {
			return f.rows, f.Commit(ctx)
		}
		if err := f.Insert(ctx, b); err != nil {
			return f.rows, err
		}
	}
}

// leftInRound returns how many more bytes are to be committed before the draft is packed.
func (f *Filler) leftInRound() int64 {
	if f.opts.EndRound == nil {
		return math.MaxInt64
	}
	return f.roundStart + max(f.roundStart/roundShare, min(minRoundBytes, f.opts.MaxTxnBytes)) - f.written
}

func (f *Filler) endRound(ctx context.Context, jobs int) error {
	f.roundStart = f.written
	return f.opts.EndRound(ctx, f.rows, jobs)
}

func (f *Filler) current() Txn {
	if f.tx == nil {
		f.tx = f.opts.Begin()
	}
	return f.tx
}

// Expect passes the next batches to Txn.Expect.
func (f *Filler) Expect(ctx context.Context, batches iter.Seq[*vector.Batch]) error {
	return f.current().Expect(ctx, f.opts.Table, batches)
}

// Insert writes a batch, and commits whenever the current transaction is large enough.
func (f *Filler) Insert(ctx context.Context, b *vector.Batch) error {
	return InPieces(f.opts.Table, f.opts.MaxTxnBytes, b, func(b *vector.Batch) error {
		if err := f.current().Insert(ctx, f.opts.Table, b); err != nil {
			return err
		}
		f.rows += int64(b.Count())
		if f.tx.Bytes() < min(MaxBytes, f.opts.MaxTxnBytes/2, f.leftInRound()) && f.tx.KeyFullness() < 0.25 {
			return nil
		}
		return f.Commit(ctx)
	})
}

// Commit commits the current transaction.
func (f *Filler) Commit(ctx context.Context) error {
	f.written += f.current().Bytes()
	err := errors.Join(f.tx.Commit(ctx), f.Rollback(ctx))
	if err == nil && f.leftInRound() <= 0 {
		err = f.endRound(ctx, 1)
	}
	return err
}

// Rollback ends the current transaction, if there is one. The rows of earlier ones stay.
func (f *Filler) Rollback(ctx context.Context) error {
	tx := f.tx
	if f.tx = nil; tx == nil {
		return nil
	}
	return tx.Rollback(ctx)
}

// InPieces divides a batch that might not fit into a transaction that is half full.
func InPieces(t *schema.Table, maxTxnBytes int64, b *vector.Batch, insert func(*vector.Batch) error) error {
	// Each index may repeat the values. The rest of the half is a margin for this estimate.
	limit, fixed := int(maxTxnBytes/4)/(1+len(t.Indexes)), 48+16*len(b.Cols)
	whole := b.Count() * fixed
	for _, v := range b.Cols {
		whole += len(v.Arena)
	}
	if whole <= limit {
		return insert(b)
	}
	for rows := b.Rows().Selection(); len(rows) > 0; {
		n := 0
		for size := 0; n < len(rows) && size <= limit; n++ {
			size += fixed
			for _, v := range b.Cols {
				if row := int(rows[n]); len(v.Arena) > 0 && v.Kind == vector.Bytes && !v.IsNull(row) {
					size += len(v.Bytes(row))
				}
			}
		}
		if err := insert(&vector.Batch{Len: b.Len, Cols: b.Cols, Sel: rows[:n:n]}); err != nil {
			return err
		}
		rows = rows[n:]
	}
	return nil
}
