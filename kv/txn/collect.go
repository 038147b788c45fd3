package txn

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// readers knows the timestamps at which open transactions read, and at which their
// writes were checked: versions that only older reads could see are garbage.
type readers struct {
	mu sync.Mutex
	// open are the transactions that hold a timestamp, Txn.hold.
	open map[*Txn]struct{}
	// newest is the highest timestamp at which anything has been read: all that comes
	// reads above it.
	newest schema.Timestamp
}

// enter holds for t what it may read from now on. A transaction that has written keeps
// the timestamp that it held before: its writes are checked at it.
func (r *readers) enter(t *Txn) {
	if t.hold != 0 && len(t.lists) > 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	t.hold = max(r.newest, 1)
	r.open[t] = struct{}{}
}

// read notes at which timestamp t reads, after enter.
func (r *readers) read(t *Txn, at schema.Timestamp) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.newest = max(r.newest, at)
	if len(t.lists) == 0 {
		t.hold = at
	}
}

func (r *readers) leave(t *Txn) {
	if t.hold == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	t.hold = 0
	delete(r.open, t)
}

// last returns the highest timestamp at which anything has been read.
func (r *readers) last() schema.Timestamp {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.newest
}

// horizon returns the timestamp below which nobody reads any more.
func (r *readers) horizon() schema.Timestamp {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.newest
	for t := range r.open {
		at = min(at, t.hold)
	}
	return at
}

// collector removes, in the background, the versions of rows that nobody can read any
// more.
type collector struct {
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

func (c *collector) start(db *DB) {
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	if db.opts.CollectInterval < 0 {
		return
	}
	c.wg.Go(func() {
		tick := time.NewTicker(db.opts.CollectInterval)
		defer tick.Stop()
		for done := schema.Timestamp(0); ; {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			at := db.readers.horizon()
			if at == done {
				continue // nobody has read anything since
			}
			if _, err := db.Collect(ctx); err == nil {
				done = at
			} else if ctx.Err() == nil {
				db.opts.Logger.Warn("failed to garbage-collect old row versions", slog.Any("error", err))
			}
		}
	})
}

func (c *collector) close() {
	c.cancel()
	c.wg.Wait()
}

// past returns the oldest timestamp that a table's history has to reach back to from another one.
func past(t *schema.Table, from schema.Timestamp) schema.Timestamp {
	return from - min(from>>schema.LogicalBits, schema.Timestamp(t.History/1000))<<schema.LogicalBits
}

// Collect removes the versions of rows and index entries that no open or future
// transaction can read and no table's history has, and returns how many; and the entries of indexes
// that no table has any more.
func (db *DB) Collect(ctx context.Context) (removed int, err error) {
	h := replica.Horizons{All: db.readers.horizon(), Kept: map[schema.TableID]schema.Timestamp{}}
	if h.All == 0 {
		return 0, nil
	}
	for _, t := range db.opts.Tables() {
		if t.History > 0 {
			h.Kept[t.Storage()] = past(t, h.All)
		}
	}
	for _, g := range db.opts.Host.Groups() {
		n, err := g.Collect(ctx, h)
		removed += n
		if err != nil {
			return removed, groupError(err)
		}
	}
	return removed, db.removeUnused(ctx, h.All)
}
