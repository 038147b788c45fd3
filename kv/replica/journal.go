package replica

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/dejaq/fasti/kv/directory"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// This file connects the state machine with the directory, which journals the commits of busy shards.

// Directory returns the busy shards of this node.
func (h *Host) Directory() *directory.Directory { return h.dir }

// AllowJournals sets the function that says whether the shards of a table may enter the directory. The
// table must have a primary key, and all nodes must be able to read pages, because snapshots carry them.
// Until then, only the shards that have pages already are in the directory.
func (h *Host) AllowJournals(allowed func(schema.TableID) bool) { h.journalAllowed.Store(&allowed) }

// IsOnlyLookedUp is directory.Directory.IsOnlyLookedUp for a shard of the group.
func (g *Group) IsOnlyLookedUp(id schema.ShardID) bool {
	return g.h.dir.IsOnlyLookedUp(directory.ID{Group: g.id, Shard: id})
}

// InDirectory reports whether a shard is in the directory.
func (g *Group) InDirectory(id schema.ShardID) bool {
	return g.h.dir.Has(directory.ID{Group: g.id, Shard: id})
}

// admitShard offers a busy shard to the directory, between two entries.
func (h *Host) admitShard(id directory.ID) {
	g, allowed := h.Group(id.Group), h.journalAllowed.Load()
	if g == nil || allowed == nil {
		return
	}
	g.applyq.ask(func() {
		if g.m.hasShard(id.Shard) && (*allowed)(id.Shard.Table) {
			g.m.journal.Lock()
			defer g.m.journal.Unlock()
			g.m.journal.Admit(id.Shard)
		}
	})
}

// runDirectory is the goroutine that cleans, settles and loads the shards of the directory.
func (h *Host) runDirectory() {
	if err := h.dir.Run(h.ctx); err != nil {
		h.fatal(fmt.Errorf("maintain the journals: %w", err))
	}
}

// Settle stores this replica's journaled versions of a table under their own keys, and deletes the
// pages. The table 0 stands for all tables.
func (g *Group) Settle(ctx context.Context, table schema.TableID) error {
	for _, id := range g.h.dir.Shards(g.id) {
		if table == 0 || id.Table == table {
			if err := g.m.journal.Settle(ctx, id); err != nil {
				return err
			}
		}
	}
	return nil
}

// openJournal makes the machine ready to apply entries.
func (m *machine) openJournal(d *directory.Directory) error {
	m.dir, m.journal = d, d.NewJournal(m.gid, journalOwner{m})
	m.journal.Lock()
	defer m.journal.Unlock()
	return m.replayJournal()
}

// replayJournal adds the shards that have pages to the directory. The journal is locked.
func (m *machine) replayJournal() error {
	if err := m.journal.Open(directory.Collected{Clean: m.collector.clean, Unreadable: m.collector.forgot}); err != nil {
		return fmt.Errorf("replay the journals of group %d: %w", m.gid, err)
	}
	return nil
}

// journalOwner implements directory.Replica.
type journalOwner struct{ m *machine }

func (o journalOwner) Size(id schema.ShardID) directory.Size {
	s, _ := o.m.shardState(id)
	return directory.Size{Rows: s.rows, Bytes: s.bytes, Newest: s.lastTS}
}

func (o journalOwner) Storing(storeKey []byte, supersedes bool) {
	if o.m.gaps.Cut(storeKey); supersedes {
		n := len(storeKey) - keys.VersionLen
		o.m.mu.Lock()
		defer o.m.mu.Unlock()
		o.m.collector.superseded(supersededKey{by: schema.Timestamp(binary.BigEndian.Uint64(storeKey[n+1:]))}, storeKey[:n])
	}
}

// journalOf returns the journal to which the writes of a shard go, or nil if they go to the store.
func (m *machine) journalOf(id schema.ShardID) (*directory.Shard, error) {
	j := m.journal.Shard(id)
	if j == nil || m.bulk == nil {
		return j, nil
	}
	// A bulk write would only pass through memory. Avoiding that is worth settling a smaller journal.
	if m.bulk.size > max(j.JournalBytes(), m.data.CacheBytes()/bulkShare) {
		err := m.journal.Remove(id)
		return m.journal.Shard(id), err
	}
	j.MayBeStored(m.bulk.ts) // its files may have been ingested before a crash, or have come with a snapshot
	return j, nil
}

// bulkShare is the part of the cache that a transaction must exceed to bypass the journal.
const bulkShare = 16

// favoursJournal reports whether a write would cost less in a journal than in the store. Followers have
// no readers, so only such writes bring their shards into the directory.
func (m *machine) favoursJournal(s *shard, w *mvcc.Write, small bool) bool {
	switch {
	case m.bulk != nil && m.bulk.size > m.data.CacheBytes()/bulkShare:
		return false
	case w.Kind.Tombstone() || w.Check == mvcc.Unchanged:
		return true
	}
	// These are batches of scattered primary keys in a regular table, as when a queue fills.
	return !small && w.Check == mvcc.Absent && !w.Index && s.id.Start == 0 && (s.addInside || !s.topped)
}

// addToJournal journals a write. It returns false if the shard has left the directory instead.
func (m *machine) addToJournal(j *directory.Shard, s *shard, w *mvcc.Write, ts schema.Timestamp) (bool, error) {
	ok, err := j.Add(&directory.Write{Key: w.Key, Value: w.Value, TS: ts, Index: w.Index, Insert: w.Kind == mvcc.Insert})
	if ok {
		// The directory does the work of the row cache and the suffix tracker.
		s.addUntold, s.addUnnoted = max(s.addUntold, ts), true
	}
	// The leader has searched for this key to check it, and such searches make it load the shard. A follower
	// counts them too. If it loaded the shard later, it would have to search the store for each row that
	// has arrived until then, when that row is deleted.
	if ok && w.Check == mvcc.Absent && !w.Index && s.id.Start == 0 && m.serving != nil && m.serving.Load() == 0 {
		j.Missed(directory.SeekWork)
	}
	return ok, err
}
