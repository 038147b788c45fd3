package segment

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file stores summaries. The package comment has their format.

const (
	summaryVersion   = 1
	summaryHeaderLen = 1 + 8 + 4 + 1
	// maxInlineFilter is the size up to which a filter is stored with the bounds. Most searches need few
	// filters, so they read the larger ones one by one.
	maxInlineFilter = 256
	// SummaryBatchBytes is the size from which a batch of summaries should be applied.
	SummaryBatchBytes = 256 << 10
)

// SummaryID names the summary of one key of a shard. Index is 0 for the primary key.
type SummaryID struct {
	Index schema.TableID
	Shard schema.ShardID
}

func (id ID) summaryPrefix(kind keys.Kind, index schema.TableID) []byte {
	return binary.BigEndian.AppendUint32(keys.AppendBlock(nil, id.Group, kind, id.Table, id.Block), uint32(index))
}

func (id ID) summaryKey(kind keys.Kind, of SummaryID) []byte {
	return keys.AppendEnd(keys.AppendShard(id.summaryPrefix(kind, of.Index), of.Shard))
}

func (m *Summary) encode() []byte {
	b := binary.LittleEndian.AppendUint64([]byte{summaryVersion}, uint64(m.Commit))
	b = append(binary.LittleEndian.AppendUint32(b, uint32(m.filterLen)), byte(len(m.Columns)))
	for _, c := range m.Columns {
		b = append(append(append(b, byte(len(c.Min)), byte(len(c.Max))), c.Min...), c.Max...)
	}
	if m.filterLen <= maxInlineFilter {
		b = append(b, *m.filter.Load()...)
	}
	return b
}

// decodeSummary returns nil for bytes that are no summary. A search then does without one.
func decodeSummary(b []byte) *Summary {
	if len(b) < summaryHeaderLen || b[0] != summaryVersion || b[summaryHeaderLen-1] > summaryColumns {
		return nil
	}
	m := &Summary{Commit: schema.Timestamp(binary.LittleEndian.Uint64(b[1:])), filterLen: int(binary.LittleEndian.Uint32(b[9:]))}
	if columns := b[summaryHeaderLen-1]; columns > 0 {
		m.Columns = make([]ColumnBounds, columns)
	}
	rest := bytes.Clone(b[summaryHeaderLen:])
	for i := range m.Columns {
		if len(rest) < 2 || len(rest) < 2+int(rest[0])+int(rest[1]) || (rest[0] == 0) != (rest[1] == 0) {
			return nil
		}
		middle := 2 + int(rest[0])
		end := middle + int(rest[1])
		if rest[0] > 0 {
			m.Columns[i] = ColumnBounds{rest[2:middle:middle], rest[middle:end:end]}
		}
		rest = rest[end:]
	}
	switch {
	case m.filterLen <= maxInlineFilter && len(rest) == m.filterLen:
		m.filter.Store(&rest)
	case m.filterLen <= maxInlineFilter || len(rest) > 0:
		return nil
	}
	return m
}

// PutSummary adds a new summary of a shard in a block to a batch. old is the one that it replaces, or nil.
func PutSummary(b *store.Batch, id ID, index schema.TableID, m, old *Summary) error {
	of := SummaryID{index, m.Shard}
	err := b.Set(id.summaryKey(keys.KindSummary, of), m.encode(), nil)
	if m.filterLen > maxInlineFilter {
		value := append(binary.LittleEndian.AppendUint64(nil, uint64(m.Commit)), *m.filter.Load()...)
		return errors.Join(err, b.Set(id.summaryKey(keys.KindFilter, of), value, nil))
	}
	if old != nil && old.filterLen > maxInlineFilter {
		return errors.Join(err, b.Delete(id.summaryKey(keys.KindFilter, of), nil))
	}
	return err
}

// DeleteSummary adds the removal of a stored summary to a batch.
func DeleteSummary(b *store.Batch, id ID, index schema.TableID, m *Summary) error {
	of := SummaryID{index, m.Shard}
	if err := b.Delete(id.summaryKey(keys.KindSummary, of), nil); err != nil || m.filterLen <= maxInlineFilter {
		return err
	}
	return b.Delete(id.summaryKey(keys.KindFilter, of), nil)
}

// eachSummary visits the summaries whose keys have a prefix.
func eachSummary(r store.Reader, prefix []byte, visit func(keys.Key, *Summary) error) (err error) {
	from, to := keys.Bounds(prefix)
	it, err := r.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		key, keyErr := keys.Decode(it.Key())
		value, err := it.ValueAndErr()
		if m := decodeSummary(value); m != nil && keyErr == nil {
			m.Shard = key.Shard
			err = visit(key, m)
		}
		if err != nil {
			return err
		}
	}
	return it.Error()
}

// ListSummaries returns the stored summaries of a block. Their filters cannot be tested.
func ListSummaries(r store.Reader, id ID) (map[SummaryID]*Summary, error) {
	all := map[SummaryID]*Summary{}
	return all, eachSummary(r, keys.AppendBlock(nil, id.Group, keys.KindSummary, id.Table, id.Block), func(key keys.Key, m *Summary) error {
		all[SummaryID{key.Index, m.Shard}] = m
		return nil
	})
}

// RemoveSummaries deletes the summaries of those shards of a table that have left a group.
func RemoveSummaries(s *store.Store, apply Apply, g schema.GroupID, table schema.TableID, isGone func(schema.ShardID) bool) error {
	b := s.NewBatch()
	defer func() { _ = b.Close() }()
	prefix := binary.BigEndian.AppendUint32(keys.AppendPrefix(nil, g, keys.KindSummary), uint32(table))
	err := eachSummary(s.Reader(), prefix, func(key keys.Key, m *Summary) error {
		if !isGone(m.Shard) {
			return nil
		}
		if err := DeleteSummary(b, ID{Group: g, Table: table, Block: key.Block}, key.Index, m); err != nil || b.Len() < SummaryBatchBytes {
			return err
		}
		defer b.Reset()
		return apply(b)
	})
	if err != nil || b.Empty() {
		return err
	}
	return apply(b)
}
