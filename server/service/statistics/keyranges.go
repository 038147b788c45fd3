package statistics

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/estimate"
)

// collectByKey samples a regular table that is too large to be read, in ranges of its primary key.
// The first rows alone would mislead: those of a queue are its oldest. It returns nil if the keys cannot
// be divided.
func collectByKey(ctx context.Context, x *txn.Txn, t *schema.Table, rows float64) (*estimate.Statistics, error) {
	ranges, err := DivideKeys(ctx, x, t)
	if ranges == nil || err != nil {
		return nil, err
	}
	s, budget := newSample(t), maxVisitedRows
	for i := range ranges {
		// The last range is read backwards, so that the newest rows are seen.
		order := read.Order{By: read.KeyOrder, Desc: i == len(ranges)-1}
		used, _, err := visit(ctx, x, s, read.Spec{Key: ranges[i].Equal, KeyRanges: ranges[i : i+1], Order: order}, budget/(len(ranges)-i), largeTableWeight)
		if err != nil {
			return nil, err
		}
		budget -= used
	}
	// A few distant keys can leave nearly all rows in one range. The first rows are then the larger sample.
	if budget > maxVisitedRows*7/8 {
		return nil, nil
	}
	stats := s.summarize(rows)
	// Strings fill their ranges very unevenly, and only the beginning of each range was visited. A histogram
	// of the divided column would call most other values rare, so the planner had better guess.
	if c := &t.Columns[t.Key[len(ranges[0].Equal)]]; isString(c.Type) {
		v := stats.Columns[c.ID]
		v.Histogram = nil
		stats.Columns[c.ID] = v
	}
	return stats, nil
}

func isString(t types.Type) bool {
	return t.ID == types.Text || t.ID == types.Varchar || t.ID == types.Bytea
}

// DivideKeys returns up to 16 ascending ranges of equal width that cover the keys of a regular table.
// It returns nil if the keys cannot be divided.
func DivideKeys(ctx context.Context, x *txn.Txn, t *schema.Table) ([]keys.Range, error) {
	first, err := endKey(ctx, x, t, false)
	if first == nil || err != nil {
		return nil, err
	}
	last, err := endKey(ctx, x, t, true)
	if last == nil || err != nil {
		return nil, err
	}
	return spreadKeys(t, first, last), nil
}

// endKey returns the least or the greatest primary key, or nil if the table is empty.
func endKey(ctx context.Context, x *txn.Txn, t *schema.Table, greatest bool) (key []vector.Datum, err error) {
	scan, err := x.Scan(ctx, read.Spec{Table: t, Columns: t.Key, Order: read.Order{By: read.KeyOrder, Desc: greatest, Wanted: 1}})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, scan.Close()) }()
	reader, err := scan.Open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, reader.Close()) }()
	m, err := reader.Next()
	for i := 0; m != nil && err == nil && i < len(t.Key); i++ {
		var v vector.Vector
		if err = m.Decode(i, 0, 1, &v); err == nil {
			key = append(key, vector.At(&v, 0))
		}
	}
	return key, err
}

// spreadKeys divides the keys from first to last into ranges of the first column in which they differ.
// It returns nil unless that is an integer, a time, a uuid or a string.
func spreadKeys(t *schema.Table, first, last []vector.Datum) []keys.Range {
	for i, ordinal := range t.Key {
		typ := t.Columns[ordinal].Type
		lo, hi := keys.Append(nil, typ, first[i]), keys.Append(nil, typ, last[i])
		if bytes.Equal(lo, hi) {
			continue
		}
		var cuts []vector.Datum
		switch typ.ID {
		case types.Text, types.Varchar, types.Bytea:
			for _, cut := range interpolate([]byte(first[i].S), []byte(last[i].S)) {
				cuts = append(cuts, vector.StringDatum(string(cut)))
			}
		case types.Int2, types.Int4, types.Int8, types.Date, types.Timestamp, types.Timestamptz, types.UUID:
			for _, cut := range interpolate(lo, hi) {
				if d, _, err := keys.DecodeValue(append(cut, make([]byte, len(lo))...), typ, false); err == nil {
					cuts = append(cuts, d)
				}
			}
		default:
			return nil
		}
		// A cut at the last value gives it a range of its own, even if the column has only two values.
		if cuts = slices.Compact(cuts); len(cuts) < maxWindows-1 {
			cuts = append(cuts, last[i])
		}
		ranges := []keys.Range{{Equal: first[:i:i]}}
		for n, cut := range cuts {
			ranges[n].Hi = &keys.Bound{Value: cut, Strict: true}
			ranges = append(ranges, keys.Range{Equal: first[:i:i], Lo: &keys.Bound{Value: cut}})
		}
		return ranges
	}
	return nil
}

// interpolate returns byte strings at even steps between lo and hi. It takes the eight bytes after their
// common prefix for a number.
func interpolate(lo, hi []byte) (cuts [][]byte) {
	common := 0
	for common < min(len(lo), len(hi)) && lo[common] == hi[common] {
		common++
	}
	number := func(b []byte) uint64 {
		var word [8]byte
		copy(word[:], b[common:])
		return binary.BigEndian.Uint64(word[:])
	}
	step := (number(hi) - number(lo)) / maxWindows
	for i := uint64(1); i < maxWindows; i++ {
		cuts = append(cuts, binary.BigEndian.AppendUint64(slices.Clone(lo[:common]), number(lo)+i*step))
	}
	return cuts
}
