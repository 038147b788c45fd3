package fill

import (
	"cmp"
	"context"

	"github.com/dejaq/fasti/kv/column/vector"
)

// jobBytes is how much memory the rows of one job take, apart from their last batch.
const jobBytes = 2 << 20

// jobResult is what a job of fillConcurrently has committed.
type jobResult struct {
	rows, bytes int64
	err         error
}

// fillConcurrently is Fill with several jobs. Each takes consecutive batches, so that the jobs of a
// time series mostly write different shards.
func (f *Filler) fillConcurrently(ctx context.Context, jobs int, next func() (*vector.Batch, error)) (rows int64, err error) {
	results, running := make(chan jobResult, jobs), 0
	awaitAllBut := func(n int) {
		for ; running > n; running-- {
			r := <-results
			f.rows, f.written, err = f.rows+r.rows, f.written+r.bytes, cmp.Or(err, r.err)
		}
	}
	for {
		var batches []*vector.Batch
		batches, err = copyBatches(next, min(jobBytes, f.opts.MaxTxnBytes))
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
		go func() { results <- runJob(ctx, f.opts, batches) }()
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
		rows := vector.NewBuilder(vector.Kinds(b.Cols)...)
		if err := rows.Append(b); err != nil {
			return nil, err
		}
		// A row counts with its key too, because a table may have no columns.
		batches, bytes = append(batches, rows.Batch()), bytes-rows.Used()-8*int64(rows.Len())
	}
	return batches, nil
}

func runJob(ctx context.Context, o Options, batches []*vector.Batch) (r jobResult) {
	defer o.SurvivePanic(&r.err)
	o.EndRound = nil // other jobs are writing
	job := New(o)
	r.rows, r.err = job.Fill(ctx, 1, func() (b *vector.Batch, _ error) {
		if len(batches) > 0 {
			b, batches = batches[0], batches[1:]
		}
		return b, nil
	})
	r.bytes = job.written
	return r
}
