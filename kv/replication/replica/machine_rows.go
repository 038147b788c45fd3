package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

// This file connects the state machine with the row store.

// Rows returns the rows of all replicas of this node. Readers pass the barriers of their groups first.
func (h *Host) Rows() *rowstore.Store { return h.rows }

// Rows returns Host.Rows.
func (g *Group) Rows() *rowstore.Store { return g.h.rows }

// Settle is rowstore.Group.Settle for the shards of a table, or of all tables for 0.
func (g *Group) Settle(ctx context.Context, table schema.TableID) error {
	return g.m.rows.Settle(ctx, func(id schema.ShardID) bool { return table == 0 || id.Table == table })
}

// openRows makes the machine ready to apply entries. After an error it is closed.
func (m *machine) openRows(rows *rowstore.Store) (err error) {
	if m.rows, err = rows.Open(m.gid, m, &m.mu, m.batch); err != nil {
		return errors.Join(fmt.Errorf("load the rows of group %d: %w", m.gid, err), m.close())
	}
	return nil
}

// The next five methods implement rowstore.Owner.

func (m *machine) Describe(id schema.ShardID) (rowstore.ShardInfo, bool) {
	s, ok := m.shardState(id)
	return rowstore.ShardInfo{Rows: s.rows, Bytes: s.bytes, Newest: s.newestStored(), Superseded: s.supersededTS}, ok
}

func (m *machine) EachShard(visit func(schema.ShardID, rowstore.ShardInfo)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.shards.each(0, 0, func(s *shardState, _ *shard) {
		visit(s.id, rowstore.ShardInfo{Superseded: s.supersededTS, MayBeImported: m.lastMove != 0, IsMoving: m.moveList().Of(s.id) != nil})
	})
}

func (m *machine) InUse(id schema.ShardID) *rowstore.Shard {
	if s := m.shards.inUse[id]; s != nil {
		return &s.stored
	}
	return nil
}

func (m *machine) BetweenEntries(f func()) {
	if m.group != nil {
		m.group.applyq.ask(f)
	}
}

func (m *machine) IsFollower() bool { return m.group != nil && m.group.serving.Load() == 0 }

// changesOf returns what may have changed in a shard. The caller holds mu.
func (m *machine) changesOf(id schema.ShardID) rowstore.Changes {
	s, _ := m.shards.state(id)
	return m.rows.ChangesOf(m.InUse(id), s.lastTS)
}

// shardOf returns the shard of a store key.
func shardOf(key []byte) schema.ShardID { return keys.Shard(key[keys.RowOffset-keys.ShardLen:]) }

// putVersions adds the versions of a write set at ts to the batch.
func (m *machine) putVersions(ws []byte, ts schema.Timestamp) error {
	if err := m.takeVersions(ws, ts); err != nil {
		return err
	}
	return m.rows.Flush()
}

// takeVersions applies a write set at ts. The bytes of ws must not change until the rows are flushed.
// Writes to shards that no longer exist are ignored.
func (m *machine) takeVersions(ws []byte, ts schema.Timestamp) (err error) {
	var s *shard
	if !m.isWritingAhead {
		raise(&m.highest, ts)
	}
	err = m.rows.BeginSet(ws)
	it, taps := mvcc.ReadWrites(ws), m.tapList()
	for err == nil && it.Next() {
		w := &it.Write
		if w.Kind == mvcc.Record {
			err = m.putFeedPiece(w, ts)
			continue
		}
		if s == nil || s.id != w.Shard {
			s = m.shardToWrite(w.Shard)
		}
		if s == nil || w.Kind == mvcc.Lock {
			continue
		}
		s.noteTimes(it, ts)
		for _, t := range taps {
			t.add(w, ts)
		}
		if !m.isWritingAhead {
			m.watches.report(w)
		}
		m.touch(s, w, ts)
		err = m.rows.Apply(&s.stored, w, ts, len(ws))
	}
	return cmp.Or(err, it.Err())
}

// putStaged adds the versions of a transaction's chunks in [first, end), and then those of its last write set.
func (m *machine) putStaged(txn TxnID, first, end uint32, last []byte, ts schema.Timestamp) error {
	m.rows.BeginBulk(ts, first, end, m.staged[txn].count)
	err := m.eachChunk(txn, first, end, func(chunk []byte) error {
		if err := m.rows.NextChunk(chunk); err != nil {
			return err
		}
		return m.putVersions(chunk, ts)
	})
	if err == nil {
		err = m.putVersions(last, ts)
	}
	return m.rows.EndBulk(err)
}
