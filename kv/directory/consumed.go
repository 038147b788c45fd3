package directory

import "github.com/dejaq/fasti/meta/schema"

// This file has the slices of a queue that is sliced by its due time. They are tiny or short-lived, so they
// enter the directory promptly, and leave it as soon as they are empty.

const (
	// A shard is tiny if it takes at most 1/tinyShare of Options.Limit.
	tinyShare = 64
	// maxPromptRows is the size up to which AdmitConsumed loads a slice itself. That takes about a millisecond.
	maxPromptRows = 512
	// keptSlices is how many shards a Journal may have before empty slices have to leave. Otherwise the
	// current slice of a quiet queue would leave and enter again all the time.
	keptSlices = 32
)

// AdmitConsumed is Admit for a slice that a consumer is about to write, which saves so many seeks if the
// slice is in memory. The applier calls it before the entry's first write to that slice. hasWorked says
// that the call has searched the store.
func (j *Journal) AdmitConsumed(id schema.ShardID, seeks int) (hasWorked bool, err error) {
	if !j.d.demand.add(ID{j.group, id}, int64(seeks)*SeekWork, true) {
		return false, nil
	}
	// The slices between a fast consumer and a slow one are not empty, and must leave room for other shards.
	if len(j.d.view.Load().shards) >= maxShards/2 {
		idle := j.idlestSlice()
		if idle == nil {
			return false, nil
		}
		if err := j.Remove(idle.id.Shard); err != nil {
			return true, err
		}
	}
	j.Admit(id)
	if s := j.shards[id]; s != nil && s.size().Rows <= maxPromptRows {
		for s.loading != nil && s.damage == nil && err == nil {
			err = s.survive(s.step())
		}
	}
	return true, err
}

// idlestSlice returns the slice with the oldest last commit among those that can leave quickly, or nil.
func (j *Journal) idlestSlice() (idlest *Shard) {
	for _, s := range j.shards {
		isQuick := s.isSlice() && s.rows.count <= maxPromptRows && len(s.untrimmed)+len(s.page.data) == 0 && s.appendOnly == nil && s.damage == nil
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
