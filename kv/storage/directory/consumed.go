package directory

import "github.com/dejaq/fasti/meta/schema"

// This file has the slices of a queue that is sliced by its due time. They are tiny or short-lived, so they
// enter the directory promptly. Once there are many, they also leave as soon as they are empty.

const (
	// A shard is tiny if it takes at most 1/tinyShare of Options.Limit.
	tinyShare = 64
	// A commit consumes a slice if it writes at least 1/consumedShare as many rows as the slice has. A slice
	// that lasts for more commits than that has the time to become busy like any other shard.
	consumedShare = 64
	// seeksPerRow is the work that the directory saves for each row that a consumer writes.
	seeksPerRow = 4
	// The applier loads a slice of up to maxPromptRows itself. It leaves the rest to the background after
	// maxPromptSteps, because the rows may be long or lie among many deleted ones.
	maxPromptRows, maxPromptSteps = 512, 4
	// keptSlices is how many shards a Journal may have before empty slices have to leave. Otherwise the
	// current slice of a quiet queue would leave and enter again all the time.
	keptSlices = 32
)

// AdmitConsumed is Admit for a slice in which a consumer is about to write some rows. The applier calls it
// before the entry's first write to that slice. hasSearched says that the call may have searched the store.
func (j *Journal) AdmitConsumed(id schema.ShardID, rows int) (hasSearched bool, err error) {
	size := j.replica.Size(id)
	if int64(rows)*consumedShare < size.Rows || !j.d.demand.add(ID{j.group, id}, int64(rows)*seeksPerRow*SeekWork, true) {
		return false, nil
	}
	j.Admit(id)
	s := j.shards[id]
	if s == nil {
		return true, nil
	}
	for step := 0; step < maxPromptSteps && size.Rows <= maxPromptRows && s.loading != nil && err == nil; step++ {
		err = s.survive(s.step())
	}
	// The slices between a fast consumer and a slow one are not empty, and must leave room for other shards.
	if err == nil && len(j.d.view.Load().shards) > maxShards/2 {
		if idle := j.idlestSlice(); idle != nil {
			err = j.Remove(idle.id.Shard)
		}
	}
	return true, err
}

// idlestSlice returns the slice with the oldest last commit among those that can leave quickly, or nil. It
// spares the slices that have had no commit since they entered, because theirs is about to come.
func (j *Journal) idlestSlice() (idlest *Shard) {
	for _, s := range j.shards {
		if !s.isSlice() || s.appendOnly != nil || s.damage != nil || s.newestJournaled == 0 {
			continue
		}
		isQuick := len(s.untrimmed)+len(s.page.data) == 0 && s.bytes.Load()+int64(s.arena.bodies) <= stepBytes
		if isQuick && (idlest == nil || s.newest < idlest.newest) {
			idlest = s
		}
	}
	return idlest
}

// loadLimit returns the size of the directory at which a load of the shard stops. A tiny shard is loaded even
// if large ones have to be evicted for it, because each of its bytes saves far more searches.
func (s *Shard) loadLimit(size Size) int64 {
	d := s.j.d
	if s.isSlice() && size.Bytes+size.Rows*rowOverhead <= d.opts.Limit/tinyShare {
		return d.opts.Limit
	}
	return d.loadLimit()
}

func (s *Shard) isSlice() bool { return s.id.Shard.Start != 0 && !s.id.Shard.Index() }

// leaveIfDrained takes a slice out of the directory if it has neither rows nor garbage left.
func (s *Shard) leaveIfDrained() error {
	if len(s.j.shards) <= keptSlices || !s.isSlice() || s.rows.count+s.entries.count+len(s.untrimmed) > 0 || s.size().Rows > 0 {
		return nil
	}
	return s.j.Remove(s.id.Shard)
}
