package txn

import (
	"context"
	"time"

	"github.com/dejaq/fasti/kv/base/batch"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// The messages of a delegated read by key cost several times as much as the read. So a coordinator sends
// concurrent queries to a site in batches.
// A batch takes one timestamp when it leaves. All its queries have begun by then, so the revision that comes
// with that timestamp confirms the metadata of each.
//
// The request lists the requests of the queries, as for methodDelegate, and the response has the replies. An
// empty reply tells a query to come again by itself.

const methodDelegateBatch = "site.queries"

const (
	// A batch with maxBatchQueries queries or maxBatchBytes of requests leaves at once. A busy site thus
	// gets several batches at a time, and can use several cores.
	maxBatchQueries, maxBatchBytes = 16, 64 << 10
	// A second batch leaves with overlapQueries. The coordinator's cores would otherwise idle while the
	// site works, if it has only a few clients.
	overlapQueries = 4
	// batchTimeout is how long a query that has to wait, for a prepared transaction say, can delay the others.
	batchTimeout = 100 * time.Millisecond
)

// queryQueue forms the batches for one site.
type queryQueue = batch.Queue[queryBatch]

// queryBatch has the arguments and the results of one call.
type queryBatch struct {
	requests     [maxBatchQueries][]byte
	count, bytes int

	replies [maxBatchQueries][]byte
	stamp   batchStamp
	err     error // of the oracle
}

// batchStamp is the timestamp of a batch, and the metadata revision that came with it.
type batchStamp struct {
	at  schema.Timestamp
	rev int64
}

// DelegateQuery is Delegate for a statement that writes and locks nothing, and is expected to take only
// microseconds. It shares its messages and its confirmation with other such statements.
func (t *Txn) DelegateQuery(ctx context.Context, job []byte) ([]byte, error) {
	p, db := t.provisional, t.db
	oracle, isRouted := db.opts.Oracle.(*route.Oracle)
	if node, err := p.group.Leader(ctx); err == nil && isRouted {
		d := &delegation{p: p, node: node, attempt: t.lastStamp}
		p.delegation = d
		request, position := d.request(job), 0
		b, err := db.queriesFor(node).Do(ctx, func(b *queryBatch) (isFull bool) {
			position = b.count
			b.requests[position], b.count, b.bytes = request, b.count+1, b.bytes+len(request)
			return b.count == maxBatchQueries || b.bytes >= maxBatchBytes
		}, func(b *queryBatch) { d.sendBatch(ctx, oracle, b) })
		if err != nil {
			return nil, err
		}
		switch reply := b.replies[position]; {
		case b.err != nil:
			return nil, b.err
		case len(reply) > 0 && reply[0] == replyRead:
			if err := d.confirmAt(ctx, b.stamp); err != nil {
				return nil, err
			}
			return d.acceptRead(ctx, reply)
		case len(reply) > 0:
			return nil, d.decline(ctx, reply, nil)
		}
	}
	result, _, err := t.Delegate(ctx, job, ExpectNoWrite)
	return result, err
}

func (db *DB) queriesFor(site schema.NodeID) *queryQueue {
	q, ok := db.queryQueues.Load(site)
	if !ok {
		q, _ = db.queryQueues.LoadOrStore(site, &queryQueue{Overlap: overlapQueries})
	}
	return q.(*queryQueue) //nolint:errcheck // the map holds only this type
}

// sendBatch makes the call of a batch that has the query of d. If the call fails or that query is
// cancelled, the replies stay empty.
func (d *delegation) sendBatch(ctx context.Context, oracle *route.Oracle, b *queryBatch) {
	db := d.p.t.db
	watched, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer d.p.group.Watch(watched, d.node, cancel)()
	w := wire.Writer{B: make([]byte, 0, 4*maxBatchQueries+b.bytes)}
	wire.WriteList(&w, b.requests[:b.count], w.Bytes)
	ts, rev, response, err := oracle.NowWithCall(ctx, watched, d.node, methodDelegateBatch, w.B)
	if err != nil {
		if ctx.Err() == nil {
			b.err = txnerr.FromGroup(err)
		}
		return
	}
	db.noteFresh(ts)
	db.noteRev(rev)
	b.stamp = batchStamp{ts, rev}
	r := wire.NewReader(response)
	for i := range b.count {
		b.replies[i] = r.Bytes()
	}
	if r.Done() != nil {
		clear(b.replies[:])
	}
}

// confirmAt is confirm with the revision of a timestamp that was requested after the statement had begun.
func (d *delegation) confirmAt(ctx context.Context, stamp batchStamp) error {
	db := d.p.t.db
	d.confirmedAt = stamp.at
	view, err := db.awaitViews(ctx, stamp.rev)
	if err == nil && (!db.isCurrent(&d.p.basis, view) || db.opts.Peers.Registry.View().Banned(d.node)) {
		err = errStale
	}
	return err
}

// serveBatch runs the queries of a batch one after the other.
func (db *DB) serveBatch(ctx context.Context, request []byte, open func([]byte) (Job, error)) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, batchTimeout)
	defer cancel()
	in, out := wire.NewReader(request), wire.Writer{B: make([]byte, 0, 2<<10)}
	queries := wire.ReadList(in, in.Bytes)
	if in.Done() != nil || len(queries) > maxBatchQueries {
		return nil, wire.ErrCorrupt
	}
	for _, query := range queries {
		var reply []byte
		if ctx.Err() == nil {
			reply, _ = db.serveDelegated(ctx, query, nil, open) // after an error there is no reply
		}
		if ctx.Err() != nil {
			reply = nil
		}
		out.Bytes(reply)
	}
	return out.B, nil
}
