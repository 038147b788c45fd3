package txn

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/schema"
)

// This file locks tables for upkeep, which is work that can be tried again later.
//
// New writers queue behind a request for a strong lock. Upkeep therefore makes none while a transaction
// that has held the table for a while is in its way. But a table can also have an unbroken series of such
// transactions, as under a continuous load. Upkeep then has to queue, because it would never get its turn.

const (
	methodOldestBlocker = "table.oldest-blocker"
	// briefLock is the age up to which a holder is expected to end soon, and how long upkeep waits for it.
	briefLock = 50 * time.Millisecond
	// blockerPoll is the pause between two looks at a table's holders.
	blockerPoll = 20 * time.Millisecond
	// seriesLength is from how many different blockers in a row on upkeep queues behind them.
	seriesLength = 3
	// maxBlockedTables bounds a blockerLog, which forgets all tables when it is full.
	maxBlockedTables = 4096
)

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

// lockWhenQuiet calls lock at the moments at which that is likely to succeed, until it does or limit has passed.
func (db *DB) lockWhenQuiet(ctx context.Context, storage schema.TableID, m tablelock.Mode, limit time.Duration, lock func(lockWait) error) error {
	for began := time.Now(); ; {
		var wait time.Duration
		switch blocker, age := db.oldestBlocker(ctx, storage, m); {
		case age < briefLock:
			wait = min(limit, briefLock)
		case db.blockers.note(storage, blocker):
			wait = limit
		case age >= tablelock.YieldTime:
			return ErrBusy // a holder of this age is unlikely to end within the limit
		}
		if wait != 0 {
			err := lock(lockWait{wait, ErrBusy})
			if err == nil {
				db.blockers.forget(storage)
			}
			if !errors.Is(err, ErrBusy) {
				return err
			}
		}
		if time.Since(began) >= limit {
			return ErrBusy
		}
		select {
		case <-time.After(blockerPoll):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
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

// blockerLog has, for each table, the transactions that upkeep has met since it last got the lock.
type blockerLog struct {
	mu     sync.Mutex
	tables map[schema.TableID]blockerSeries
}

type blockerSeries struct {
	last   replica.TxnID
	length int
}

// note records a blocker, and reports whether upkeep should queue behind it. That is so only once for each.
func (l *blockerLog) note(storage schema.TableID, blocker replica.TxnID) (shouldQueue bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	series := l.tables[storage]
	if series.length > 0 && series.last == blocker {
		return false
	}
	if l.tables == nil || len(l.tables) >= maxBlockedTables {
		l.tables = map[schema.TableID]blockerSeries{}
	}
	l.tables[storage] = blockerSeries{blocker, series.length + 1}
	return series.length+1 >= seriesLength
}

func (l *blockerLog) forget(storage schema.TableID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.tables, storage)
}
