package mvcc

import (
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// KindJournal is the kind of the keys that say which shards have journals.
const KindJournal = directory.KindRecord

// FlattenJournal puts all versions of a shard in a damaged store under their own keys, so that a Source
// without a directory finds them. directory.Flatten describes skipped.
func FlattenJournal(data *store.Store, g schema.GroupID, shard schema.ShardID, skipped func(rowKey, bodyKey []byte)) error {
	return directory.Flatten(data, directory.ID{Group: g, Shard: shard}, skipped)
}
