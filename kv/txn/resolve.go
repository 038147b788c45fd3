package txn

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
)

const (
	resolveWorkers = 4
	// resolveQueue bounds the committed transactions that wait to be resolved in the background. When the
	// queue is full, Commit resolves its transaction itself.
	resolveQueue   = 1024
	resolveTries   = 5
	resolvePause   = 50 * time.Millisecond
	resolveTimeout = 2 * time.Minute
	// releaseTimeout bounds how long a rollback waits for its groups.
	releaseTimeout = 10 * time.Second
)

// resolution is a decided transaction that its groups have to resolve.
type resolution struct {
	txn     replica.TxnID
	outcome replica.Outcome
	anchor  *route.Group
	groups  []*route.Group
	// others have no part in it, but reserved rows or staged chunks that are not
	// wanted any more.
	others []*route.Group
}

// resolve tells all groups once, and returns the first error.
func (j *resolution) resolve(ctx context.Context) error {
	groups := slices.Concat(j.groups, j.others)
	return cmp.Or(route.ForAll(ctx, groups, func(ctx context.Context, i int) error {
		if i >= len(j.groups) {
			return groups[i].Resolve(ctx, j.txn, replica.Outcome{})
		}
		return groups[i].Resolve(ctx, j.txn, j.outcome)
	})...)
}

// resolver resolves decided transactions in the background.
type resolver struct {
	db   *DB
	jobs chan resolution
	wg   sync.WaitGroup
	// mu keeps add from sending after close.
	mu     sync.RWMutex
	closed bool
}

func (r *resolver) start(db *DB) {
	jobs := make(chan resolution, resolveQueue)
	r.db, r.jobs = db, jobs
	for range resolveWorkers {
		r.wg.Go(func() {
			for j := range jobs {
				r.run(j)
			}
		})
	}
}

// add queues a resolution. It runs the resolution itself if the queue is full or closed.
func (r *resolver) add(j resolution) {
	r.mu.RLock()
	if !r.closed {
		select {
		case r.jobs <- j:
			r.mu.RUnlock()
			return
		default:
		}
	}
	r.mu.RUnlock()
	r.run(j)
}

// close finishes the queued resolutions, and stops the resolver.
func (r *resolver) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	close(r.jobs)
	r.wg.Wait()
}

// run resolves a transaction in all its groups, with a few retries. If it still fails, the groups'
// sweepers find the transaction and resolve it.
func (r *resolver) run(j resolution) {
	ctx, cancel := context.WithTimeout(r.db.halted, resolveTimeout)
	defer cancel()
	for try := 1; ; try++ {
		err := j.resolve(ctx)
		if err == nil {
			if j.anchor != nil {
				j.anchor.Forget(ctx, j.txn)
			}
			return
		}
		if try == resolveTries || errors.Is(err, replica.ErrClosed) || ctx.Err() != nil {
			r.db.opts.Logger.Debug("failed to resolve a transaction; the sweeper will retry",
				slog.String("txn", j.txn.String()), slog.Any("error", err))
			return
		}
		time.Sleep(resolvePause)
	}
}

// release makes groups drop what they hold for an abandoned transaction that was never prepared.
func (db *DB) release(ctx context.Context, txn replica.TxnID, groups []*route.Group) error {
	if len(groups) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	j := resolution{txn: txn, others: groups}
	return txnerr.FromGroup(j.resolve(ctx))
}

// abort records the abort of a transaction that may be prepared in some groups, and resolves it there.
// If that fails, the groups' sweepers do it later. Readers treat the transaction as undecided until
// then.
func (db *DB) abort(txn replica.TxnID, anchor *route.Group, groups []*route.Group) {
	ctx, cancel := context.WithTimeout(db.halted, releaseTimeout)
	defer cancel()
	for {
		o, err := anchor.Decide(ctx, txn, 0, false)
		if err == nil {
			db.resolver.run(resolution{txn, o, anchor, groups, nil})
			return
		}
		if errors.Is(err, replica.ErrClosed) || ctx.Err() != nil {
			db.opts.Logger.Warn("failed to abort a transaction",
				slog.String("txn", txn.String()), slog.Any("error", err))
			return
		}
		time.Sleep(resolvePause)
	}
}

// isLarge reports whether a participant's writes are resolved in steps.
func (db *DB) isLarge(p participant) bool {
	return p.staged >= cmp.Or(db.opts.LargeChunks, replica.LargeChunks+1)
}
