package store

import (
	"context"
	"hash/maphash"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/server/prom/sample"
)

const (
	// Remote write 2.0 and OTLP repeat the metadata in every request. A node stores the same
	// metadata again after describedFor, and remembers about maxDescribed elements.
	describedFor = 10 * time.Minute
	maxDescribed = 200_000
)

// storeMetadata writes the metadata that the node has not written recently, and returns its hashes.
func (w *writer) storeMetadata(ctx context.Context) (hashes []uint64, err error) {
	type description struct {
		sample.Metadata
		family  string
		storage uint64
	}
	var families []string
	w.db.mu.Lock()
	if time.Since(w.db.describedAt) > describedFor || len(w.db.described) > maxDescribed {
		w.db.described, w.db.describedAt = map[uint64]bool{}, time.Now()
	}
	for family, m := range w.batch.Metadata {
		hash := maphash.Comparable(w.store.seed, description{m, family, uint64(w.layout.metadata.Storage())})
		if !w.db.described[hash] {
			families, hashes = append(families, family), append(hashes, hash)
		}
	}
	w.db.mu.Unlock()
	if len(families) == 0 {
		return nil, nil
	}
	// Requests with overlapping families could deadlock, so they take turns.
	if _, err := w.conn.Rows(ctx, "SELECT 1 FROM prometheus.totals WHERE id = 1 FOR UPDATE"); err != nil {
		return nil, err
	}
	slices.Sort(families)
	var kinds, helps, units []string
	for _, family := range families {
		m := w.batch.Metadata[family]
		kinds, helps, units = append(kinds, m.Type), append(helps, m.Help), append(units, m.Unit)
	}
	array := func(texts []string) vector.Datum { return arrayOf(vector.Bytes, texts, vector.StringDatum) }
	_, err = w.conn.Rows(ctx, `INSERT INTO prometheus.metadata (metric, type, help, unit)
		SELECT * FROM unnest($1::text[], $2::text[], $3::text[], $4::text[])
		ON CONFLICT (metric) DO UPDATE SET type = excluded.type, help = excluded.help, unit = excluded.unit`,
		array(families), array(kinds), array(helps), array(units))
	return hashes, err
}

func (db *database) rememberMetadata(hashes []uint64) {
	db.mu.Lock()
	defer db.mu.Unlock()
	for _, hash := range hashes {
		db.described[hash] = true
	}
}
