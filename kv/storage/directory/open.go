package directory

import (
	"encoding/binary"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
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
		if err := s.survive(s.replayAll(c)); err != nil {
			return err
		}
		j.shards[id] = s
		j.d.add(s)
		s.plan()
	}
	return nil
}

// replay is the progress of adding a shard's pages to memory.
type replay struct {
	// clean and unreadable are as in Collected.
	clean, unreadable schema.Timestamp
	// position is that of the next page, or lower.
	position uint64
	// hasBegun says that a page has been read, and marked that the journal has the marker of shrinkReplayed.
	hasBegun, marked bool
	// isStart says that the node's start waits for the replay.
	isStart bool
}

// replayAll adds all pages of the shard to memory.
func (s *Shard) replayAll(c Collected) error {
	r, err := s.beginReplay(c.Clean)
	for done := false; err == nil && !done; {
		r.unreadable, r.isStart = c.Unreadable[s.id.Shard.Table], true
		done, err = s.replaySome(r)
	}
	if !s.complete {
		s.newestStored = s.newest // a sweep may have stored any of these versions before the restart
	}
	return err
}

func (s *Shard) beginReplay(clean schema.Timestamp) (*replay, error) {
	d := s.j.d
	if s.complete = !d.hasKeys(s.id, keys.KindRow, keys.KindIndex); s.complete {
		s.newestStored = 0
	}
	if found, _ := d.findKey(s.id, keys.KindPart); found {
		// Parts were written while corruption kept the shard from leaving. Readers would not find their rows (J6).
		return nil, corrupt("the shard has both pages and parts")
	}
	return &replay{clean: clean}, nil
}

// replaySome adds the next pages to memory, and reports whether they were the last ones.
func (s *Shard) replaySome(r *replay) (done bool, err error) {
	if done, err = s.replayPages(r); err != nil {
		return false, err
	}
	if done {
		s.sortUntrimmed()
		if err = s.shrinkReplayed(r); err == nil && r.marked {
			err = s.j.pending().Delete(s.id.appendPosition(nil, keys.KindPage, 0), nil)
		}
	}
	err = errors.Join(err, s.j.apply())
	return done && err == nil, err
}

func (s *Shard) replayPages(r *replay) (done bool, err error) {
	_, to := s.id.bounds(keys.KindPage)
	it, err := s.j.d.data.NewIter(&store.IterOptions{LowerBound: s.id.appendPosition(nil, keys.KindPage, r.position), UpperBound: to})
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for size, ok := 0, it.First(); ok; ok = it.Next() {
		if size >= stepBytes {
			return false, nil
		}
		page, err := it.ValueAndErr()
		if err != nil {
			return false, err
		}
		if len(it.Key()) != pageKeyLen {
			return false, corrupt("key %x is not that of a page", it.Key())
		}
		position := positionOf(it.Key())
		if position == 0 {
			r.marked = true
			continue
		}
		if !r.hasBegun {
			s.first, r.hasBegun = position, true
		}
		s.addMark(position)
		if err := s.index(page, position); err != nil {
			return false, err
		}
		r.position, size = position+1, size+len(page)
		if err := s.shrinkReplayed(r); err != nil {
			return false, err
		}
	}
	return true, it.Error()
}

func positionOf(pageKey []byte) uint64 { return binary.BigEndian.Uint64(pageKey[keys.RowOffset:]) }

// shrinkReplayed keeps memory bounded during a replay.
//
// Most versions in the pages are garbage that was deleted from the store long ago, so trimming them
// needs no seek. That is no longer true once a replay has had to evict versions, some of which later
// pages make garbage. It first marks the journal, so that the next replay knows it too after a crash.
func (s *Shard) shrinkReplayed(r *replay) (err error) {
	d := s.j.d
	full := d.bytes.Load() > d.opts.Limit && s.bytes.Load() > d.opts.Limit/64
	if full {
		s.sortUntrimmed()
	}
	how := collecting
	if !r.marked {
		// The marker is deleted after the replay, so a marked replay must delete its garbage at once.
		how, err = s.usualTrimming(), s.trimAll(r.clean, replaying)
	}
	if how == deferring && r.isStart {
		how = deferringAll
	}
	if err = errors.Join(err, s.trimAll(max(r.clean, r.unreadable), how)); err != nil {
		return err
	}
	for more := true; more; {
		more = s.compactSome()
	}
	if !full {
		return nil
	}
	r.marked = true
	err = errors.Join(s.j.pending().Set(s.id.appendPosition(nil, keys.KindPage, 0), nil, nil), s.j.apply())
	// The sweep is not finished, because the pages are still needed.
	for s.beginSweep(evicting, s.next); err == nil && s.sweep.span < len(s.spans); {
		err = s.sweepSome()
	}
	s.sweep = nil
	s.releaseEvicted()
	return err
}
