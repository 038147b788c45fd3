package replica

import "github.com/dejaq/fasti/meta/schema"

// This file implements copies.Facts, through which the readers of stored rows learn about shards.

// NewestCommit returns the timestamp of a shard's newest commit, or 0 if it has none or is not here.
func (h *Host) NewestCommit(group schema.GroupID, id schema.ShardID) schema.Timestamp {
	var newest [1]schema.Timestamp
	h.NewestCommits(group, []schema.ShardID{id}, newest[:])
	return newest[0]
}

// NewestCommits sets dst[i] to the NewestCommit of ids[i].
func (h *Host) NewestCommits(group schema.GroupID, ids []schema.ShardID, dst []schema.Timestamp) {
	if g := h.Group(group); g != nil {
		g.LastTS(ids, dst)
	} else {
		clear(dst[:len(ids)])
	}
}

// MayBeMarked reports whether a shard can have marks of package packedindex.
func (h *Host) MayBeMarked(group schema.GroupID, id schema.ShardID) bool {
	return h.rows.MayBeMarked(group, id)
}
