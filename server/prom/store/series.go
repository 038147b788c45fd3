package store

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/service/verdict"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/json"
)

// resolveSeries fills in w.facts, from the cache, from the table, or by creating series. The ID of
// a series beyond the limit stays 0.
func (w *writer) resolveSeries(ctx context.Context) error {
	var unknown []int
	w.facts = w.facts[:0]
	for slot, e := range w.entries {
		f := e.facts
		if f.id == 0 || f.generation != w.generation {
			f, unknown = facts{generation: w.generation}, append(unknown, slot)
		}
		w.facts = append(w.facts, f)
	}
	if len(unknown) == 0 {
		return nil
	}
	if err := w.lookUpSeries(ctx, unknown); err != nil {
		return err
	}
	if unknown = slices.DeleteFunc(unknown, func(slot int) bool { return w.facts[slot].id != 0 }); len(unknown) == 0 {
		return nil
	}
	if w.isSifting {
		if err := w.findRefusedSeries(ctx, unknown); err != nil {
			return err
		}
		unknown = slices.DeleteFunc(unknown, func(slot int) bool { return w.refusedSeries[slot] != nil })
	}
	return w.createSeries(ctx, unknown)
}

// findRefusedSeries tries which new series a user's constraint or trigger refuses. It keeps none, because the
// IDs of a request's series must be consecutive.
func (w *writer) findRefusedSeries(ctx context.Context, slots []int) error {
	undo := errors.New("the series can be created")
	_, err := verdict.Sift(len(slots), func(from, to int) error {
		err := w.conn.Try(ctx, func() error { return cmp.Or(w.createSeries(ctx, slots[from:to]), undo) })
		if e, ok := errors.AsType[*sqlerr.Error](err); ok && e.Constraint == "series_pkey" {
			return sqlerr.New(sqlerr.SerializationFailure, "another node has taken the IDs of new series")
		}
		if errors.Is(err, undo) {
			return nil
		}
		return err
	}, func(i int, reason error) { w.refusedSeries[slots[i]] = reason })
	for _, slot := range slots {
		w.facts[slot] = facts{generation: w.generation}
	}
	w.createdHashes = nil
	return err
}

func (w *writer) lookUpSeries(ctx context.Context, slots []int) error {
	byHash, filter := map[int64][]int{}, w.filter()
	for _, slot := range slots {
		if hash := hashKey(w.keys[slot]); !filter.excludes(hash) {
			byHash[hash] = append(byHash[hash], slot)
		}
	}
	if len(byHash) == 0 {
		return nil
	}
	hashes := arrayOf(vector.Int32, slices.Sorted(maps.Keys(byHash)), vector.IntDatum)
	const query = "SELECT id, hash, labels, sweep FROM prometheus.series WHERE hash = ANY ($1::int4[])"
	var marked []int64
	err := w.conn.Scan(ctx, query, []vector.Datum{hashes}, func(columns []*vector.Vector) error {
		for i := range columns[0].Len {
			for _, slot := range byHash[columns[1].Int(i)] {
				if hasKey(columns[2].Bytes(i), w.keys[slot]) {
					w.facts[slot].id = columns[0].I64[i]
					if !columns[3].IsNull(i) {
						marked = append(marked, w.facts[slot].id)
					}
				}
			}
		}
		return nil
	})
	if err == nil && len(marked) > 0 {
		// These series are about to get samples, so a sweep must not delete them.
		_, err = w.conn.Rows(ctx, "UPDATE prometheus.series SET sweep = NULL WHERE id = ANY ($1::int8[])", idArray(marked))
	}
	return err
}

func (w *writer) createSeries(ctx context.Context, slots []int) error {
	totals, err := w.conn.Rows(ctx, "SELECT last_series_id, series, max_series FROM prometheus.totals WHERE id = 1")
	if err != nil {
		return err
	}
	if len(totals) != 1 {
		return errNoRow("totals")
	}
	w.maxSeries = totals[0][2].I
	if w.created = max(0, min(int64(len(slots)), w.maxSeries-totals[0][1].I)); w.created == 0 {
		return nil
	}
	if err := w.skipUsedIDs(ctx, totals[0][0].I); err != nil {
		return err
	}
	if err := w.loadFilter(ctx, totals[0][1].I); err != nil {
		return err
	}
	// No other node is writing, so only this node's requests can have uncommitted IDs.
	w.db.mu.Lock()
	w.firstID = max(w.db.lastID, totals[0][0].I) + 1
	w.db.lastID = w.firstID + w.created - 1
	w.db.mu.Unlock()

	n := int(w.created)
	ids, hashes, labels := &vector.Vector{Kind: vector.Int64, Len: n}, &vector.Vector{Kind: vector.Int32, Len: n}, &vector.Vector{Kind: vector.Bytes, Len: n}
	var object json.Builder
	for i, slot := range slots[:n] {
		id, start := w.firstID+int64(i), len(labels.Arena)
		w.facts[slot] = facts{id: id, generation: w.generation, newest: math.MinInt64, token: w.token}
		if labels.Arena, err = appendLabels(labels.Arena, &object, w.keys[slot].All()); err != nil {
			return err
		}
		labels.Spans = append(labels.Spans, vector.Span{Off: uint32(start), Len: uint32(len(labels.Arena) - start)})
		ids.I64, hashes.I32 = append(ids.I64, id), append(hashes.I32, int32(hashKey(w.keys[slot])))
	}
	w.createdHashes = hashes.I32
	return w.conn.Copy(ctx, "COPY prometheus.series (id, hash, labels) FROM STDIN",
		[]types.ID{types.Int8, types.Int4, types.JSONB}, []*vector.Vector{ids, hashes, labels})
}

// skipUsedIDs raises the node's last ID above all stored ones. The totals lag behind those if only
// some of the tables were restored, and a new series would then inherit the samples of another.
// It searches once after a start, and again when a restore has given a table another storage.
func (w *writer) skipUsedIDs(ctx context.Context, recorded int64) error {
	storages := [...]schema.TableID{w.layout.totals.Storage(), w.layout.series.Storage(), w.layout.samples.Storage()}
	w.db.mu.Lock()
	isChecked := w.db.checkedStorages == storages
	w.db.mu.Unlock()
	if isChecked {
		return nil
	}
	// The conditions let the scans skip blocks by their bounds.
	rows, err := w.conn.Rows(ctx, `SELECT greatest($1::int8,
		(SELECT pg_catalog.max(id) FROM prometheus.series WHERE id > $1::int8),
		(SELECT pg_catalog.max(series_id) FROM prometheus.samples WHERE series_id > $1::int8))`, vector.IntDatum(recorded))
	if err != nil {
		return err
	}
	w.db.mu.Lock()
	defer w.db.mu.Unlock()
	w.db.lastID, w.db.checkedStorages = max(w.db.lastID, rows[0][0].I), storages
	return nil
}

func (w *writer) countSeries(ctx context.Context) error {
	if w.created == 0 {
		return nil
	}
	_, err := w.conn.Rows(ctx, "UPDATE prometheus.totals SET series = series + $1::int8, last_series_id = greatest(last_series_id, $2::int8) WHERE id = 1",
		vector.IntDatum(w.created), vector.IntDatum(w.firstID+w.created-1))
	// Even a commit that reports a failure may store the series, which then need their views.
	w.db.views.markPending(w.firstID)
	return err
}
