package directory

import (
	"time"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// The versions of a large transaction bypass the journal, so its shards leave the directory for a while.
// Their filters stay behind and are kept current. Building one again would read the whole shard.

const (
	// A shard that writers refill as fast as it is evicted leaves in one go after maxLeavingSweeps.
	maxLeavingSweeps = 4
	// keepFiltersFor is how long after its last write an absent shard loses its filters.
	keepFiltersFor = time.Minute
)

// keptFilters are the filters of a shard that has left, for its rows and its index entries.
type keptFilters struct {
	filters [2]keyFilter
	// isUsed says that the shard has been written since checkedAt.
	isUsed    bool
	checkedAt time.Time
}

func (k *keptFilters) bytes() int64 { return k.filters[0].bytes() + k.filters[1].bytes() }

// LeaveGradually takes one short step towards Leave, and reports whether it has done anything.
func (s *Shard) LeaveGradually() (hasWorked bool, err error) {
	switch {
	case s.damage != nil || s.j.closed:
		return false, nil
	case s.appendOnly != nil:
		return true, s.survive(s.rebuildSome())
	case s.rows.count+s.entries.count <= 8*stepKeys:
		return true, s.Leave()
	case s.sweep == nil || s.sweep.mode != evicting:
		if s.policy.leavingSweeps++; s.policy.leavingSweeps > maxLeavingSweeps {
			return true, s.Leave()
		}
		s.beginSweep(evicting, s.next)
	}
	return true, s.survive(s.sweepSome())
}

// Leave is Journal.Remove for a shard that is expected back. Until then, the caller passes each key
// that it stores to Journal.NoteStored.
func (s *Shard) Leave() error {
	j := s.j
	// Remove adds the keys that it stores to these same filters.
	kept := &keptFilters{filters: [2]keyFilter{s.stored[0].filter, s.stored[1].filter}, checkedAt: time.Now()}
	if err := j.Remove(s.id.Shard); err != nil || !s.removed || kept.bytes() == 0 {
		return err
	}
	j.kept[s.id.Shard] = kept
	j.d.accountFilter(kept.bytes())
	return nil
}

// NoteStored is called with the store key, without its suffix, of each version that bypasses the directory (J7).
func (j *Journal) NoteStored(id schema.ShardID, key []byte) {
	if kept := j.kept[id]; kept != nil {
		kept.filters[keys.Kind(key[kindOffset])-keys.KindRow].add(key)
		kept.isUsed = true
	}
}

// takeKeptFilters gives a shard that is being admitted the filters with which it has left.
func (s *Shard) takeKeptFilters() {
	if kept := s.j.kept[s.id.Shard]; kept != nil {
		s.stored[0].filter, s.stored[1].filter = kept.filters[0], kept.filters[1]
		delete(s.j.kept, s.id.Shard)
	}
}

// dropKeptFilters is called before a shard's keys change without NoteStored.
func (j *Journal) dropKeptFilters(id schema.ShardID) {
	if kept := j.kept[id]; kept != nil {
		j.d.accountFilter(-kept.bytes())
		delete(j.kept, id)
	}
}

func (j *Journal) dropAllKeptFilters() {
	for id := range j.kept {
		j.dropKeptFilters(id)
	}
}

// expireKeptFilters frees the filters of the shards that are no longer written.
func (j *Journal) expireKeptFilters() {
	for id, kept := range j.kept {
		if kept.isUsed {
			kept.isUsed, kept.checkedAt = false, time.Now()
		} else if time.Since(kept.checkedAt) > keepFiltersFor {
			j.dropKeptFilters(id)
		}
	}
}
