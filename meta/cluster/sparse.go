package cluster

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// A series with one row a day has one shard in each run. With a key and a group of its own for each
// run, every row would cost a key in etcd and a seek in a scan. So neighbouring sparse runs share
// the key of the first of them, and with it their groups.
const (
	// sparseShards is the number of shards from which a run is dense and gets a key of its own.
	sparseShards = runSlices / 2
	// maxSharedShards is how many shards a shared key takes when runs are added at its end. It may
	// grow to twice that from within before it is split.
	maxSharedShards = 256
	// minSharedShards is the smallest limit for which sharing is worthwhile.
	minSharedShards = 16
	// minKeys is how many keys a table keeps at least. Few shards do not always mean few rows, as
	// with a time column of type date, so a table has to stay spread over several groups.
	minKeys = 8
)

// sharedKeyLimit returns how many shards a shared key takes in a table of so many; 0 if its runs do
// not share keys.
func sharedKeyLimit(shards int) int {
	if shards < minKeys*minSharedShards {
		return 0
	}
	return min(shards/minKeys, maxSharedShards)
}

// beforeAll is the owner of the runs that come before all keys of a table. No key has this id.
const beforeAll = runKeyed + 1

// numbered reports whether a run is an ordinary one, and not one of the four with names.
func (r runID) numbered() bool { return r > beforeAll && r != runPlusInf }

// owner returns the id of the key that is responsible for a run: the last one at or before it.
func (t *tableShards) owner(id runID) runID {
	if !id.numbered() {
		return id
	}
	i, found := findRun(t.sliced, id)
	switch {
	case found:
		return id
	case i > 0 && t.sliced[i-1].id.numbered():
		return t.sliced[i-1].id
	}
	return beforeAll
}

// keyPlan is a key as it will be stored, and the shards that are still to be added to it.
type keyPlan struct {
	id      runID
	stored  []schema.Shard
	created []schema.ShardID
	dense   bool
	edit    *runEdit
}

func (k *keyPlan) size() int { return len(k.stored) + len(k.created) }

// assignKeys distributes the shards of a key, and new ones that it is responsible for, over keys.
// old is nil if there is no such key, created is sorted, and limit is from sharedKeyLimit.
func assignKeys(t *schema.Table, old *run, created []schema.ShardID, limit int) []keyPlan {
	var stored []schema.Shard
	if old != nil {
		stored = old.shards.expand()
	}
	all := stored
	var keys []keyPlan
	for len(stored)+len(created) > 0 {
		next := firstRun(t, stored, created)
		stored, created = stored[len(next.stored):], created[len(next.created):]
		most := limit
		if len(next.stored) > 0 {
			most = 2 * maxSharedShards
		}
		last := len(keys) - 1
		if last < 0 || keys[last].dense || next.dense || keys[last].size()+next.size() > most {
			keys = append(keys, next)
			continue
		}
		keys[last].stored = append(keys[last].stored, next.stored...)
		keys[last].created = append(keys[last].created, next.created...)
	}
	for i := range keys {
		k := &keys[i]
		if i == 0 && old != nil {
			k.edit = editRun(t.Storage(), old.id, old)
			k.edit.truncate(all[len(k.stored):])
			continue
		}
		k.edit = editRun(t.Storage(), k.id, nil)
		for shards := range slices.Chunk(k.stored, chunkShards) {
			k.edit.chunks = append(k.edit.chunks, chunk{n: len(k.edit.chunks), shards: shards})
			k.edit.own(len(k.edit.chunks) - 1)
		}
	}
	return keys
}

// firstRun returns the earliest run among stored and new shards, which are both sorted, as a key of
// its own.
func firstRun(t *schema.Table, stored []schema.Shard, created []schema.ShardID) keyPlan {
	k := keyPlan{id: runPlusInf}
	if len(stored) > 0 {
		k.id = runOf(t, stored[0].ID)
	}
	if len(created) > 0 {
		k.id = min(k.id, runOf(t, created[0]))
	}
	// A run with an overflow shard has many rows, however few its shards are.
	n := 0
	for ; n < len(stored) && runOf(t, stored[n].ID) == k.id; n++ {
		k.dense = k.dense || stored[n].ID.Sequence > 0
	}
	k.stored = stored[:n:n]
	for n = 0; n < len(created) && runOf(t, created[n]) == k.id; n++ {
		k.dense = k.dense || created[n].Sequence > 0
	}
	k.created = created[:n:n]
	k.dense = k.dense || k.size() >= sparseShards
	return k
}

// truncate removes the last shards of the run, which move to other keys.
func (e *runEdit) truncate(moved []schema.Shard) {
	if len(moved) == 0 {
		return
	}
	for i := range e.chunks {
		c := e.own(i)
		keep, _ := findShard(c.shards, moved[0].ID)
		c.shards = c.shards[:keep]
	}
}
