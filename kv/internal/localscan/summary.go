package localscan

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// summaryColumns bounds the leading columns of a key that a summary describes, and maxSummaryValue the
	// encoded length of a value that it keeps.
	summaryColumns, maxSummaryValue = 4, 64
	// filterBits is the size of a summary's Bloom filter for each value, and filterProbes the number of
	// bits that a value sets. About one test in 1,200 is then a false positive.
	filterBits, filterProbes = 16, 6
)

// summary describes the keys that one shard has in its primary key or in one index. It is immutable.
type summary struct {
	columns []columnBounds // nil if there are no keys
	// filter is a Bloom filter of the values in the first column. It helps where those are random, such
	// as UUIDs, so that every shard has nearly the same bounds. It may be nil.
	filter []uint64
}

// columnBounds has the least and the greatest encoded value of a column. Both are nil if one is too long.
type columnBounds struct{ min, max []byte }

// outline bounds the first eight bytes of some keys. It can be tested without following a pointer, which is
// most of the cost of testing thousands of summaries.
type outline struct{ min, max uint64 }

// outlineOf returns the outline of the keys from those that begin with first to those that begin with last.
// Either may be empty, for no bound.
func outlineOf(first, last []byte) outline {
	var lo, hi [8]byte
	binary.BigEndian.PutUint64(hi[:], math.MaxUint64)
	copy(lo[:], first)
	copy(hi[:], last)
	return outline{binary.BigEndian.Uint64(lo[:]), binary.BigEndian.Uint64(hi[:])}
}

// outlineOfRanges returns the outline of the keys in some ranges, which are in order.
func outlineOfRanges(ranges []keyRange) outline {
	first, last := &ranges[0], &ranges[len(ranges)-1]
	to, isBounded := bytes.CutPrefix(last.to[:len(last.to)-1], last.from[:last.ends[0]])
	if !isBounded {
		to = nil
	}
	return outlineOf(first.from[first.ends[0]:len(first.from)-1], to)
}

func (o outline) meets(other outline) bool { return o.min <= other.max && other.min <= o.max }

func (m *summary) outline() outline {
	if m.isEmpty() {
		return outlineOf(nil, nil)
	}
	return outlineOf(m.columns[0].min, m.columns[0].max)
}

func (m *summary) isEmpty() bool { return m.columns == nil }

// bytes returns the memory of the summary, which may be nil, without its filter.
func (m *summary) bytes() int64 {
	const summaryBytes, columnBytes = 48, 48
	if m == nil {
		return 0
	}
	n := summaryBytes
	for _, c := range m.columns {
		n += columnBytes + cap(c.min) + cap(c.max)
	}
	return int64(n)
}

// mayHave reports whether the shard may have a key in the range.
func (m *summary) mayHave(k *keyRange) bool { return m.meets(k) && m.passesFilter(k) }

// meets is mayHave by the bounds alone, which is several times faster.
func (m *summary) meets(k *keyRange) bool {
	for i := range min(len(k.ends), len(m.columns)) {
		if c := &m.columns[i]; c.min != nil && (k.endsBefore(i, c.min) || k.beginsAfter(i, c.max)) {
			return false
		}
	}
	return !m.isEmpty()
}

// passesFilter is mayHave by the Bloom filter alone.
func (m *summary) passesFilter(k *keyRange) bool {
	if len(k.ends) < 2 || m.filter == nil {
		return true
	}
	found := true
	eachFilterBit(m.filter, xxhash.Sum64(k.from[k.ends[0]:k.ends[1]]), func(word *uint64, bit uint64) { found = found && *word&bit != 0 })
	return found
}

// eachFilterBit visits the bits of a Bloom filter that stand for a hash.
func eachFilterBit(filter []uint64, hash uint64, visit func(word *uint64, bit uint64)) {
	at, step, size := uint32(hash), uint32(hash>>32)|1, uint64(len(filter))*64
	for range filterProbes {
		position := uint64(at) * size >> 32
		visit(&filter[position/64], 1<<(position%64))
		at += step
	}
}

// summaryBuilder makes the summary of keys that come in order.
type summaryBuilder struct {
	// lengths has a function for each column, which returns the length of the encoded value at the start
	// of its argument, or a negative number.
	lengths []func([]byte) int
	columns []columnBounds
	hashes  []uint64
}

func newSummaryBuilder(t *schema.Table, x *schema.Index) *summaryBuilder {
	b, format := new(summaryBuilder), keys.FormatOf(t, x)
	for i := range min(format.Len(), summaryColumns) {
		if x != nil {
			skipper := keys.NewSkipper(format.Type(i), format.Order(i))
			b.lengths = append(b.lengths, skipper.Len)
			continue
		}
		b.lengths = append(b.lengths, func(key []byte) int {
			rest, err := keys.Skip(key, format.Type(i), false)
			if err != nil {
				return -1
			}
			return len(key) - len(rest)
		})
	}
	return b
}

// add takes in the encoded columns of a key.
func (b *summaryBuilder) add(key []byte) error {
	for i, length := range b.lengths {
		n := length(key)
		if n < 0 {
			return &keys.FormatError{Reason: "short key", Bytes: key}
		}
		value := key[:n]
		if key = key[n:]; i == 0 {
			if hash := xxhash.Sum64(value); len(b.hashes) == 0 || b.hashes[len(b.hashes)-1] != hash {
				b.hashes = append(b.hashes, hash)
			}
		}
		switch {
		case i == len(b.columns):
			b.columns = append(b.columns, columnBounds{bytes.Clone(value), bytes.Clone(value)})
		case bytes.Compare(value, b.columns[i].max) > 0:
			b.columns[i].max = append(b.columns[i].max[:0], value...)
		case bytes.Compare(value, b.columns[i].min) < 0:
			b.columns[i].min = append(b.columns[i].min[:0], value...)
		}
	}
	return nil
}

// finish returns the summary of the keys so far, and prepares the builder for another shard.
func (b *summaryBuilder) finish() *summary {
	m := &summary{columns: b.columns}
	for i, c := range m.columns {
		if m.columns[i] = (columnBounds{}); max(len(c.min), len(c.max)) <= maxSummaryValue {
			m.columns[i] = columnBounds{slices.Clone(c.min), slices.Clone(c.max)}
		}
	}
	if len(b.hashes) > 0 {
		m.filter = make([]uint64, (len(b.hashes)*filterBits+63)/64)
	}
	for _, hash := range b.hashes {
		eachFilterBit(m.filter, hash, func(word *uint64, bit uint64) { *word |= bit })
	}
	b.columns, b.hashes = nil, b.hashes[:0]
	return m
}

// summarizeShards makes the summaries that the scan has found worth making, from its snapshot. An error
// only leaves a shard without a summary. The scans that read the shard report it.
func (s *Scan) summarizeShards() {
	// Summaries save nothing if most seeks find rows, as those for one series of readings do.
	if len(s.unsummarized) == 0 || 2*s.fruitful.Load() > s.begun.Load() {
		return
	}
	rows, err := mvcc.NewScanner(s.snap, s.codec, s.at, true)
	if err != nil {
		return
	}
	builders := map[*schema.Index]*summaryBuilder{}
	left := keysAfterCancel
	spend := func(keys int) error {
		if s.ctx.Err() != nil {
			left -= keys
		}
		if left < 0 {
			return s.ctx.Err()
		}
		return nil
	}
	for _, r := range s.unsummarized {
		if spend(seekRows) != nil {
			break
		}
		if builders[r.index] == nil {
			builders[r.index] = newSummaryBuilder(s.spec.Table, r.index)
		}
		err := s.addKeys(rows, builders[r.index], &r, spend)
		if m := builders[r.index].finish(); err == nil {
			s.env.Summaries.store(summaryKeyOf(s.spec.Table, r.index), segment.Block(s.spec.Table, r.shard.ID.Start), r.shard.ID, r.commit, m)
		}
	}
	_ = rows.Close()
}

// addKeys gives b all keys of a shard, unless spend fails.
func (s *Scan) addKeys(rows *mvcc.Scanner, b *summaryBuilder, r *summaryRequest, spend func(keys int) error) error {
	whole, _ := encodeRange(s.spec.Table, r.index, &read.IndexRange{})
	all := seeks{ranges: []keyRange{whole}, shards: []schema.Shard{r.shard}, summaries: []*summary{nil}}
	u := all.unit(seek{})
	for rows.Seek(u.From, u.To, nil); ; {
		var key []byte
		var ok bool
		var err error
		if r.index == nil {
			key, _, _, ok, err = rows.NextVersion(mvcc.MaxTimestamp)
		} else {
			key, _, ok, err = rows.NextEntry()
		}
		if !ok || err != nil {
			return err
		}
		if len(key) < u.Skip {
			return errors.New("txn: a key lacks its columns")
		}
		if err := cmp.Or(b.add(key[u.Skip:]), spend(1)); err != nil {
			return err
		}
	}
}
