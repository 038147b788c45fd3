package txn

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

const methodOldestBlocker = "table.oldest-blocker"

// ChangeTableYielding is ChangeTableIn with the wait of LockTableYielding.
func (t *Txn) ChangeTableYielding(ctx context.Context, storage schema.TableID, m tablelock.Mode) error {
	if err := t.LockTableYielding(ctx, storage, m); err != nil {
		return err
	}
	return t.ChangeTableIn(ctx, storage, m)
}

// LockTableYielding is LockTable for a statement that must not hold writers up for long. It waits
// just as long, but leaves the lock's queue again and again.
func (t *Txn) LockTableYielding(ctx context.Context, storage schema.TableID, m tablelock.Mode) error {
	if t.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, t.Timeout, replica.ErrLockTimeout)
		defer cancel()
	}
	// Each single wait is shorter than the usual timeout, so none would ever search for a deadlock.
	defer func(usual time.Duration) { t.DeadlockTimeout = usual }(t.DeadlockTimeout)
	t.DeadlockTimeout = tablelock.YieldTime / 10
	return t.db.lockPolitely(ctx, storage, math.MaxInt64, nil, func(wait lockWait) error {
		if err := t.usable(); err != nil {
			return err
		}
		return t.lockTable(ctx, storage, m, t.level, wait)
	})
}

// LockForUpkeep is LockTable for work that can be tried again later. It looks for a quiet moment for the
// time limit, and never keeps writers waiting for longer. It returns since when they have been waiting,
// or ErrBusy.
func (t *Txn) LockForUpkeep(ctx context.Context, storage schema.TableID, m tablelock.Mode, limit time.Duration) (since time.Time, err error) {
	if err := t.usable(); err != nil {
		return since, err
	}
	err = t.db.lockWhenQuiet(ctx, storage, m, limit, func(wait lockWait) error {
		since = time.Now()
		return t.lockTable(ctx, storage, m, t.level, wait)
	})
	return since, err
}

// lockForUpkeep is Txn.LockForUpkeep for a holder, in the mode AccessExclusive. A negative limit does not wait.
func (db *DB) lockForUpkeep(ctx context.Context, o *tablelock.Holder, storage schema.TableID, limit time.Duration) error {
	return db.lockWhenQuiet(ctx, storage, tablelock.AccessExclusive, limit, func(wait lockWait) error {
		return db.lockEverywhere(ctx, o, storage, tablelock.AccessExclusive, 0, wait)
	})
}

func (db *DB) lockWhenQuiet(ctx context.Context, storage schema.TableID, m tablelock.Mode, limit time.Duration, lock func(lockWait) error) error {
	oldest := func() (replica.TxnID, time.Duration) { return db.oldestBlocker(ctx, storage, m) }
	return db.lockPolitely(ctx, storage, limit, oldest, lock)
}

// lockPolitely is tablelock.Blockers.LockPolitely. It returns ErrBusy if the limit passes.
func (db *DB) lockPolitely(ctx context.Context, storage schema.TableID, limit time.Duration, oldest func() (replica.TxnID, time.Duration), lock func(lockWait) error) error {
	isLocked, err := db.blockers.LockPolitely(ctx, storage, limit, oldest, func(wait time.Duration) (bool, error) {
		err := lock(lockWait{wait, ErrBusy})
		if errors.Is(err, ErrBusy) {
			return false, nil
		}
		return err == nil, err
	})
	if !isLocked && err == nil {
		return ErrBusy
	}
	return err
}

// oldestBlocker is tablelock.Manager.OldestBlocker for all nodes.
func (db *DB) oldestBlocker(ctx context.Context, storage schema.TableID, m tablelock.Mode) (blocker replica.TxnID, age time.Duration) {
	if !db.shared() || !db.isPublic(storage) {
		return db.tables.OldestBlocker(storage, m)
	}
	// The answer is only advice, so a silent node, or one of an earlier release, is left to the lock request.
	ctx, cancel := context.WithTimeout(ctx, claimPoll)
	defer cancel()
	var request wire.Writer
	request.Uint(uint64(storage))
	request.Uint(uint64(m))
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, c := range db.opts.Peers.Registry.View().Coordinators() {
		all.Go(func() {
			response, err := db.Network().Call(ctx, c.Node, methodOldestBlocker, request.B)
			r := wire.NewReader(response)
			id, held := r.Bytes(), time.Duration(r.Int())
			mu.Lock()
			defer mu.Unlock()
			if err == nil && r.Done() == nil && held > age {
				age = held
				copy(blocker[:], id)
			}
		})
	}
	all.Wait()
	return blocker, age
}

func (db *DB) serveOldestBlocker(_ context.Context, request []byte) ([]byte, error) {
	r := wire.NewReader(request)
	storage, m := route.ReadTableID(r), tablelock.Mode(r.UintMax(uint64(tablelock.AccessExclusive)))
	if err := r.Done(); err != nil {
		return nil, err
	}
	blocker, age := db.tables.OldestBlocker(storage, m)
	var w wire.Writer
	w.Bytes(blocker[:])
	w.Int(int64(age))
	return w.B, nil
}
