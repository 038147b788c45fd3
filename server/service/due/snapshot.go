package due

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// repeatsBeforeSeek is how many entries that the reader has no use for are read one by one. The others
// are skipped by a seek, which costs about as much as those steps.
const repeatsBeforeSeek = 16

// snapshot reads a due index in one group at one timestamp.
type snapshot struct {
	ctx     context.Context
	index   *dueIndex
	group   schema.GroupID
	scanner *packedindex.Scanner
	// seeks counts the ranges that the scanner has begun.
	seeks int
	// The remaining fields serve the lookup of rows.
	table  *schema.Table
	stored *mvcc.View
	host   *replica.Host
	at     schema.Timestamp
}

// run is entries that are sorted by their due time. In an index that begins with the due_by value, those are
// the entries of one such value in one shard. Otherwise they are all entries of a shard, and by is empty.
type run struct {
	shard schema.ShardID
	by    string
}

func (s *snapshot) seek(from, to []byte) {
	s.seeks++
	s.scanner.Seek(from, to, nil)
}

// prefix returns how the store keys of a run begin.
func (s *snapshot) prefix(r run) []byte {
	return append(binary.BigEndian.AppendUint32(keys.AppendIndexPrefix(nil, s.group, r.shard), uint32(s.index.id)), r.by...)
}

// bound returns the store key that separates the entries of a run which are due before a time
// from the others. Entries with NULL are beyond every bound.
func (s *snapshot) bound(r run, at int64) []byte {
	key := s.prefix(r)
	if narrow := s.index.timeType.ID == types.Int4; narrow && at > math.MaxInt32 {
		return keys.AppendEnd(keys.AppendNotNull(key, true))
	} else if narrow {
		at = max(at, math.MinInt32)
	}
	return keys.AppendEnd(keys.AppendIndexedDatum(key, s.index.timeType, keys.Order{}, vector.IntDatum(at)))
}

// eachRun calls visit with the runs of a span, until visit returns false. No entry of the run is due before
// earliest. visit may use the snapshot.
func (s *snapshot) eachRun(x span, visit func(r run, earliest int64) (more bool, err error)) error {
	r := run{x.shard, x.from}
	from, end := keys.Bounds(s.prefix(run{shard: x.shard}))
	if x.to != "" {
		end = keys.AppendEnd(s.prefix(run{x.shard, x.to}))
	}
	// The first value of a span is known. Reading its first entry could mean to pass many removed ones.
	if !s.index.isByFirst || r.by != "" {
		if more, err := visit(r, math.MinInt64); !more || err != nil || !s.index.isByFirst {
			return err
		}
		from = keys.AppendAfter(nil, s.prefix(r))
	}
	s.seek(from, end)
	for repeats := 0; ; {
		key, _, ok, err := s.scanner.NextEntry()
		if !ok || err != nil {
			return err
		}
		at, by, _, err := s.index.split(key[keys.RowOffset:])
		if err != nil {
			return err
		}
		seeks := s.seeks
		if repeats++; string(by) != r.by {
			r.by, repeats = string(by), 0
			if more, err := visit(r, at); !more || err != nil {
				return err
			}
		}
		if repeats == repeatsBeforeSeek || s.seeks != seeks {
			s.seek(keys.AppendAfter(nil, s.prefix(r)), end)
		}
		if err := s.ctx.Err(); err != nil {
			return err
		}
	}
}

// eachValue calls visit with the encoded due_by values of a span's entries that are due in
// [from, to), until visit returns false. It may leave out repetitions of a value.
func (s *snapshot) eachValue(x span, from, to int64, visit func(by []byte) (more bool, err error)) error {
	return s.eachRun(x, func(r run, earliest int64) (bool, error) {
		switch {
		case earliest >= to:
			return true, nil
		case !s.index.isByFirst:
			return false, s.eachValueByTime(r, from, to, visit)
		case earliest == math.MinInt64 || earliest < from:
			if at, err := s.first(r, from, to); at == never || err != nil {
				return true, err
			}
		}
		return visit([]byte(r.by))
	})
}

// eachValueByTime is eachValue in an index that begins with the due time.
func (s *snapshot) eachValueByTime(r run, from, to int64, visit func(by []byte) (more bool, err error)) error {
	end := s.bound(r, to)
	s.seek(s.bound(r, from), end)
	var previous []byte // the last key, without its row key
	for repeats := 0; ; {
		key, _, ok, err := s.scanner.NextEntry()
		if !ok || err != nil {
			return err
		}
		_, by, rowKey, err := s.index.split(key[keys.RowOffset:])
		if err != nil {
			return err
		}
		if prefix := key[:len(key)-len(rowKey)]; !bytes.Equal(prefix, previous) {
			previous, repeats = append(previous[:0], prefix...), 0
			if more, err := visit(by); !more || err != nil {
				return err
			}
		} else if repeats++; repeats == repeatsBeforeSeek {
			s.seek(keys.AppendAfter(nil, prefix), end)
		}
	}
}

// first returns the earliest due time of a run in [from, to), or never.
func (s *snapshot) first(r run, from, to int64) (int64, error) {
	s.seek(s.bound(r, from), s.bound(r, to))
	key, _, ok, err := s.scanner.NextEntry()
	if !ok || err != nil {
		return never, err
	}
	at, _, _, err := s.index.split(key[keys.RowOffset:])
	return at, err
}

// earliest returns the earliest due time of a shard that is before to, or never.
func (s *snapshot) earliest(shard schema.ShardID, to int64) (int64, error) {
	least := int64(never)
	err := s.eachRun(span{shard: shard}, func(r run, at int64) (_ bool, err error) {
		if at == math.MinInt64 {
			at, err = s.first(r, at, to)
		}
		if at < to {
			least = min(least, at)
		}
		return true, err
	})
	return least, err
}

// has reports whether a shard has an entry.
func (s *snapshot) has(shard schema.ShardID, entry []byte) (bool, error) {
	// The encodings are free of prefixes, so the range holds no other entry.
	s.seek(keys.Bounds(append(keys.AppendIndexPrefix(nil, s.group, shard), entry...)))
	_, _, ok, err := s.scanner.NextEntry()
	return ok, err
}

// eachRow calls visit with the due time and the encoded due_by value of those rows that exist and
// have a due time. It leaves out the rows that are stored by column, and reports whether there were any.
func (s *snapshot) eachRow(rows []lockedRow, visit func(at int64, by []byte) error) (hasPacked bool, err error) {
	if len(rows) == 0 {
		return false, nil
	}
	codec, err := mvcc.NewCodec(s.table) // the reader's codec may lack columns that were added since
	if err != nil {
		return false, err
	}
	seeker := s.host.Rows().NewLookupIn(s.stored)
	defer func() { err = errors.Join(err, seeker.Close()) }()
	d, _ := s.table.Deadline(s.index.purpose)
	for _, row := range rows {
		v, err := seeker.Get(append(keys.AppendRowPrefix(nil, s.group, row.shard), row.key...), mvcc.Query{At: s.at})
		stored := v.Value
		if err != nil {
			return hasPacked, err
		}
		if hasPacked = hasPacked || mvcc.InPart(stored); len(stored) == 0 || mvcc.InPart(stored) || mvcc.IsStub(stored) {
			continue
		}
		values, err := codec.Row([]byte(row.key), stored)
		if err != nil {
			return hasPacked, err
		}
		if values[d.Column].Null {
			continue
		}
		var by []byte
		if s.index.hasBy {
			by = keys.AppendIndexedDatum(nil, s.index.byType, keys.Order{}, values[d.By])
		}
		if err := visit(values[d.Column].I, by); err != nil {
			return hasPacked, err
		}
	}
	return hasPacked, nil
}
