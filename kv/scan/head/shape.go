package head

import (
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Supports reports whether the shards of a table can have heads: it is sorted and has no primary key, or
// its key is a series and a timestamp.
func Supports(codec *mvcc.Codec) bool {
	t := codec.Table()
	return codec.Packs() && t.Sliced() && t.Searched() && (codec.RowID() || len(t.Key) == 2 && t.Key[1] == t.Time && hasTimestamps(t))
}

func hasTimestamps(t *schema.Table) bool {
	id := t.Columns[t.Time].Type.ID
	return id == types.Timestamp || id == types.Timestamptz
}

// shape says which columns a head has. It is immutable.
type shape struct {
	codec *mvcc.Codec
	// ordinals has columns of the table, and may have mvcc.RowID. It begins with those of Table.SortedBy.
	ordinals []int
	kinds    []vector.Kind
	leadType types.Type
	// time is the position of the time column, or -1 if that is no timestamp. number is that of the row IDs,
	// or with a primary key of the time. It is -1 if the head has no row IDs, and so cannot follow changes.
	time, number int
}

// newShape returns a shape with at least some columns, which are like those of Query.Columns.
func newShape(codec *mvcc.Codec, columns []int) *shape {
	t := codec.Table()
	s := &shape{codec: codec, leadType: t.Columns[t.SortedBy()[0]].Type, time: -1}
	for _, o := range slices.Concat(t.SortedBy(), []int{t.Time}, columns) {
		if s.position(o) >= 0 {
			continue
		}
		if o < 0 {
			s.ordinals, s.kinds = append(s.ordinals, mvcc.RowID), append(s.kinds, vector.Int64)
		} else {
			s.ordinals, s.kinds = append(s.ordinals, o), append(s.kinds, vector.KindOf(t.Columns[o].Type))
		}
	}
	if hasTimestamps(t) {
		s.time = s.position(t.Time)
	}
	if s.number = s.time; codec.RowID() {
		s.number = s.position(mvcc.RowID)
	}
	return s
}

// position returns where a column of the table is in ordinals, or -1. Row IDs stand in for locators.
func (s *shape) position(ordinal int) int {
	if ordinal == mvcc.Locator {
		ordinal = mvcc.RowID
	}
	return slices.Index(s.ordinals, ordinal)
}

// serves reports whether the shape has the codec and the columns of a scan.
func (s *shape) serves(q *Query) bool {
	return s.codec == q.Codec && !slices.ContainsFunc(q.Columns, func(o int) bool { return s.position(o) < 0 })
}

// segmentColumns describes the columns as a segment does.
func (s *shape) segmentColumns() (columns []segment.Column) {
	for _, o := range s.ordinals {
		if o == mvcc.RowID {
			columns = append(columns, segment.RowIDs)
		} else {
			c := &s.codec.Table().Columns[o]
			columns = append(columns, segment.Column{ID: c.ID, Type: c.Type.ID})
		}
	}
	return columns
}

// appendKey appends the row key of row i. leads is ignored if the table has no primary key.
func (s *shape) appendKey(dst []byte, leads, numbers *vector.Vector, i int) []byte {
	if s.codec.RowID() {
		return binary.BigEndian.AppendUint64(dst, uint64(numbers.Int(i)))
	}
	return keys.AppendInt64(keys.AppendRow(dst, s.leadType, false, leads, i), numbers.Int(i))
}

// numberOf returns what the row with a key has in the column number.
func (s *shape) numberOf(key []byte) (int64, error) {
	if s.codec.RowID() && len(key) == mvcc.RowIDLen {
		return int64(binary.BigEndian.Uint64(key)), nil
	}
	values, err := s.codec.DecodeKey(key)
	if err != nil {
		return 0, err
	}
	return values[len(values)-1].I, nil
}

// hasIntegerLeads reports whether series are indexed by all 64 bits, because a wanted value may be too large for its column.
func (s *shape) hasIntegerLeads() bool {
	return s.kinds[0] == vector.Int32 || s.kinds[0] == vector.Int64
}

// appendSeries appends the name of the series of row i, which is the same for equal values such as 1.5 and 1.50.
func (s *shape) appendSeries(dst []byte, leads *vector.Vector, i int) []byte {
	if s.hasIntegerLeads() {
		return keys.AppendInt64(dst, leads.Int(i))
	}
	return keys.AppendRow(dst, s.leadType, false, leads, i)
}

// appendSeriesOf is appendSeries for a wanted value.
func (s *shape) appendSeriesOf(dst []byte, lead vector.Datum) []byte {
	if s.hasIntegerLeads() {
		return keys.AppendInt64(dst, lead.I)
	}
	return keys.Append(dst, s.leadType, lead)
}
