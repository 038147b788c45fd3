package check

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/meta/schema"
)

// storedIndexes reads the entries of a table's complete indexes as scans do, from a snapshot.
type storedIndexes struct {
	table    *schema.Table
	snapshot *mvcc.View
	at       schema.Timestamp
}

func (s *storedIndexes) index(id schema.TableID) (_ packedindex.Index, isReady bool) {
	x := s.table.Index(id) // nil for one whose making was given up
	return packedindex.Index{Table: s.table, Index: x, View: s.snapshot, At: s.at}, x != nil && x.State == schema.IndexReady
}

// marks returns the marks of complete indexes in a range of keys.KindList.
func (s *storedIndexes) marks(from, to []byte) (ready []packedindex.Mark, err error) {
	pages, err := packedindex.OpenPages(s.snapshot)
	if err != nil {
		return nil, err
	}
	all, err := pages.Marks(from, to)
	for _, m := range all {
		if _, isReady := s.index(m.Index); isReady {
			ready = append(ready, m)
		}
	}
	return ready, errors.Join(err, pages.Close())
}

// each calls f with the entries in some shards of a group. bounds returns the range of those shards for a kind of keys.
func (s *storedIndexes) each(ctx context.Context, g schema.GroupID, bounds func(keys.Kind) (from, to []byte), f func(id schema.TableID, key, value []byte) error) error {
	marks, err := s.marks(bounds(keys.KindList))
	if err != nil {
		return err
	}
	isMarked := map[packedindex.Mark]bool{}
	for _, m := range marks {
		isMarked[m] = true
		err := s.eachIn(ctx, keys.AppendIndex(nil, g, keys.KindIndex, m.Shard, m.Index), func(key, value []byte) error { return f(m.Index, key, value) })
		if err != nil {
			return err
		}
	}
	from, to := bounds(keys.KindIndex)
	return EachVisible(s.snapshot, s.at, from, to, func(key, value []byte) error {
		if len(key) < keys.EntryOffset {
			return &keys.FormatError{Reason: "short entry", Bytes: key}
		}
		id := keys.Index(key)
		if _, isReady := s.index(id); !isReady || isMarked[packedindex.Mark{Shard: localscan.ShardOfKey(key), Index: id}] {
			return nil
		}
		return f(id, key, value)
	})
}

// eachIn calls f with the entries of one index in one shard whose store keys have a prefix.
func (s *storedIndexes) eachIn(ctx context.Context, prefix []byte, f func(key, value []byte) error) (err error) {
	x, _ := s.index(keys.Index(prefix))
	entries, err := packedindex.Open(ctx, x)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, entries.Close()) }()
	from, to := keys.Bounds(prefix)
	for entries.Seek(from, to, nil); ; {
		key, value, ok, err := entries.NextEntry()
		if ok {
			err = f(key, value)
		}
		if !ok || err != nil {
			return err
		}
	}
}
