package txn

import (
	"context"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// The ID of a row without a primary key is a timestamp of the oracle. It must be above the timestamp that its
// transaction holds, because the sealer packs the IDs below the horizon (M4 of package mvcc).

const (
	// statementIDs is how many row IDs come with the timestamp of a statement in a cluster.
	statementIDs = 16
	// A provisional statement has no such timestamp, so a node takes pooledIDs at once for all of those. It uses
	// them for at most poolAge, because the sealer assumes that IDs arrive about in their order.
	pooledIDs, poolAge = 256, 250 * time.Millisecond
)

// rowIDs returns the first of n consecutive IDs for rows of a table.
func (t *Txn) rowIDs(ctx context.Context, tbl *schema.Table, n int) (first schema.Timestamp, err error) {
	pool, spare := &t.db.idPool, 0
	// Users expect a regular table to return its rows in the order of their inserts, through whichever nodes.
	if t.IsProvisional() && tbl.Sliced() && n <= statementIDs {
		if first, ok := pool.take(n, t.Snapshot.readTS); ok {
			return first, nil
		}
		spare = pooledIDs
	}
	if n <= t.spareIDs {
		first, spare = t.lastStamp+1, 0
		t.lastStamp, t.spareIDs = t.lastStamp+schema.Timestamp(n), t.spareIDs-n
	} else {
		t.spareIDs = 0 // IDs ascend within a transaction
		if first, _, err = t.db.opts.Oracle.Now(ctx, n+spare); err != nil {
			return 0, txnerr.FromGroup(err)
		}
	}
	pool.advance(first+schema.Timestamp(n), spare)
	return first, nil
}

// idPool has a node's unused row IDs, which are [next, end).
type idPool struct {
	mu        sync.Mutex
	next, end schema.Timestamp
	filledAt  time.Time
}

// take removes n IDs from the pool, if it has n recent ones that are greater than above.
func (p *idPool) take(n int, above schema.Timestamp) (first schema.Timestamp, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// Old IDs are not used, because the sealer assumes that IDs arrive about in their order.
	if first = p.next; first <= above || first+schema.Timestamp(n) > p.end || time.Since(p.filledAt) > poolAge {
		return 0, false
	}
	p.next += schema.Timestamp(n)
	return first, true
}

// advance replaces the pool by n IDs, unless it has later ones. That keeps the IDs of one session ascending.
func (p *idPool) advance(first schema.Timestamp, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if first > p.next {
		p.next, p.end, p.filledAt = first, first+schema.Timestamp(n), time.Now()
	}
}
