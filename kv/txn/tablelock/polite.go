package tablelock

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// New writers queue behind a request for a strong lock. A polite request therefore waits only briefly, leaves
// the queue to let the writers catch up, and comes again.
//
// Upkeep, which no client waits for, makes no request at all while a transaction that has held the table for a
// while is in its way. But a table can also have an unbroken series of such transactions, as under a continuous
// load. Upkeep then has to queue, because it would never get its turn.

const (
	// briefLock is the age up to which a holder is expected to end soon, and how long upkeep waits for it.
	briefLock = 50 * time.Millisecond
	// A statement first waits for firstWait, and then a quarter longer each time, up to longestWait.
	firstWait, longestWait = 10 * time.Millisecond, YieldTime / 4
	// After a statement's request has failed, the writers have the table for awayFactor times as long.
	awayFactor = 4
	// blockerPoll is the pause between two looks at a table's holders.
	blockerPoll = 20 * time.Millisecond
	// seriesLength is from how many different blockers in a row on upkeep queues behind them.
	seriesLength = 3
	// maxBlockedTables bounds a Blockers, which forgets all tables when it is full.
	maxBlockedTables = 4096
)

// LockPolitely calls lock, which waits as long as it is told, until that succeeds or limit has passed. For upkeep,
// oldest returns the oldest holder in the way. It is nil for a statement, which must get its turn beside any holder.
func (l *Blockers) LockPolitely(ctx context.Context, storage schema.TableID, limit time.Duration, oldest func() (replica.TxnID, time.Duration),
	lock func(wait time.Duration) (isLocked bool, err error),
) (isLocked bool, err error) {
	for began, patience := time.Now(), firstWait; ; patience = min(patience+patience/4, longestWait) {
		// The pauses vary, so that two requests which block each other sometimes wait together, and find their deadlock.
		wait, pause := patience, awayFactor*patience-patience/4+rand.N(patience/2)
		if oldest != nil {
			switch blocker, age := oldest(); {
			case age < briefLock:
				wait = min(limit, briefLock)
			case l.note(storage, blocker):
				wait = limit
			case age >= YieldTime:
				return false, nil // a holder of this age is unlikely to end within the limit
			default:
				wait = 0
			}
			pause = blockerPoll
		}
		if wait != 0 {
			if isLocked, err = lock(wait); isLocked {
				l.forget(storage)
			}
		}
		if isLocked || err != nil || time.Since(began) >= limit {
			return isLocked, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return false, context.Cause(ctx)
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
