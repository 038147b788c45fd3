package writebuf

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"hash/maphash"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/writeindex"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// The row IDs of a table without a primary key say nothing about the series, so a scan of one series would have
// to read all of the transaction's rows. The index therefore has each write to such a table a second time:
//
//	an insert or an update          insertedPrefix, hash of the series, locator up to the shard, time, row key
//	the first change of a stored row  changedPrefix, locator
//
// A change does not name the series that the stored row had, so every scan lays all of the second kind over the stored
// rows, as deletions. A row that the transaction has inserted itself needs no such entry, however often it changes.
// These prefixes begin with the system group, which has no rows.
const insertedPrefix, changedPrefix = "\x00\x00\x00\x00i", "\x00\x00\x00\x00c"

const (
	// The locator and the time of an inserted row begin at these offsets of its key.
	insertedLocatorAt = len(insertedPrefix) + 8
	insertedTimeAt    = insertedLocatorAt + keys.RowOffset
	// maxSeries bounds the series that a scan seeks one by one.
	maxSeries = 256
)

// seriesSeed is the seed of the hashes, which never leave the process.
var seriesSeed = maphash.MakeSeed()

// seriesOrder names the columns by which inserted rows are indexed.
type seriesOrder struct {
	lead     schema.ColumnID
	leadType types.ID
	// isTimed means that the table's time column has timestamps. All rows of other tables have the time 0 here.
	isTimed bool
}

// seriesOrderOf returns the zero value unless a table's rows need an index by series. codec may be nil.
func seriesOrderOf(codec *mvcc.Codec) seriesOrder {
	if codec == nil || !codec.RowID() || !codec.Table().Searched() {
		return seriesOrder{}
	}
	t := codec.Table()
	lead := &t.Columns[t.SortedBy()[0]]
	// After a rollback to a savepoint, another new column can give the earlier rows another value under the same ID.
	if lead.Missing != nil {
		return seriesOrder{}
	}
	isTimed := t.Sliced() && slices.Contains([]types.ID{types.Timestamp, types.Timestamptz}, t.Columns[t.Time].Type.ID)
	return seriesOrder{lead.ID, lead.Type.ID, isTimed}
}

// seriesPrefix returns what the keys of the inserted rows of a series begin with. Equal values have equal
// encodings. A collision of their hashes only adds rows that the scan's filter drops.
func seriesPrefix(t *schema.Table, lead vector.Datum) []byte {
	hash := maphash.Bytes(seriesSeed, keys.AppendNullable(nil, t.Columns[t.SortedBy()[0]].Type, lead))
	return slices.Clip(binary.BigEndian.AppendUint64([]byte(insertedPrefix), hash))
}

// addToSeries adds the further entries of a row's write.
func (s *sortedWrites) addToSeries(ctx context.Context, codec *mvcc.Codec, locator []byte, w *mvcc.Write, at writeindex.Position) error {
	hasRow := len(w.Value) > 0 && !mvcc.IsStub(w.Value)
	if w.Kind != mvcc.Insert || !hasRow {
		s.hasChanges = true
		// The view lacks the writes that have not been flushed, which only costs a needless entry.
		_, isWritten, err := s.index.View(math.MaxUint64).Get(locator)
		if err == nil && !isWritten {
			err = s.index.Add(ctx, append([]byte(changedPrefix), locator...), nil, at)
		}
		if err != nil || !hasRow {
			return err
		}
	}
	row, err := codec.Row(locator[keys.RowOffset:], w.Value)
	if err != nil {
		return err
	}
	t, time := codec.Table(), int64(0)
	if s.order.isTimed {
		time = row[t.Time].I
	}
	key := slices.Concat(seriesPrefix(t, row[t.SortedBy()[0]]), locator[:keys.RowOffset], keys.AppendInt64(nil, time), locator[keys.RowOffset:])
	return s.index.Add(ctx, key, w.Value, at)
}

// SeriesRows returns the indexed rows that a transaction has inserted or updated in some series of one unit.
type SeriesRows struct {
	// Lo and Hi are the first and the last wanted time. The caller may narrow them between two calls of Next.
	Lo, Hi int64
	// Others are the writes that the caller lays over the stored rows. They have none of the rows that Next returns.
	Others *mvcc.Overlay

	older writeindex.View
	newer *mvcc.Overlay
	// hasChanges means that older may have a later write of a row than the one in its series.
	hasChanges bool
	// first and last are the locators of the unit's outer shards, without a row key.
	first, last []byte
	// isTimed means that the keys have the times of all rows.
	isTimed, desc bool
	// prefixes has the series that are left, and done the bound up to which the first has been read, or nil.
	prefixes [][]byte
	done     []byte
}

// HasSeries reports whether the view, which may be nil, can find the rows of a scan by Spec.Leads.
func (v *View) HasSeries(spec *read.Spec, codec *mvcc.Codec) bool {
	return v != nil && v.older.Runs() > 0 && len(spec.Leads) > 0 && len(spec.Leads) <= maxSeries && !spec.HasKeys() &&
		v.order != (seriesOrder{}) && v.order == seriesOrderOf(codec)
}

// Series divides the writes in a unit of such a scan. newer is the result of Newer.
func (v *View) Series(spec *read.Spec, u *read.Unit, newer *mvcc.Overlay) (*SeriesRows, error) {
	r := &SeriesRows{
		Lo: spec.Lo, Hi: spec.Hi, older: v.older, newer: newer, hasChanges: v.hasChanges, desc: spec.Order.Desc,
		first: keys.AppendRowPrefix(nil, u.Group, u.First), last: keys.AppendRowPrefix(nil, u.Group, u.Last),
		isTimed: v.order.isTimed && (u.First.Start > 0 || u.Last.Start < 0), // the rows without a time are at 0
	}
	for _, lead := range spec.Leads {
		r.prefixes = append(r.prefixes, seriesPrefix(spec.Table, lead))
	}
	slices.SortFunc(r.prefixes, bytes.Compare)
	r.prefixes = slices.CompactFunc(r.prefixes, bytes.Equal)

	var changed []mvcc.OverlayEntry
	from, to := append([]byte(changedPrefix), u.From[:len(u.From)-1]...), append([]byte(changedPrefix), u.To[:len(u.To)-1]...)
	err := v.older.Scan(from, to, false, func(key, value []byte) bool {
		changed = append(changed, mvcc.OverlayEntry{Key: key[len(changedPrefix):], Value: value})
		return true
	})
	if r.Others = newer; len(changed) > 0 {
		r.Others = newer.Over(mvcc.NewOverlay(changed))
	}
	return r, err
}

// Next passes further rows to add, until that returns false. The rows of a series come by shard and then by
// time, in the direction of the scan. more is false at the end.
func (r *SeriesRows) Next(add func(locator, value []byte) bool) (more bool, err error) {
	var locator []byte
	for ; len(r.prefixes) > 0; r.prefixes, r.done = r.prefixes[1:], nil {
		lo, hi := int64(math.MinInt64), int64(math.MaxInt64)
		if r.isTimed {
			lo, hi = r.Lo, r.Hi
		}
		from := keys.AppendInt64(slices.Concat(r.prefixes[0], r.first), lo)
		to := keys.AppendAfter(nil, keys.AppendInt64(slices.Concat(r.prefixes[0], r.last), hi))
		to = to[:len(to)-1]
		switch {
		case r.done == nil:
		case r.desc && bytes.Compare(r.done, to) < 0:
			to = r.done
		case !r.desc && bytes.Compare(r.done, from) > 0:
			from = r.done
		}
		var getErr error
		err = r.older.Scan(from, to, r.desc, func(key, value []byte) bool {
			locator = append(append(locator[:0], key[insertedLocatorAt:insertedTimeAt]...), key[insertedTimeAt+8:]...)
			var isNewest bool
			if isNewest, getErr = r.isNewest(locator, value); !isNewest || add(locator, value) {
				return getErr == nil
			}
			if more, r.done = true, key; !r.desc {
				r.done = append(slices.Clip(key), 0)
			}
			return false
		})
		if err = cmp.Or(err, getErr); more || err != nil {
			return more, err
		}
	}
	return false, nil
}

// isNewest reports whether a row has not been written again.
func (r *SeriesRows) isNewest(locator, value []byte) (bool, error) {
	if _, ok := r.newer.Get(locator); ok {
		return false, nil
	}
	if !r.hasChanges {
		return true, nil
	}
	newest, _, err := r.older.Get(locator)
	return bytes.Equal(newest, value), err
}
