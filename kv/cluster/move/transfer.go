package move

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

const (
	// New writers queue behind a move that waits for the table's lock. It therefore waits at most for
	// lockWait, and tries up to lockAttempts times. lockTimeout also covers the wait for a quiet moment,
	// and nodes that do not answer.
	lockWait     = 250 * time.Millisecond
	lockTimeout  = time.Second
	lockPause    = time.Second
	lockAttempts = 4
	// A large copy is not given up as soon: it gets another attempt for each bytesPerAttempt.
	bytesPerAttempt, maxLockAttempts = 16 << 20, 60
	// switchTimeout bounds the work under the lock, and then once more the undoing of that work.
	switchTimeout = 3 * time.Second
	// stepTimeout bounds the steps that keep no writer waiting.
	stepTimeout = time.Minute
	// progressEvery is how often the record gets the progress of the copy.
	progressEvery = 2 * time.Second
)

var errUndone = fmt.Errorf("%w: the move has been undone", cluster.ErrCannotMove)

// transfer is one move, from its record to the activation of the target.
type transfer struct {
	*Mover
	record cluster.Move
	token  [2]uint64
	// read counts the pages of the source, and sent those that were not empty.
	read, sent uint64
	reported   time.Time
	// isProven says that the rows were counted before the table was locked.
	isProven bool
}

func (t *transfer) run(ctx context.Context) error {
	ctx = t.opts.DB.Admission().Ensure(ctx)
	if err := t.begin(ctx); err != nil {
		return err
	}
	if err := t.catchUp(ctx); err != nil {
		return err
	}
	if t.isProven = t.record.CopiedBytes > maxPagesProvenUnderLock*int64(t.opts.PageBytes); t.isProven {
		if err := t.proveBesideWriters(ctx); err != nil {
			return err
		}
	}
	tx := t.opts.DB.Begin(txn.ReadCommitted)
	defer func() { _ = tx.Rollback(ctx) }() // it has nothing but the lock
	lockedAt, err := t.lockWriters(ctx, tx, t.record.Storage(), func() (int64, error) {
		err := t.catchUp(ctx)
		return t.record.CopiedBytes, err
	})
	if err != nil {
		return err
	}
	// The table's writers are waiting, so the last step takes no turns.
	switchErr := t.switchOver(admission.WithTask(ctx, nil), tx)

	// One of the groups should take writes before the lock is released, even if the caller has gone.
	ctx, cancel := context.WithTimeout(t.opts.DB.Halted(), switchTimeout)
	defer cancel()
	outcome, err := t.reopen(ctx, &t.record)
	if err != nil || outcome.State != cluster.MoveSwitched {
		return errors.Join(switchErr, err)
	}
	t.opts.Counters.Switched.Add(1)
	t.opts.Logger.Info("moved shards to another group", slog.Uint64("storage", uint64(outcome.Storage())),
		slog.Int("shards", len(outcome.Shards)), slog.Uint64("from", uint64(outcome.From)), slog.Uint64("to", uint64(outcome.To)),
		slog.String("reason", outcome.Reason.String()), slog.Int64("bytes", outcome.CopiedBytes), slog.Duration("pause", time.Since(lockedAt)))
	return nil
}

// begin records the move in the metadata and then in both groups, and starts the export.
func (t *transfer) begin(ctx context.Context) error {
	if err := t.register(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	m := &t.record
	t.reported = time.Now()
	defer t.opts.AtStage(Exporting)
	return t.call(ctx, m.From, methodExport, &step{id: m.ID}, func(r *wire.Reader) { t.token = [2]uint64{r.Uint(), r.Uint()} })
}

// register gives the move its ID, and tells the metadata and both groups.
func (t *transfer) register(ctx context.Context) (err error) {
	if t.beginning.Acquire(ctx, 1) != nil {
		return context.Cause(ctx)
	}
	defer t.beginning.Release(1)
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	m := &t.record
	if m.ID, err = t.opts.DB.Now(ctx); err != nil {
		return err
	}
	t.running.Store(m.ID, nil)
	if err := t.opts.Cluster.BeginMove(ctx, m); err != nil {
		return err
	}
	t.opts.AtStage(Recorded)
	if err := t.call(ctx, m.To, methodBegin, &step{id: m.ID, phase: replica.MoveReceiving, shards: m.Shards}, nil); err != nil {
		return err
	}
	return t.call(ctx, m.From, methodBegin, &step{id: m.ID, phase: replica.MoveSending, shards: m.Shards}, nil)
}

// lockWriters locks a table against writers, and returns since when they have been waiting. Before each
// attempt it calls catchUp, which returns how many bytes have been copied in all.
func (m *Mover) lockWriters(ctx context.Context, tx *txn.Txn, storage schema.TableID, catchUp func() (int64, error)) (since time.Time, err error) {
	for attempt := 1; ; attempt++ {
		copied, err := catchUp()
		if err != nil {
			return since, err
		}
		m.opts.AtStage(Copied)
		limited, cancel := context.WithTimeout(ctx, lockTimeout)
		since, err = tx.LockForUpkeep(limited, storage, tablelock.Exclusive, lockWait)
		cancel()
		switch {
		case err == nil:
			m.opts.AtStage(Locked)
			return since, nil
		case errors.Is(err, txn.ErrTableGone):
			return since, errTableGone
		case attempt >= min(lockAttempts+int(copied/bytesPerAttempt), maxLockAttempts):
			return since, fmt.Errorf("%w: other transactions keep the table locked, or a node does not answer", cluster.ErrCannotMove)
		}
		if err := tick.Sleep(ctx, lockPause); err != nil {
			return since, err
		}
	}
}

// catchUp copies at least everything that the source had applied before the call.
func (t *transfer) catchUp(ctx context.Context) error {
	for {
		if caughtUp, err := t.copyPage(ctx); caughtUp || err != nil {
			return err
		}
		admission.TaskOf(ctx).Pace(ctx)
		if time.Since(t.reported) >= progressEvery {
			if _, err := t.opts.Cluster.UpdateMove(ctx, &t.record); err != nil {
				return err
			}
			t.reported = time.Now()
		}
	}
}

func (t *transfer) copyPage(ctx context.Context) (caughtUp bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	m, view := &t.record, t.opts.Cluster.View()
	if node := view.FullNode(m.To); node != 0 {
		return false, fmt.Errorf("%w: the disk of node %d is nearly full", cluster.ErrCannotMove, node)
	}
	if m.Reason != cluster.MoveRequested && !view.BalancesShards() {
		return false, fmt.Errorf("%w: balancing has been turned off", cluster.ErrCannotMove)
	}
	var pairs []byte
	err = t.call(ctx, m.From, methodRead, &step{id: m.ID, token: t.token, page: t.read}, func(r *wire.Reader) {
		pairs, m.CopiedShards, caughtUp = r.Bytes(), r.Int(), r.Bool()
	})
	if t.read++; err != nil || len(pairs) == 0 {
		return caughtUp, err
	}
	if err := t.call(ctx, m.To, methodReceive, &step{id: m.ID, page: t.sent, data: pairs}, nil); err != nil {
		return false, err
	}
	t.sent++
	m.CopiedBytes += int64(len(pairs))
	t.opts.Counters.CopiedBytes.Add(int64(len(pairs)))
	return caughtUp, nil
}

// switchOver completes the copy and gives the shards to the target. tx has the table's lock.
func (t *transfer) switchOver(ctx context.Context, tx *txn.Txn) error {
	ctx, cancel := context.WithTimeout(ctx, switchTimeout)
	defer cancel()
	m := &t.record
	var summary []byte
	if err := t.call(ctx, m.From, methodClose, &step{id: m.ID, token: t.token}, func(r *wire.Reader) { summary = r.Bytes() }); err != nil {
		return err
	}
	t.opts.AtStage(Closed)
	// The statement holds the safepoint back for the installation, and brings the catalog up to date.
	if err := errors.Join(t.catchUp(ctx), tx.Statement(ctx)); err != nil {
		return err
	}
	if t.opts.Table(m.Storage()) == nil {
		return errTableGone
	}
	if !t.isProven {
		if err := t.proveCopy(ctx, tx.Snapshot.ReadTS()); err != nil {
			return err
		}
	}
	if err := t.call(ctx, m.To, methodInstall, &step{id: m.ID, at: tx.Snapshot.ReadTS(), page: t.sent, data: summary}, nil); err != nil {
		return err
	}
	t.opts.AtStage(Installed)
	switched := *m
	switched.State = cluster.MoveSwitched
	// A fenced coordinator has lost the table's lock, so others may have locked rows at the source.
	stored, err := t.opts.Cluster.UpdateMove(cluster.OnBehalfOf(ctx, t.opts.Coordinator.Alive()), &switched)
	if err != nil {
		return err
	}
	if stored == nil || stored.State != cluster.MoveSwitched {
		return errUndone
	}
	t.opts.AtStage(Switched)
	return nil
}
