package txn

import (
	"cmp"
	"context"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// MaxFillJobs bounds the concurrent transactions of Restore.
	MaxFillJobs = 8
	// jobBytes is how much memory the rows of one job take, apart from their last batch.
	jobBytes = 2 << 20
)

// Restore is Txn.Fill for the rows of a backup, with 1 to MaxFillJobs concurrent transactions. t is
// ReadCommitted, and next reads no tables. Rows may be somewhat above the limit: the original of such a row
// lacked the columns that were added later, whose defaults the descriptor supplied.
func (t *Txn) Restore(ctx context.Context, tbl *schema.Table, jobs int, next func() (*vector.Batch, error)) (rows int64, err error) {
	if err := t.Own(ctx, tbl.Storage()); err != nil {
		return 0, err
	}
	t.HoldOnly() // a restore can take hours
	if jobs == 1 {
		rows, err = t.db.Fill(ctx, tbl, next)
	} else {
		rows, err = t.db.newFiller(tbl).fillConcurrently(ctx, jobs, next)
	}
	if err == nil && t.outdated {
		err = ErrConflict
	}
	return rows, err
}

// jobResult is what a job of fillConcurrently has committed.
type jobResult struct {
	rows, bytes int64
	err         error
}

// fillConcurrently is fill with several jobs. Each takes consecutive batches, so that the jobs of a
// time series mostly write different shards.
func (f *filler) fillConcurrently(ctx context.Context, jobs int, next func() (*vector.Batch, error)) (rows int64, err error) {
	results, running := make(chan jobResult, jobs), 0
	awaitAllBut := func(n int) {
		for ; running > n; running-- {
			r := <-results
			f.rows, f.written, err = f.rows+r.rows, f.written+r.bytes, cmp.Or(err, r.err)
		}
	}
	for {
		var batches []*vector.Batch
		batches, err = copyBatches(next, min(jobBytes, f.db.opts.MaxTxnBytes))
		if awaitAllBut(jobs - 1); err == nil && f.leftInRound() <= 0 {
			if awaitAllBut(0); err == nil {
				err = f.endRound(ctx, jobs)
			}
		}
		if len(batches) == 0 || err != nil {
			awaitAllBut(0)
			return f.rows, err
		}
		running++
		go func() { results <- f.db.runFillJob(ctx, f.table, batches) }()
	}
}

// copyBatches returns copies of the next batches, until they have a size. It returns none at the end.
func copyBatches(next func() (*vector.Batch, error), bytes int64) (batches []*vector.Batch, _ error) {
	for bytes > 0 {
		b, err := next()
		if b == nil || err != nil {
			return batches, err
		}
		// vector.Copy would share dictionaries, and copy all of an arena of which b uses a part.
		kinds := make([]vector.Kind, len(b.Cols))
		for i, v := range b.Cols {
			kinds[i] = v.Kind
		}
		rows := vector.NewBuilder(kinds...)
		if err := rows.Append(b); err != nil {
			return nil, err
		}
		// A row counts with its key too, because a table may have no columns.
		batches, bytes = append(batches, rows.Batch()), bytes-rows.Used()-8*int64(rows.Len())
	}
	return batches, nil
}

func (db *DB) runFillJob(ctx context.Context, t *schema.Table, batches []*vector.Batch) (r jobResult) {
	defer db.sites.SurvivePanic(&r.err)
	job := filler{db: db, table: t, restores: db.opts.Cluster.View().Level() >= cluster.LevelLongRestoredRows}
	r.rows, r.err = job.fill(ctx, func() (b *vector.Batch, _ error) {
		if len(batches) > 0 {
			b, batches = batches[0], batches[1:]
		}
		return b, nil
	})
	r.bytes = job.written
	return r
}
