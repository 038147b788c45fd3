package segment

import (
	"bytes"
	"encoding/binary"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// MinSummarizedShards is the number of shards from which a table has summaries.
	MinSummarizedShards = 4
	// summaryColumns bounds the leading columns of a key that a summary describes, and maxSummaryValue the
	// encoded length of a value that it keeps.
	summaryColumns, maxSummaryValue = 4, 64
	// filterValueBytes is the size of a Bloom filter for each value, and filterProbes the number of bits
	// that a value sets. About one test in 1,200 is then a false positive.
	filterValueBytes, filterProbes = 2, 6
	// maxFilterValues bounds a filter. A shard with more distinct values has none.
	maxFilterValues = 1 << 20
)

// Summary describes the keys that one shard had at one commit, in its primary key or in one index.
type Summary struct {
	Shard  schema.ShardID
	Commit schema.Timestamp
	// Columns is nil if there are no keys.
	Columns []ColumnBounds

	// filter is a Bloom filter of the values in the first column. It helps where those are random, such as
	// UUIDs, so that every shard has nearly the same bounds. It is empty if there is none. A large one is
	// nil until loadFilter has read its filterLen bytes.
	filter     atomic.Pointer[[]byte]
	filterLen  int
	loadFilter func(*Summary) []byte
}

// ColumnBounds has the least and the greatest encoded value of a column. Both are nil if one is too long.
type ColumnBounds struct{ Min, Max []byte }

// PassesFilter reports whether the first column may have an encoded value.
func (m *Summary) PassesFilter(value []byte) bool {
	filter := m.filter.Load()
	if filter == nil {
		filter = new(m.loadFilter(m))
		m.filter.Store(filter)
	}
	return len(*filter) == 0 || eachFilterBit(*filter, xxhash.Sum64(value), func(b *byte, bit byte) bool { return *b&bit != 0 })
}

// eachFilterBit visits the bits of a Bloom filter that stand for a hash, until visit returns false.
func eachFilterBit(filter []byte, hash uint64, visit func(b *byte, bit byte) bool) bool {
	at, step, size := uint32(hash), uint32(hash>>32)|1, uint64(len(filter))*8
	for range filterProbes {
		if position := uint64(at) * size >> 32; !visit(&filter[position/8], 1<<(position%8)) {
			return false
		}
		at += step
	}
	return true
}

// SummaryBuilder makes the summary of keys that come in order.
type SummaryBuilder struct {
	// lengths has a function for each column, which returns the length of the encoded value at the start
	// of its argument, or a negative number.
	lengths []func([]byte) int
	columns []ColumnBounds
	hashes  []uint64
	// leadsWithTime says that a value of the first column selects its slice anyway.
	leadsWithTime bool
}

// NewSummaryBuilder returns a builder for an index of t, or for its primary key if x is nil.
func NewSummaryBuilder(t *schema.Table, x *schema.Index) *SummaryBuilder {
	b, format := new(SummaryBuilder), keys.FormatOf(t, x)
	b.leadsWithTime = x == nil && t.Key[0] == t.Time || x != nil && x.Keys[0].Column == t.Time
	for i := range min(format.Len(), summaryColumns) {
		if x != nil {
			skipper := keys.NewSkipper(format.Type(i), format.Order(i))
			b.lengths = append(b.lengths, skipper.Len)
			continue
		}
		column := format.Type(i)
		b.lengths = append(b.lengths, func(key []byte) int {
			rest, err := keys.Skip(key, column, false)
			if err != nil {
				return -1
			}
			return len(key) - len(rest)
		})
	}
	return b
}

// Add takes in the encoded columns of a key.
func (b *SummaryBuilder) Add(key []byte) error {
	for i, length := range b.lengths {
		n := length(key)
		if n < 0 {
			return &keys.FormatError{Reason: "short key", Bytes: key}
		}
		value := key[:n]
		switch key = key[n:]; {
		case i == len(b.columns):
			b.columns = append(b.columns, ColumnBounds{bytes.Clone(value), bytes.Clone(value)})
		case bytes.Compare(value, b.columns[i].Max) > 0:
			b.columns[i].Max = append(b.columns[i].Max[:0], value...)
		case bytes.Compare(value, b.columns[i].Min) < 0:
			b.columns[i].Min = append(b.columns[i].Min[:0], value...)
		}
		if i == 0 && !b.leadsWithTime && len(b.hashes) <= maxFilterValues {
			if hash := xxhash.Sum64(value); len(b.hashes) == 0 || b.hashes[len(b.hashes)-1] != hash {
				b.hashes = append(b.hashes, hash)
			}
		}
	}
	return nil
}

// Finish returns the summary of the keys so far, and prepares the builder for another shard.
func (b *SummaryBuilder) Finish() *Summary {
	var filter []byte
	if n := len(b.hashes); n > 0 && n <= maxFilterValues && !b.columns[0].isFilledBy(n) {
		filter = make([]byte, max(8, n*filterValueBytes))
		for _, hash := range b.hashes {
			eachFilterBit(filter, hash, func(b *byte, bit byte) bool { *b |= bit; return true })
		}
	}
	m := &Summary{Columns: b.columns, filterLen: len(filter)}
	m.filter.Store(&filter)
	for i, c := range m.Columns {
		if max(len(c.Min), len(c.Max)) > maxSummaryValue {
			m.Columns[i] = ColumnBounds{}
		}
	}
	b.columns, b.hashes = nil, b.hashes[:0]
	return m
}

// isFilledBy reports whether so many distinct values leave no gap between the bounds, as the numbers of a
// sequence do. A filter would then only take space.
func (c *ColumnBounds) isFilledBy(values int) bool {
	at := len(c.Min) - 4
	return at >= 0 && len(c.Max) == len(c.Min) && bytes.Equal(c.Min[:at], c.Max[:at]) &&
		int(binary.BigEndian.Uint32(c.Max[at:])-binary.BigEndian.Uint32(c.Min[at:])) < values
}
