package rowstore

import (
	"context"
	"encoding/binary"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Owner is the replica whose rows a Group has. It knows which shards exist.
type Owner interface {
	// Describe returns the published state of a shard. It takes the group's mutex.
	Describe(schema.ShardID) (ShardInfo, bool)
	// EachShard describes all shards. It takes the group's mutex, and holds it around visit.
	EachShard(visit func(schema.ShardID, ShardInfo))
	// InUse returns nil if the shard does not exist or is idle. The caller holds the group's mutex.
	InUse(schema.ShardID) *Shard
	// BetweenEntries has the writer call f soon, unless it stops first.
	BetweenEntries(f func())
	// IsFollower reports whether another replica validates the writes.
	IsFollower() bool
	// Withheld lists the commits whose versions are stored but not published. It is called after loading.
	Withheld() []schema.Timestamp
}

// ShardInfo describes a shard.
type ShardInfo struct {
	Rows, Bytes int64
	// Newest is the newest commit, even if it is withheld, and Superseded the newest that has left garbage.
	Newest, Superseded schema.Timestamp
	// MayBeImported says that the shard may have come from another group, and IsMoving that its move has not
	// ended. Only EachShard sets them.
	MayBeImported, IsMoving bool
}

// Shard is what a Group remembers of a shard while that is in use. The Owner keeps it, and discards it
// when the shard is dropped, replaced or idle. All that is cached of the shard goes with it.
type Shard struct {
	// The group's mutex guards these fields. top is the greatest row key that was ever written, if hasTop is set.
	newest schema.Timestamp
	top    []byte
	hasTop bool
	ends   shardEnds
	// unnoted is the newest commit whose rows are not in Store.recent.
	unnoted schema.Timestamp
	// rowEpoch rises when the shard has had writes that the row cache has not seen.
	rowEpoch uint64
	// changes rises before an entry writes the shard, and again when the entry is published.
	changes atomic.Uint64

	// The remaining fields are the writer's. countedTS is the last commit that was reported to the directory.
	countedTS schema.Timestamp
	pending   pendingWrites
}

// pendingWrites describes what the current entry has written to a shard.
type pendingWrites struct {
	newest, unnoted schema.Timestamp
	top             []byte
	// builtEntries encloses the entries of an index build, and builtAt is the oldest of their commits.
	builtEntries keyHulls
	builtAt      schema.Timestamp
	// isInside says that a key is not above Shard.top. The others say who has not seen all of the writes.
	isInside, skipsRows, skipsEnds, skipsTop bool
}

// NewShard returns a Shard whose newest commit is given, or 0 if it has never been written.
func NewShard(newest schema.Timestamp) Shard {
	return Shard{newest: newest, unnoted: newest, hasTop: newest == 0}
}

// Group has the rows of one replica.
type Group struct {
	s       *Store
	id      schema.GroupID
	owner   Owner
	journal *directory.Journal
	hasJob  atomic.Bool
	// withheld lists the arguments of Withhold. The writer replaces the list instead of changing it.
	withheld atomic.Pointer[[]schema.Timestamp]
	// running ends with Stop.
	running context.Context
	stop    context.CancelFunc

	// mu is the Owner's mutex, so that the caches change together with the rest of its state.
	mu        *sync.Mutex
	rows      rowCache
	ends      ends
	collector collector

	writer
}

// Open loads a group. The writer's changes go into batch, which the Group may also apply in between.
func (s *Store) Open(id schema.GroupID, owner Owner, mu *sync.Mutex, batch *store.Batch) (*Group, error) {
	g := &Group{s: s, id: id, owner: owner, mu: mu, ends: ends{seed: maphash.MakeSeed(), epoch: 1}, writer: writer{batch: batch, tails: map[schema.ShardID]*copies.Tail{}}}
	g.running, g.stop = context.WithCancel(context.Background())
	g.rows.share, g.ends.share = s.data.Cache().Share(store.Rows, mu, g.rows.age), s.data.Cache().Share(store.GreatestKeys, mu, g.ends.reset)
	g.collector.trimTurn, g.collector.turn = admission.NewMutex(), admission.NewMutex()
	g.journal = s.dir.NewJournal(id, journalOwner{g})
	g.withheld.Store(new([]schema.Timestamp))
	s.groups.Store(id, g)
	g.Lock()
	defer g.Unlock()
	return g, g.load()
}

// load reads the collector's state and replays the journals. The caller holds Lock.
func (g *Group) load() error {
	g.isFirstEntry = true
	g.withheld.Store(new(g.owner.Withheld()))
	if err := g.loadCollector(); err != nil {
		return err
	}
	return g.journal.Open(directory.Collected{Clean: g.collector.clean, Unreadable: g.collector.forgot})
}

// Stop makes running and later collections return soon.
func (g *Group) Stop() { g.stop() }

// Close releases the Group's memory, also after an error of Open. Reads of its busy shards fail until Store.Forget.
func (g *Group) Close() {
	g.stop()
	g.s.groups.CompareAndDelete(g.id, g)
	g.Lock()
	g.breakAllTails()
	g.tails = nil
	g.Unlock()
	g.journal.Close()
	g.rows.share.Close()
	g.ends.share.Close()
}

// IsCorrupt reports whether a busy shard is unreadable.
func (g *Group) IsCorrupt() bool { return g.journal.Corrupt() }

// journalOwner implements directory.Replica.
type journalOwner struct{ g *Group }

func (o journalOwner) Size(id schema.ShardID) directory.Size {
	s, _ := o.g.owner.Describe(id)
	return directory.Size{Rows: s.Rows, Bytes: s.Bytes, Newest: s.Newest}
}

func (o journalOwner) Storing(storeKey []byte, supersedes bool) {
	if o.g.s.source.Storing(storeKey); supersedes {
		n := len(storeKey) - keys.VersionLen
		o.g.mu.Lock()
		defer o.g.mu.Unlock()
		o.g.collector.superseded(supersededKey{by: schema.Timestamp(binary.BigEndian.Uint64(storeKey[n+1:]))}, storeKey[:n])
	}
}
