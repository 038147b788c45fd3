package rollup

import (
	"context"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// TRUNCATE erases the buckets that purges have frozen, because a program that empties its table in batches looks
// like a purge. The buckets of dropped slices stay. A row of the state table therefore records the purged buckets.

// readPurged returns the frozen times that only purges have frozen.
func (r *rollup) readPurged(ctx context.Context, tx *txn.Txn) (times spans, _ error) {
	record, err := r.readRecord(ctx, tx, purgedKey)
	if record == nil || err != nil {
		return nil, err
	}
	err = decodeRecord(record, func(r *recordReader) { times = r.spans() })
	return times, err
}

// changePurged changes the result of readPurged. The caller also writes the state, which serializes the changes.
func (c *change) changePurged(ctx context.Context, added, removed spans) error {
	old, err := c.readPurged(ctx, c.tx)
	times := old.union(added...).minus(removed)
	if err != nil || slices.Equal(times, old) {
		return err
	}
	record := schema.AppendRecord(nil, stateVersion, func(b []byte) []byte { return appendSpans(b, times) })
	return c.writeRecord(ctx, c.rollup, purgedKey, record)
}

// unsettled returns the buckets of r that lie after the start_offset of every refresh policy on its source.
// The policies of other continuous aggregates count, because those above r compute their history from its buckets.
func (k *limits) unsettled(r *rollup, now int64) spans {
	from := int64(math.MinInt64)
	for i := range k.list {
		from = max(from, k.list[i].settledUntil(now))
	}
	return spans{}.union(r.buckets.inside(timesOf(r.source, from, math.MaxInt64)))
}

// HasPurged reports whether a purge has frozen buckets of a continuous aggregate on t.
func (s *Service) HasPurged(ctx context.Context, t *schema.Table) (bool, error) {
	g := s.gateOf(t.ID)
	if _, err := s.Gate(ctx, t); g == nil || err != nil {
		return false, err
	}
	return slices.ContainsFunc(g.known.Load().list, func(l limit) bool { return l.hasPurged }), nil
}

// ThawPurged precedes a TRUNCATE of t, which the transaction has locked. It thaws the purged buckets, except those
// before the start_offset of a refresh policy. It returns the gate for the transaction's later writes to t,
// because the shared gate sees only committed states.
func (w Writer) ThawPurged(ctx context.Context, t *schema.Table) (txn.Gate, error) {
	shared := w.Service.gateOf(t.ID)
	if _, err := w.Service.Gate(ctx, t); shared == nil || err != nil {
		return nil, err
	}
	known := &limits{}
	for _, l := range shared.known.Load().list {
		if w.Catalog.ObjectByID(l.view.ID) == nil {
			continue // the transaction has dropped it
		}
		if err := w.Lock(ctx, l.view); err != nil {
			return nil, err
		}
		c, err := w.begin(ctx, l.view.ID)
		if err != nil {
			return nil, err
		}
		purged, err := c.readPurged(ctx, w.Txn)
		if err != nil {
			return nil, err
		}
		purged = purged.intersect(shared.known.Load().unsettled(c.rollup, w.Service.present(t)))
		c.now.frozen = c.now.frozen.minus(purged)
		if err := c.invalidate(ctx, c.buckets.all); err != nil {
			return nil, err
		}
		if err := c.changePurged(ctx, nil, purged); err != nil {
			return nil, err
		}
		l.frozen = instantsOf(t, c.now.frozen)
		known.list = append(known.list, l)
	}
	own := &gate{service: w.Service, source: t, read: shared.read, isPrivate: true}
	own.known.Store(known)
	return own, nil
}
