package rollup

import (
	"context"
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// dropLog records the times of the source's slices that drop_chunks has removed. A row at such a time
// was loaded afterwards. The frozen spans cannot tell that, because a frozen bucket may reach into a
// slice that has stayed.
type dropLog struct {
	all spans
	// holes are those of the times that were dropped while older slices stayed. Such a drop takes back
	// wrong rows, whereas dropping the oldest slices downsamples.
	holes spans
}

func (d *dropLog) encode() []byte {
	return schema.AppendRecord(nil, stateVersion, func(b []byte) []byte { return appendSpans(appendSpans(b, d.all), d.holes) })
}

func decodeDropLog(record []byte) (d dropLog, err error) {
	err = decodeRecord(record, func(r *recordReader) { d.all, d.holes = r.spans(), r.spans() })
	return d, err
}

func (c *change) readDropLog(ctx context.Context) (dropLog, error) {
	record, err := c.readRecord(ctx, c.tx, dropLogKey)
	if record == nil || err != nil {
		return dropLog{}, err
	}
	d, err := decodeDropLog(record)
	return c.trimDropLog(d), err
}

// trimDropLog bounds the log, and forgets the times beyond the source's retention. Rows that arrive
// there are about to be dropped again, and must not replace the history.
func (c *change) trimDropLog(d dropLog) dropLog {
	var expired spans
	if t := c.source; t.Retention != 0 && !t.RetentionSuspended() {
		expired = expired.union(timesOf(t, math.MinInt64, instantOf(t, t.RetainedFrom(c.service.Clock()))))
	}
	return dropLog{d.all.minus(expired).longest(maxStoredSpans), d.holes.minus(expired).longest(maxStoredSpans)}
}

// logDrop adds slices of the source to the drop log.
func (c *change) logDrop(ctx context.Context, dropped *drop) error {
	d, err := c.readDropLog(ctx)
	if err != nil {
		return err
	}
	d.all, d.holes = d.all.union(dropped.times...), d.holes.minus(dropped.times)
	if dropped.keepsOlder {
		d.holes = d.holes.union(dropped.times...)
	}
	d = c.trimDropLog(d)
	return c.writeRecord(ctx, c.rollup, dropLogKey, d.encode())
}

// thawReloaded makes the frozen buckets of a window stale if they have new rows, and reports whether
// there are any. A window with an open end leaves downsampled history alone: it names no particular
// time, and a new row there is more likely a stray one.
func (c *change) thawReloaded(ctx context.Context, window span, isBounded bool) (bool, error) {
	d, err := c.readDropLog(ctx)
	if err != nil {
		return false, err
	}
	frozen, dropped := c.now.frozen.intersect(spans{window}), d.holes
	if isBounded {
		dropped = d.all
	}
	if dropped = dropped.intersect(frozen); len(dropped) == 0 {
		return false, nil
	}
	// The snapshot may lie within a drop, and then still has rows that must not pass for new ones.
	if err := c.awaitDrop(ctx, lockTimeout); err != nil {
		return false, err
	}
	var reloaded spans
	err = c.service.atPresent(ctx, func(present *txn.Txn) (err error) {
		now := *c
		now.tx = present
		reloaded, err = now.bucketsWithRows(ctx, dropped)
		return err
	})
	if reloaded = reloaded.intersect(frozen); len(reloaded) == 0 || err != nil {
		return false, err
	}
	return true, c.thaw(ctx, reloaded)
}

// thaw makes whole buckets stale, whether they are frozen or not.
func (c *change) thaw(ctx context.Context, times spans) error {
	d, err := c.readDropLog(ctx)
	if err != nil {
		return err
	}
	c.now.frozen = c.now.frozen.minus(times)
	if err := c.invalidate(ctx, times.hull()); err != nil {
		return err
	}
	d = dropLog{d.all.minus(times), d.holes.minus(times)}
	return c.writeRecord(ctx, c.rollup, dropLogKey, d.encode())
}

// bucketsWithRows returns the buckets of the rows that the source has in some spans.
func (c *change) bucketsWithRows(ctx context.Context, in spans) (found spans, err error) {
	plan, err := c.plan("SELECT %[1]s FROM %[2]s WHERE %[1]s BETWEEN $1 AND $2 ORDER BY 1", lex.QuoteIdent(c.source.Columns[c.source.Time].Name), nameOf(c.source))
	if err != nil {
		return nil, err
	}
	collect := func(b *vector.Batch) error {
		for _, row := range b.Rows().Selection() {
			if t := vector.At(b.Cols[0], int(row)).I; len(found) == 0 || t > found[len(found)-1].to {
				found = append(found, c.buckets.covering(span{t, t}))
			}
		}
		if found = found.union(); len(found) > maxStoredSpans {
			return sqlerr.New(sqlerr.ProgramLimitExceeded, "the reloaded rows lie in more than %d separate ranges of frozen buckets", maxStoredSpans).
				WithHint("With force => true, the refresh computes all buckets of its window again.")
		}
		return nil
	}
	for _, s := range in {
		if err := c.query(ctx, plan, collect, vector.IntDatum(s.from), vector.IntDatum(s.to)); err != nil {
			return nil, err
		}
	}
	return found, nil
}
