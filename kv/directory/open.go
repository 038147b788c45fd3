package directory

import (
	"encoding/binary"
	"errors"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file rebuilds the directory from the pages in the store.

// Collected says how far a replica had collected its garbage. All commits up to these timestamps are applied.
type Collected struct {
	// Clean is the timestamp at or below which no garbage was left, in memory or in the store.
	Clean schema.Timestamp
	// Unreadable has, by table, the timestamp below which reads are refused.
	Unreadable map[schema.TableID]schema.Timestamp
}

// Open adds the shards that have journals to the directory. It finds them by their records. A search
// for pages would read the blocks of other tables, whose corruption would then affect all shards.
func (j *Journal) Open(c Collected) (err error) {
	from, to := keys.KindBounds(j.group, kindRecord)
	it, err := j.d.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if len(it.Key()) != keys.RowOffset+1 || len(value) != 8 {
			return corrupt("invalid record %x", it.Key())
		}
		id := idOf(it.Key()).Shard
		s := newShard(j, id, j.replica.Size(id).Newest)
		// New pages follow the existing ones even if those cannot be read.
		s.reserved = binary.BigEndian.Uint64(value)
		s.first, s.next = s.reserved-1, s.reserved
		if err := s.survive(s.replay(c)); err != nil {
			return err
		}
		j.shards[id] = s
		j.d.add(s)
		s.plan()
	}
	return nil
}

// replay adds all pages of the shard to memory.
func (s *Shard) replay(c Collected) (err error) {
	j := s.j
	if s.complete = !j.d.hasKeys(s.id, keys.KindRow, keys.KindIndex); s.complete {
		s.newestStored = 0
	}
	from, to := s.id.bounds(keys.KindPage)
	it, err := j.d.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	if found, _ := j.d.findKey(s.id, keys.KindPart); found {
		// Parts were written while corruption kept the shard from leaving. Readers would not find their rows (J6).
		return corrupt("the shard has both pages and parts")
	}
	marked := false
	for ok, first := it.First(), true; ok; ok = it.Next() {
		page, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if len(it.Key()) != pageKeyLen {
			return corrupt("key %x is not that of a page", it.Key())
		}
		position := positionOf(it.Key())
		if position == 0 {
			marked = true
			continue
		}
		if first {
			s.first, first = position, false
		}
		if err := s.index(page, position); err != nil {
			return err
		}
		if marked, err = s.shrinkReplayed(c, marked); err != nil {
			return err
		}
	}
	if err := it.Error(); err != nil {
		return err
	}
	s.sortUntrimmed()
	if marked, err = s.shrinkReplayed(c, marked); err != nil {
		return err
	}
	if !s.complete {
		s.newestStored = s.newest // a sweep may have stored any of these versions before the restart
	}
	if marked {
		err = j.pending().Delete(s.id.appendPosition(nil, keys.KindPage, 0), nil)
	}
	return errors.Join(err, j.apply())
}

func positionOf(pageKey []byte) uint64 { return binary.BigEndian.Uint64(pageKey[keys.RowOffset:]) }

// shrinkReplayed keeps memory bounded during a replay.
//
// Most versions in the pages are garbage that was deleted from the store long ago, so trimming them
// needs no seek. That is no longer true once a replay has had to evict versions, some of which later
// pages make garbage. It first marks the journal, so that the next replay knows it too after a crash.
func (s *Shard) shrinkReplayed(c Collected, marked bool) (_ bool, err error) {
	d := s.j.d
	full := d.bytes.Load() > d.opts.Limit && s.bytes.Load() > d.opts.Limit/64
	if full {
		s.sortUntrimmed()
	}
	if !marked {
		err = s.trimAll(c.Clean, replaying)
	}
	if err = errors.Join(err, s.trimAll(max(c.Clean, c.Unreadable[s.id.Shard.Table]), collecting)); err != nil {
		return false, err
	}
	for more := true; more; {
		more = s.compactSome()
	}
	if !full {
		return marked, nil
	}
	err = errors.Join(s.j.pending().Set(s.id.appendPosition(nil, keys.KindPage, 0), nil, nil), s.j.apply())
	// The sweep is not finished, because the pages are still needed.
	for s.beginSweep(evicting, s.next); err == nil && s.sweep.span < len(s.spans); {
		err = s.sweepSome()
	}
	s.sweep = nil
	s.releaseEvicted()
	return true, err
}
