package indexkey

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Placement says in which shard the entries of an index are stored.
type Placement uint8

// The package comment says which index has which placement.
const (
	WithRow    Placement = iota // in the shard of the row
	InRowPlace                  // in the first shard of the row's slice and partition
	Hashed                      // in a uniqueness shard, chosen by the hash of the keys
)

// Index describes how the entries of an index are computed from a batch. The batch has the table's
// columns, followed by the expressions and predicates of its indexes.
type Index struct {
	*schema.Index
	Placement Placement
	// timed: a key is the time column.
	timed  bool
	Fields []Field
	pred   int // column of the batch with the predicate, -1 for none
	// Sources are the columns of the batch from which an inverted index takes its terms. Its only
	// Field is the term.
	Sources []int
}

// Field is one value in the key of an entry.
type Field struct {
	Column int // of the batch
	Type   types.Type
	Order  keys.Order
}

// described has the results of Of for some tables, by their IDs. Every statement that writes a table or
// searches an index needs them.
var described [256]atomic.Pointer[description]

type description struct {
	table   *schema.Table
	indexes []Index
}

// Of describes the indexes of a table that have entries. The caller must not change the result.
func Of(s *layout.Layout) []Index {
	slot := &described[int(s.Table.ID)%len(described)]
	d := slot.Load()
	if d == nil || d.table != s.Table {
		d = &description{s.Table, describe(s)}
		slot.Store(d)
	}
	return d.indexes
}

func describe(s *layout.Layout) []Index {
	t := s.Table
	var all []Index
	derived := len(t.Columns)
	for i := range t.Indexes {
		if t.Indexes[i].State == schema.IndexImplied {
			continue
		}
		x := Index{Index: &t.Indexes[i], pred: -1}
		x.Fields = slices.Grow(x.Fields, len(x.Keys))
		columns := make([]int, 0, len(x.Keys))
		for k, key := range x.Keys {
			c := key.Column
			if c < 0 {
				c = derived
				derived++
			} else {
				columns = append(columns, c)
			}
			x.Fields = append(x.Fields, Field{c, t.KeyType(x.Index, k), keys.Order{Desc: key.Desc, NullsFirst: key.NullsFirst}})
		}
		if x.Inverted {
			for _, k := range x.Fields {
				x.Sources = append(x.Sources, k.Column)
			}
			x.Fields = []Field{termKey()}
		}
		if x.Predicate != "" {
			x.pred = derived
			derived++
		}
		if x.Unique {
			x.timed = t.Sliced() && slices.Contains(columns, t.Time)
			x.Placement = Hashed
			spread := t.Partitions == 1 || len(s.Hashed) > 0
			for _, o := range s.Hashed {
				spread = spread && slices.Contains(columns, o)
			}
			if spread && (x.timed || !t.Sliced()) {
				x.Placement = InRowPlace
			}
		}
		all = append(all, x)
	}
	return all
}

// AppendKeys appends the index's id and the keys of a row of a batch, and reports
// whether one of them is NULL.
func (x *Index) AppendKeys(dst []byte, cols []*vector.Vector, row int) (key []byte, null bool) {
	dst = binary.BigEndian.AppendUint32(dst, uint32(x.ID))
	for i := range x.Fields {
		k := &x.Fields[i]
		null = null || cols[k.Column].IsNull(row)
		dst = keys.AppendIndexed(dst, k.Type, k.Order, cols[k.Column], row)
	}
	return dst, null
}

// Holds reports whether the index has an entry of a row.
func (x *Index) Holds(cols []*vector.Vector, row int) bool {
	if x.pred < 0 {
		return true
	}
	p := cols[x.pred]
	return !p.IsNull(row) && p.Bool(row)
}

// IsUniqueKey reports whether the keys of an entry belong to one row only.
func (x *Index) IsUniqueKey(null bool) bool { return x.Unique && (!null || x.NullsNotDistinct) }

// Place returns the place of an entry that is not local, of a row at a place.
func (x *Index) Place(s *layout.Layout, at layout.Place, entryKeys []byte) layout.Place {
	if x.Placement == InRowPlace {
		return at
	}
	h := layout.Place{Partition: schema.IndexPartition + uint16(xxhash.Sum64(entryKeys)%layout.KeyPartitions)}
	switch {
	case x.timed && at.Partition != schema.NullPartition:
		h.Start = at.Start
	case s.Table.Sliced():
		h.Start = s.Table.SliceStart(0)
	}
	return h
}

// Decode returns the keys of an entry.
func (x *Index) Decode(entry []byte) ([]vector.Datum, error) {
	if len(entry) < 4 {
		return nil, &keys.FormatError{Reason: "short entry", Bytes: entry}
	}
	ds := make([]vector.Datum, len(x.Fields))
	rest := entry[4:]
	var err error
	for i, k := range x.Fields {
		if ds[i], rest, err = keys.DecodeIndexed(rest, k.Type, k.Order); err != nil {
			return nil, err
		}
	}
	return ds, nil
}

// AppendLocator appends the locator of the row of an entry, which has a store key
// (without its version) and a value. The view says in which group the row is.
func AppendLocator(dst []byte, view *cluster.View, key, value []byte) ([]byte, error) {
	if len(value) > 1 {
		switch value[0] {
		case keys.EntryLocator:
			at := len(dst)
			dst = append(dst, value[1:]...)
			regroup(view, dst[at:])
			return dst, nil
		case keys.EntryHere:
			n, size := binary.Uvarint(value[1:])
			if size > 0 && n <= uint64(len(key)-keys.RowOffset) {
				at := len(dst)
				dst = append(dst, key[:keys.RowOffset]...)
				dst[at+4] = byte(keys.KindRow)
				return append(dst, key[len(key)-int(n):]...), nil
			}
		}
	}
	return nil, &keys.FormatError{Reason: "no value of an entry", Bytes: value}
}

// regroup corrects a stored locator, because the row's shard may have been moved or merged since.
func regroup(view *cluster.View, locator []byte) {
	if view.PlacementRev() == 0 || len(locator) < keys.RowOffset {
		return
	}
	if s, ok := view.CurrentShard(keys.Shard(locator[keys.RowOffset-keys.ShardLen:])); ok {
		keys.AppendRowPrefix(locator[:0], s.Group, s.ID)
	}
}

// CurrentValue returns the value of a stored entry as it would be written now.
func CurrentValue(view *cluster.View, value []byte) []byte {
	if view.PlacementRev() != 0 && len(value) > 0 && value[0] == keys.EntryLocator {
		value = bytes.Clone(value)
		regroup(view, value[1:])
	}
	return value
}

// AppendRowShard begins the value of an entry that is stored apart from its row. The caller appends the row key.
func AppendRowShard(dst []byte, group schema.GroupID, shard schema.ShardID) []byte {
	return keys.AppendRowPrefix(append(dst, keys.EntryLocator), group, shard)
}

// Tail returns the last eight bytes of an entry's indexed values, or 0 if the entry does not say
// where they end. If the last value is NULL the result is arbitrary, which is harmless because NULL
// satisfies no comparison.
func Tail(key, value []byte) uint64 {
	if len(value) < 2 || value[0] != keys.EntryHere {
		return 0
	}
	rowKey, size := binary.Uvarint(value[1:])
	if size <= 0 || rowKey > uint64(len(key)-keys.RowOffset) {
		return 0
	}
	return binary.BigEndian.Uint64(key[len(key)-int(rowKey)-8:])
}
