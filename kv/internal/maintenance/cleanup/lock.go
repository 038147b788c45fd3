package cleanup

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/internal/transaction/txnerr"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// New writers queue behind a request for a strong lock. Upkeep therefore makes none while a transaction
// that has held the table for a while is in its way. But a table can also have an unbroken series of such
// transactions, as under a continuous load. Upkeep then has to queue, because it would never get its turn.

const (
	// briefLock is the age up to which a holder is expected to end soon, and how long upkeep waits for it.
	briefLock = 50 * time.Millisecond
	// blockerPoll is the pause between two looks at a table's holders.
	blockerPoll = 20 * time.Millisecond
	// seriesLength is from how many different blockers in a row on upkeep queues behind them.
	seriesLength = 3
	// maxBlockedTables bounds a Blockers, which forgets all tables when it is full.
	maxBlockedTables = 4096
)

// LockWhenQuiet calls lock at the moments at which that is likely to succeed, until it does or limit has passed.
// oldest returns the oldest holder in its way. lock waits as long as it is told, and then returns ErrBusy.
func (l *Blockers) LockWhenQuiet(ctx context.Context, storage schema.TableID, limit time.Duration, oldest func() (replica.TxnID, time.Duration), lock func(wait time.Duration) error) error {
	for began := time.Now(); ; {
		var wait time.Duration
		switch blocker, age := oldest(); {
		case age < briefLock:
			wait = min(limit, briefLock)
		case l.note(storage, blocker):
			wait = limit
		case age >= tablelock.YieldTime:
			return txnerr.ErrBusy // a holder of this age is unlikely to end within the limit
		}
		if wait != 0 {
			err := lock(wait)
			if err == nil {
				l.forget(storage)
			}
			if !errors.Is(err, txnerr.ErrBusy) {
				return err
			}
		}
		if time.Since(began) >= limit {
			return txnerr.ErrBusy
		}
		select {
		case <-time.After(blockerPoll):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Blockers has, for each table, the transactions that upkeep has met since it last got the lock.
type Blockers struct {
	mu     sync.Mutex
	tables map[schema.TableID]blockerSeries
}

type blockerSeries struct {
	last   replica.TxnID
	length int
}

// note records a blocker, and reports whether upkeep should queue behind it. That is so only once for each.
func (l *Blockers) note(storage schema.TableID, blocker replica.TxnID) (shouldQueue bool) {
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

func (l *Blockers) forget(storage schema.TableID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.tables, storage)
}
