package directory

import (
	"bytes"
	"errors"
	"log/slog"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file applies the leader's checkpoints on a follower. Each piece makes the stored versions in its
// range equal to the listed ones, which changes no read at or above the horizon. After the last piece,
// no such read depends on the pages below the cut (J9). A follower may skip any checkpoint.

// ApplyCheckpoint applies a valid piece, and makes its shard append-only. Reads below the piece's horizon must
// be refused already, and the replica must not have collected the shard's garbage above that horizon.
func (j *Journal) ApplyCheckpoint(c *Checkpoint) error {
	s := j.shards[c.Shard]
	if s == nil || !s.canApply(c) {
		return nil
	}
	if s.appendOnly == nil {
		if err := s.beginAppendOnly(c.Horizon); err != nil {
			return s.survive(err)
		}
	}
	if s.newestStored > c.Cut {
		s.beginRebuild() // trimming has met a corrupt block, and has stored versions instead of deleting them
		return nil
	}
	a := s.appendOnly
	a.horizon, a.expected = max(a.horizon, c.Horizon), Checkpoint{}
	if err := s.storeListed(c); err != nil {
		if j.discard(); store.Damage(err) == nil {
			return err
		}
		j.d.opts.Logger.Warn("failed to apply a checkpoint", slog.Any("shard", s.id.Shard), slog.Any("error", err))
		s.beginRebuild()
		return nil
	}
	if !bytes.Equal(c.To, lastBound) {
		a.expected = Checkpoint{Cut: c.Cut, Horizon: c.Horizon, From: bytes.Clone(c.To)}
		return nil
	}
	a.uncollected, a.ticks = max(a.uncollected, c.Horizon+1), 0
	defer s.countAppended()
	// Later pages must not lose the bodies that they share with earlier ones.
	if old := s.marksUpTo(c.Cut); len(old) > 0 && old[len(old)-1].position > s.sharedBodyAt {
		cut := old[len(old)-1].position
		s.dropMarks(cut)
		return s.deletePages(cut)
	}
	return nil
}

// canApply reports whether a piece fits the shard.
func (s *Shard) canApply(c *Checkpoint) bool {
	a := s.appendOnly
	switch {
	case s.damage != nil || a != nil && a.isRebuilding:
		return false
	case s.deferred.oldest != 0:
		return false // only memory knows of that garbage
	case s.newestStored > c.Cut:
		return false // no later piece would know that such a version has to be collected
	case !bytes.Equal(c.From, firstBound):
		// A new leader, or this replica, may have left out the pieces in between.
		return a != nil && a.expected.Cut == c.Cut && a.expected.Horizon == c.Horizon && bytes.Equal(a.expected.From, c.From)
	case len(s.marksUpTo(c.Cut)) == 0:
		// There is nothing to gain. This also refuses a piece that a DROP has overtaken in the log,
		// because the DROP has deleted all pages, and later commits are above the horizon.
		return false
	}
	return a != nil || s.next >= max(s.policy.inMemoryUntil, s.policy.lateUntil) && s.isWithinAppendLimits()
}

// storeListed replaces the stored versions in the range of a piece with the listed ones.
func (s *Shard) storeListed(c *Checkpoint) error {
	m := listMerge{s: s, cut: c.Cut}
	if len(c.Versions) > 0 {
		m.listed = readPage(c.Versions)
		s.mu.Lock()
		s.newestStored = c.Cut
		s.mu.Unlock()
	}
	m.advance()
	for span := range s.spans {
		from, to := s.storeBound(span, c.From), s.storeBound(span, c.To)
		if bytes.Equal(from, to) {
			continue
		}
		if err := m.mergeRange(from, to); err != nil {
			return err
		}
	}
	for m.key != nil {
		if err := m.storeNext(); err != nil {
			return err
		}
	}
	return s.j.apply()
}

// storeBound returns the place of a checkpoint's bound in one span of the store.
func (s *Shard) storeBound(span int, bound []byte) []byte {
	x := &s.spans[span]
	switch kind := x.from[kindOffset]; {
	case bound[0] > kind:
		return x.to
	case bound[0] < kind || len(bound) == 1:
		return x.from
	}
	return keys.AppendEnd(append(bytes.Clone(x.from[:keys.RowOffset]), bound[1:]...))
}

// listMerge walks the listed versions of a piece beside the stored ones. Versions that are stored already are
// not written again, so messages that wait for a long time cost only a comparison.
type listMerge struct {
	s      *Shard
	cut    schema.Timestamp
	listed pageReader
	// next is the next listed version, and key its store key with the timestamp. key is nil after the last one.
	next Write
	key  []byte
}

func (m *listMerge) advance() {
	if !m.listed.next(&m.next) {
		m.key = nil
		return
	}
	m.key = keys.AppendVersion(m.s.appendKey(m.key[:0], &m.next), m.next.TS)
}

func (m *listMerge) storeNext() error {
	m.s.j.replica.Storing(m.key, false)
	err := m.s.j.pending().Set(m.key, m.next.Value, nil)
	m.advance()
	return err
}

// mergeRange handles the stored versions in a range of keys, and the listed ones before them.
func (m *listMerge) mergeRange(from, to []byte) (err error) {
	j := m.s.j
	it, err := j.d.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	var key []byte
	var kept schema.Timestamp // the listed version of key, or 0
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		if len(it.Key()) <= keys.RowOffset+keys.VersionLen {
			return corrupt("key %x has no version", it.Key())
		}
		if current := it.Key()[:len(it.Key())-keys.VersionLen]; !bytes.Equal(current, key) {
			key = append(key[:0], current...)
			if kept, err = m.beginKey(key, it); err != nil {
				return err
			}
		}
		// After a crash, the store can have versions of a large transaction that has yet to be applied again.
		if ts := timestampOf(it.Key()); ts <= m.cut && ts != kept {
			err = j.pending().Delete(it.Key(), nil)
		}
	}
	return errors.Join(err, it.Error())
}

// beginKey stores the listed versions up to a stored key, at whose newest version the iterator is. It returns
// the timestamp of that key's listed version, or 0.
func (m *listMerge) beginKey(key []byte, it *store.Iterator) (kept schema.Timestamp, err error) {
	// All changes of one key go into the same batch. Otherwise a crash could delete a tombstone and leave
	// the version below it.
	if j := m.s.j; j.batch != nil && j.batch.Len() > stepBytes {
		err = j.apply()
	}
	for err == nil && m.key != nil && bytes.Compare(m.key[:len(m.key)-keys.VersionLen], key) < 0 {
		err = m.storeNext()
	}
	if err != nil || m.key == nil || !bytes.Equal(m.key[:len(m.key)-keys.VersionLen], key) {
		return 0, err
	}
	kept = m.next.TS
	// The values can differ if a transaction has written the key twice, and only the first write was stored.
	value, err := it.ValueAndErr()
	if err != nil {
		return 0, err
	}
	if bytes.Equal(it.Key(), m.key) && bytes.Equal(value, m.next.Value) {
		m.advance()
		return kept, nil
	}
	return kept, m.storeNext()
}
