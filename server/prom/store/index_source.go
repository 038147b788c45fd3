package store

import (
	"cmp"
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/prom/seriesindex"
	"github.com/dejaq/fasti/server/session"
)

// TrackedTables returns the tables of all databases for which queries ask which rows have changed.
func TrackedTables(all *catalog.View) (tables []*schema.Table) {
	for _, database := range all.Objects(schema.DatabaseObject) {
		if t := all.In(database.ID).Table(tableSchema, "series"); t != nil {
			tables = append(tables, t)
		}
	}
	return tables
}

// indexSource is the seriesindex.Source of a Reader. All roles share the index, so the source ignores
// privileges and policies. The Reader applies them to what it takes from the index.
type indexSource struct {
	conn *session.Direct
	txn  *txn.Txn
	*layout
	// These are from before any scan, which may see later shards.
	seriesShards, sampleShards int64
}

// openIndex sets r.index, unless the role or the tables cannot use it. The ordinary statements then do the
// work, and report a missing privilege.
func (r *Reader) openIndex(ctx context.Context) error {
	if r.isEmpty {
		return nil
	}
	// The tables of the last request are the best guess, because only the snapshot shows the present ones.
	expected := cmp.Or(r.store.lastQuery.Load(), new(txn.Query))
	t, err := r.conn.Snapshot(ctx, expected)
	if err != nil {
		return err
	}
	view := r.conn.View()
	if view == r.indexedView {
		return nil
	}
	r.index, r.indexedView = nil, view
	l, _ := r.findLayout()
	if l == nil || !l.samples.Sliced() || l.samples.Columns[l.samples.Time].Name != "time" || l.series.Sliced() {
		return nil
	}
	for _, table := range []*schema.Table{l.series, l.samples} {
		// Rows expire without a change, and those of partitions or of a former storage are elsewhere.
		if _, expires := table.TTL(); expires || table.Partitioning != nil || table.Since > t.Snapshot.ReadTS() || !r.conn.MaySelect(table) {
			return nil
		}
	}
	if tables := []*schema.Table{l.series, l.samples}; !slices.Equal(expected.Tables, tables) {
		r.store.lastQuery.Store(&txn.Query{Tables: tables})
	}
	r.hidesSeries, r.hidesSamples = r.conn.IsRestricted(l.series), r.conn.IsRestricted(l.samples)
	r.index = &seriesindex.Snapshot{Index: r.store.index, Postpone: r.postpone, Source: &indexSource{r.conn, t, l, t.Snapshot.ShardsRev(l.series), t.Snapshot.ShardsRev(l.samples)}}
	return nil
}

func (s *indexSource) Tables() seriesindex.Tables {
	return seriesindex.Tables{
		Series: s.series.Storage(), Samples: s.samples.Storage(), SeriesVersion: s.series.Version, SamplesVersion: s.samples.Version,
		SeriesShards: s.seriesShards,
	}
}

func (s *indexSource) Shards() int64 { return s.sampleShards }

func (s *indexSource) Timestamp() schema.Timestamp { return s.txn.Snapshot.ReadTS() }

func (s *indexSource) StoredTimes(ctx context.Context, r seriesindex.Range) (ranges []seriesindex.Range, err error) {
	stored, err := s.txn.Snapshot.StoredRanges(ctx, s.samples, r.First, r.Last+1)
	for _, times := range stored {
		ranges = append(ranges, seriesindex.Range{First: times.Lo, Last: times.Hi - 1})
	}
	return ranges, s.conn.Translate(err)
}

func (s *indexSource) ChangedTimes(ctx context.Context, r seriesindex.Range, since schema.Timestamp) (ranges []seriesindex.Range, err error) {
	changes, err := s.txn.Snapshot.ChangedSince(wire.Brief(ctx), s.samples, r.First, r.Last+1, since)
	for _, times := range changes.Ranges {
		ranges = append(ranges, seriesindex.Range{First: times.Lo, Last: times.Hi - 1})
	}
	return ranges, s.conn.Translate(err)
}

func (s *indexSource) ChangedSeries(ctx context.Context, since schema.Timestamp) (ids []int64, areKnown bool, err error) {
	ordinal := func(name string) int {
		return slices.IndexFunc(s.series.Columns, func(c schema.Column) bool { return c.Name == name })
	}
	changes, err := s.txn.Snapshot.ChangedRows(ctx, s.series, []int{ordinal("id"), ordinal("labels")}, since)
	for _, row := range changes.Rows {
		ids = append(ids, row[0].I)
	}
	return ids, !changes.IsUnknown, s.conn.Translate(err)
}

func (s *indexSource) ScanSamples(ctx context.Context, r seriesindex.Range, visit func(seriesindex.Samples) bool) error {
	query := sampleColumns(s.hasHistograms()) + ` FROM prometheus.samples WHERE "time" >= $1::timestamptz AND "time" <= $2::timestamptz`
	// Workers would spend as much time on copying the rows as on reading them.
	s.conn.SetWorkers(1)
	defer s.conn.SetWorkers(0)
	var cutter runCutter
	return s.conn.ScanUnchecked(ctx, s.samples, query, []vector.Datum{vector.IntDatum(r.First), vector.IntDatum(r.Last)}, func(c []*vector.Vector) error {
		n := c[0].Len
		if !visit(seriesindex.Samples{IDs: c[0].I64[:n], Times: c[1].I64[:n], Values: cutter.valuesOf(c[2]), Numbers: numberBits(c)}) {
			return session.ErrEnough
		}
		return nil
	})
}

func (s *indexSource) ScanLabels(ctx context.Context, ids []int64, visit func(int64, Labels) bool) error {
	return s.conn.ScanUnchecked(ctx, s.series, seriesByID, []vector.Datum{idArray(ids)}, func(c []*vector.Vector) error {
		for row := range c[0].Len {
			if !visit(c[0].I64[row], c[1].Bytes(row)) {
				return session.ErrEnough
			}
		}
		return nil
	})
}
