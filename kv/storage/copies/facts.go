package copies

import "github.com/dejaq/fasti/meta/schema"

// Facts is what a node's replicas know of their shards. replica.Host implements it.
type Facts interface {
	// NewestCommit returns the timestamp of a shard's newest commit. It returns 0 if the shard has had
	// no commit, or is not on this node.
	NewestCommit(schema.GroupID, schema.ShardID) schema.Timestamp
	// NewestCommits is NewestCommit for many shards, under one lock. It is fastest if they are in order.
	NewestCommits(g schema.GroupID, shards []schema.ShardID, dst []schema.Timestamp)
	// MayBeMarked reports whether a shard can have marks of package packedindex.
	MayBeMarked(schema.GroupID, schema.ShardID) bool
}
