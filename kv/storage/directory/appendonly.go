package directory

import (
	"fmt"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/meta/schema"
)

// Only its leader leases from a queue, so a follower need not keep the versions in memory. An append-only shard
// writes its pages and does nothing else. It learns from the leader's checkpoints which pages it can
// delete (checkpoint.go). Before anything else happens to the shard, it is rebuilt: its pages are
// replayed, as they are after a restart.

const (
	// The journal of an append-only shard may hold appendedPerByte times the shard's rows, plus
	// appendedSlacks times Directory.slack. Otherwise checkpoints have evidently stopped coming.
	appendedPerByte, appendedSlacks = 6, 8
	// All such journals together hold at most maxAppendedSlacks times Directory.slack. That bounds the
	// time for which a failover delays their readers.
	maxAppendedSlacks = 96
	// After a rebuild, a shard stays in memory until it has written rebuildPause times the replayed
	// bytes. So rebuilds take a bounded share of the time, even if something causes them again and again.
	rebuildPause = 2
)

// appendOnly is the state of a shard whose versions are not in memory, or not yet.
type appendOnly struct {
	// uncollected is the lowest timestamp of a journaled version that may have stored garbage below it.
	uncollected schema.Timestamp
	// horizon is the highest at which the shard would have been trimmed.
	horizon schema.Timestamp
	// expected has the bounds of the checkpoint's next piece. Its From is nil between checkpoints.
	expected Checkpoint
	// ticks counts those since the last checkpoint.
	ticks int
	// counted is the shard's part of Directory.appended.
	counted int64
	// isRebuilding says that a rebuild has been asked for. replay is nil until its first step.
	isRebuilding bool
	replay       *replay
}

// AppendedBytes returns the size of the journals of all append-only shards.
func (d *Directory) AppendedBytes() int64 { return d.appended.Load() }

// HasAppendOnly reports whether a reader of the group might have to wait for a rebuild. It needs no lock.
func (j *Journal) HasAppendOnly() bool { return j.appendOnly.Load() > 0 }

// IsAppendOnly is HasAppendOnly for the readers of one table. It may also be true because of another table.
func (j *Journal) IsAppendOnly(table schema.TableID) bool {
	return j.appendOnlyOf[int(table)%len(j.appendOnlyOf)].Load() > 0
}

func (j *Journal) countAppendOnly(table schema.TableID, added int32) {
	j.appendOnly.Add(added)
	j.appendOnlyOf[int(table)%len(j.appendOnlyOf)].Add(added)
}

// appendLimit returns how long the shard's journal may be while it is append-only.
func (s *Shard) appendLimit() int64 {
	slack := s.j.d.slack()
	return min(appendedPerByte*s.policy.markedSize+appendedSlacks*slack, maxAppendedSlacks*slack)
}

// isWithinAppendLimits reports whether the journal is short enough for an append-only shard.
func (s *Shard) isWithinAppendLimits() bool {
	d := s.j.d
	others := d.appended.Load()
	if s.appendOnly != nil {
		others -= s.appendOnly.counted
	}
	return s.JournalBytes() <= min(s.appendLimit(), maxAppendedSlacks*d.slack()-others)
}

// countAppended brings Directory.appended up to date.
func (s *Shard) countAppended() {
	a := s.appendOnly
	s.j.d.appended.Add(s.JournalBytes() - a.counted)
	a.counted = s.JournalBytes()
}

// beginAppendOnly frees the shard's memory. Reads below the horizon are refused already, and the horizon
// is at or above all stored versions.
func (s *Shard) beginAppendOnly(horizon schema.Timestamp) error {
	// A sweep may have deleted the pages of versions that wait for trimming, so a replay would not
	// find their garbage. Those versions are stored, and therefore at or below the horizon.
	s.sortUntrimmed()
	if err := s.trimAll(horizon, collecting); err != nil {
		return err
	}
	a := &appendOnly{uncollected: s.newest, horizon: horizon}
	if len(s.untrimmed) > 0 {
		a.uncollected = s.untrimmed[0].ts
	}
	s.sweep, s.loading = nil, nil
	s.mu.Lock()
	s.appendOnly = a
	s.clear()
	s.mu.Unlock()
	s.account()
	s.j.countAppendOnly(s.id.Shard.Table, 1)
	s.countAppended()
	return nil
}

// endAppendOnly lets readers use the shard's memory again. mu is held.
func (s *Shard) endAppendOnly() {
	if a := s.appendOnly; a != nil {
		s.j.d.appended.Add(-a.counted)
		s.j.countAppendOnly(s.id.Shard.Table, -1)
		s.appendOnly = nil
		s.storeChanged()
	}
}

// afterAppend is afterWrite for an append-only shard.
func (s *Shard) afterAppend(versions int) error {
	if s.countAppended(); !s.isWithinAppendLimits() {
		s.beginRebuild()
	}
	// A writer replays far more than it has added, so that the rebuild ends.
	for range 1 + versions/stepKeys {
		if s.appendOnly == nil || !s.appendOnly.isRebuilding {
			break
		}
		if err := s.survive(s.rebuildSome()); err != nil {
			return err
		}
	}
	return nil
}

// BeginRebuild starts to rebuild all append-only shards in the background.
func (j *Journal) BeginRebuild() {
	for _, s := range j.shards {
		s.beginRebuild()
	}
}

func (s *Shard) beginRebuild() {
	if s.appendOnly != nil {
		s.appendOnly.isRebuilding = true
		background.Signal(s.j.d.wakeRebuilder)
	}
}

// rebuildSome replays the next pages of an append-only shard. Commits may be appended between two steps.
func (s *Shard) rebuildSome() (err error) {
	a := s.appendOnly
	if a == nil {
		return nil
	}
	if a.replay == nil {
		s.beginRebuild()
		// Checkpoints have stored versions that the notes of earlier lookups do not know.
		s.addedAt = s.j.d.clock.Add(1)
		if a.replay, err = s.beginReplay(a.uncollected - 1); err != nil {
			return err
		}
	}
	a.replay.unreadable = a.horizon
	if done, err := s.replaySome(a.replay); !done {
		return err
	}
	s.mu.Lock()
	s.endAppendOnly()
	s.mu.Unlock()
	s.policy.inMemoryUntil = s.next + rebuildPause*(s.next-s.first)
	s.plan()
	return nil
}

// rebuildAll writes the unfinished pages, and then rebuilds the shard without a pause if it is append-only.
func (s *Shard) rebuildAll() error {
	err := s.j.Flush()
	for err == nil && s.appendOnly != nil {
		err = s.survive(s.rebuildSome())
	}
	return err
}

// lockForReading takes the shard's read lock, after it has helped to rebuild the shard if that is needed.
// It does not hold the lock after an error.
func (s *Shard) lockForReading() error {
	for {
		if s.mu.RLock(); s.appendOnly == nil {
			return nil
		}
		s.mu.RUnlock()
		if err := s.maintain(s.rebuildSome); err != nil {
			return fmt.Errorf("rebuild shard %v: %w", s.id.Shard, err)
		}
	}
}
