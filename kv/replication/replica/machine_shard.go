package replica

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

// shardState is what a group stores about a shard.
type shardState struct {
	id      schema.ShardID
	full    bool // the cap was reached once; it stays so
	maxRows int64
	rows    int64
	bytes   int64
	lastTS  schema.Timestamp
	// supersededTS is the newest commit that gave a key a newer version, or removed it.
	supersededTS schema.Timestamp
	openRev      int64
	// aheadTS is the newest commit whose versions were stored before it was published. It is not stored.
	aheadTS schema.Timestamp
}

// newestStored returns a timestamp at or above all versions of the shard, also the unpublished ones.
func (s *shardState) newestStored() schema.Timestamp { return max(s.lastTS, s.aheadTS) }

// isWrittenAhead reports whether the shard has versions above its newest commit.
func (s *shardState) isWrittenAhead() bool { return s.aheadTS > s.lastTS }

// shard is a shard that is in use. All but its shardState is lost when it is folded or the node stops.
type shard struct {
	shardState
	page   *shardPage
	stored rowstore.Shard

	// reserved is the number of rows that transactions have reserved. Only the leader keeps it, under mu.
	reserved int64
	// rowWrites is the counter of Group.RowWrites. Only the leader keeps it, under mu.
	rowWrites int64
	// writes is ShardLoad.Writes. Only the leader keeps it, under mu.
	writes int64

	// churn counts the rows and index entries that were written after the commit churnSince (churn.go).
	churn      int64
	churnSince schema.Timestamp

	// changes says which times recent commits have affected, or is nil. It is not replicated.
	changes *changeLog
	// If logsRows is set, the group's rowLog has every row that commits above unloggedTS have written.
	logsRows   bool
	unloggedTS schema.Timestamp

	// keyWatches changes under mu, and the applier also reads it without.
	keyWatches atomic.Pointer[[]*KeyWatch]

	// These fields collect what the entry being applied adds. They belong to the applier.
	addRows, addBytes int64
	addChurn          int64
	deleted           int64 // rows
	addTS, addOver    schema.Timestamp
	addAheadTS        schema.Timestamp
	addChange         loggedChange
	addUnknownTS      schema.Timestamp // for changeLog.unknownTS
	addLogged         bool             // rowLog has all rows of the entry so far
	addKeyWatches     []*KeyWatch      // those that have seen all of it
	touched           bool
}

// shardSize is the length of a stored shard state:
//
//	offset  bytes  field
//	0       1      format 2; 1 has no last field
//	1       1      1 when full
//	2       8      row cap, all integers u64 LE
//	10      8      live rows
//	18      8      bytes of keys and values of the live rows and entries, about
//	26      8      newest commit timestamp
//	34      8      metadata revision that opened it
//	42      8      newest commit timestamp that superseded a key
const shardSize = 50

func appendShardState(dst []byte, s *shardState) []byte {
	full := byte(0)
	if s.full {
		full = 1
	}
	return appendUint64s(append(dst, 2, full), uint64(s.maxRows), uint64(s.rows), uint64(s.bytes), uint64(s.lastTS), uint64(s.openRev), uint64(s.supersededTS))
}

func decodeShard(id schema.ShardID, v []byte) (shardState, error) {
	r := reader{b: v}
	f := r.byte()
	if f != 1 && f != 2 {
		r.fail("shard state of a newer format")
	}
	s := shardState{id: id, full: r.byte() == 1}
	s.maxRows, s.rows, s.bytes = int64(r.uint64()), int64(r.uint64()), int64(r.uint64())
	s.lastTS, s.openRev = r.ts(), int64(r.uint64())
	s.supersededTS = s.lastTS
	if f == 2 {
		s.supersededTS = r.ts()
	}
	return s, r.done()
}

// room returns how many more rows of the shard can be reserved.
func (s *shard) room() int64 {
	switch {
	case s.maxRows == 0:
		return 1<<63 - 1
	case s.full:
		return 0
	}
	return max(0, s.maxRows-s.rows-s.reserved)
}

// stat describes the shard. used is nil if it is folded.
func (s *shardState) stat(used *shard) ShardStat {
	st := ShardStat{
		ID: s.id, State: schema.ShardOpen, Rows: s.rows, MaxRows: s.maxRows,
		Bytes: s.bytes, LastTS: s.lastTS, Changed: s.supersededTS != 0, OpenRev: s.openRev,
	}
	if used != nil {
		st.Reserved = used.reserved
	}
	if s.full {
		st.State = schema.ShardFull
	}
	return st
}

// shardState returns the published state of a shard. The caller does not hold mu.
func (m *machine) shardState(id schema.ShardID) (shardState, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.shards.state(id)
}

func (m *machine) hasShard(id schema.ShardID) bool {
	_, ok := m.shardState(id)
	return ok
}

// shardIDs lists the shards of a table. The caller does not hold mu.
func (m *machine) shardIDs(table schema.TableID) (ids []schema.ShardID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if table != 0 {
		m.shards.each(table, 0, func(s *shardState, _ *shard) { ids = append(ids, s.id) })
	}
	return ids
}

// shardToWrite returns a shard for the applier, or nil if the group does not have it. Only the first
// call for a shard takes mu.
func (m *machine) shardToWrite(id schema.ShardID) *shard {
	s := m.shards.written[id]
	if s != nil {
		return s
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if s = m.shards.use(id); s != nil {
		m.shards.written[id] = s
	}
	return s
}

func (m *machine) openShards(body []byte) (func(), error) {
	shards, rev, err := decodeOpenShards(body)
	if err != nil {
		return nil, err
	}
	var fresh []shardState
	seen := make(map[schema.ShardID]bool, len(shards))
	for _, o := range shards {
		if m.hasShard(o.ID) || seen[o.ID] {
			continue
		}
		if v := m.moveList().Of(o.ID); v != nil && v.Phase == MoveReceiving {
			continue // the request is from an earlier stay of the shard in this group
		}
		seen[o.ID] = true
		s := shardState{id: o.ID, maxRows: o.MaxRows, openRev: rev}
		fresh = append(fresh, s)
		if err := m.putShard(&s); err != nil {
			return nil, err
		}
	}
	return func() { m.shards.add(fresh...) }, nil
}

// dropTable removes a table's rows and shards: body is the table as uvarint.
func (m *machine) dropTable(body []byte) (func(), error) {
	r := reader{b: body}
	table := schema.TableID(r.uvarint())
	if err := r.done(); err != nil {
		return nil, err
	}
	gone := m.shardIDs(table)
	m.failExport(gone)
	moving := slices.ContainsFunc(m.moveList(), func(v *Move) bool { return v.table() == table })
	if len(gone) == 0 && m.rows.Forgot(table) == 0 && !moving { // Forgot stays when all shards have expired
		return nil, nil
	}
	publish, err := m.rows.DropTable(table, gone)
	return func() {
		m.shards.remove(gone)
		publish()
	}, cmp.Or(err, m.dropWithheld(gone))
}

// dropShards removes shards with their rows and entries: body is their ids.
func (m *machine) dropShards(body []byte) (func(), error) {
	r := reader{b: body}
	var gone []schema.ShardID
	for range r.count(keys.ShardLen) {
		if id := keys.Shard(r.bytes(keys.ShardLen)); m.hasShard(id) {
			gone = append(gone, id)
		}
	}
	if err := r.done(); err != nil {
		return nil, err
	}
	return func() { m.shards.remove(gone) }, m.deleteShards(gone)
}

// deleteShards adds the deletion of all keys of some shards to the batch.
func (m *machine) deleteShards(gone []schema.ShardID) error {
	m.failExport(gone)
	for _, id := range gone {
		if err := m.batch.Delete(keys.ShardState(m.gid, id), nil); err != nil {
			return err
		}
	}
	return cmp.Or(m.dropWithheld(gone), m.rows.Drop(gone, m.spans(gone, exportedKinds[:]...)))
}

func shardRange(g schema.GroupID, kind keys.Kind, id schema.ShardID) (from, to []byte) {
	return keys.Bounds(keys.AppendShard(keys.AppendPrefix(nil, g, kind), id))
}

// spans returns the fewest ranges that have some kinds of keys of these shards, which it sorts, and of no
// others. After each deleted range, the store sorts all such ranges of its memtable again for its next reader.
func (m *machine) spans(ids []schema.ShardID, kinds ...keys.Kind) (all []rowstore.Range) {
	slices.SortFunc(ids, schema.ShardID.Compare)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, kind := range kinds {
		for i, id := range ids {
			from, to := shardRange(m.gid, kind, id)
			// A shard that is being received has keys, but is not in the set yet.
			if i == 0 || m.shards.mayHaveBetween(ids[i-1], id) || m.moveList().Between(ids[i-1], id) {
				all = append(all, rowstore.Range{From: from})
			}
			all[len(all)-1].To = to
		}
	}
	return all
}

// dropIndex removes the entries of an index: body is its table and its id as uvarints.
func (m *machine) dropIndex(body []byte) error {
	r := reader{b: body}
	table, index := schema.TableID(r.uvarint()), uint32(r.uvarint())
	if err := r.done(); err != nil {
		return err
	}
	shards := m.shardIDs(table)
	m.failExport(shards)
	return m.rows.DropIndex(shards, index)
}

func (m *machine) putShard(s *shardState) error {
	op := m.batch.SetDeferred(4+1+keys.ShardLen+1, shardSize)
	keys.AppendEnd(keys.AppendShard(keys.AppendPrefix(op.Key[:0], m.gid, keys.KindShard), s.id))
	appendShardState(op.Value[:0], s)
	return op.Finish()
}

// touch notes what a write adds to its shard; putShards stores it and
// publishShards makes it visible.
func (m *machine) touch(s *shard, w *mvcc.Write, ts schema.Timestamp) {
	if m.markTouched(s); s.addLogged {
		m.rowLog.note(s, w, ts)
	}
	if s.addKeyWatches != nil {
		m.noteKey(s, w)
	}
	s.addRows += w.Delta()
	s.addBytes += w.Growth
	s.addChurn++
	s.addTS = max(s.addTS, ts)
	size := keys.RowOffset + len(w.Key) + keys.VersionLen + len(w.Value)
	if w.Kind == mvcc.Pack {
		size -= keys.VersionLen - 1 // a part's key has no timestamp
	}
	switch {
	case w.Growth != 0: // the write has stated its size
	case w.Kind == mvcc.Delete:
		s.deleted++
	case w.Index && w.Kind.Tombstone():
		s.addBytes -= int64(size) // the entry's key is that of its tombstone
	case w.Index || w.Kind == mvcc.Insert || w.Kind == mvcc.Pack:
		s.addBytes += int64(size)
	}
	if w.Kind != mvcc.Insert && w.Kind != mvcc.Pack {
		s.addOver = max(s.addOver, ts)
	}
}

// markTouched lists a shard as changed by the current entry.
func (m *machine) markTouched(s *shard) {
	if !s.touched {
		s.touched, s.addKeyWatches = true, s.watching()
		m.touched = append(m.touched, s)
		s.addLogged = !m.isWritingAhead && m.rowLog.tracked != nil && m.rowLog.tracked(s.id.Table)
	}
}

// liveBytes returns the size of a shard after deletes that have not stated their size. They take the mean of its rows.
func liveBytes(bytes, rows, deleted int64) int64 {
	if all := rows + deleted; deleted > 0 && all > 0 {
		bytes -= bytes / all * deleted
	}
	return max(0, bytes)
}

// after returns the state of a shard with what the entry adds.
func (s *shard) after() shardState {
	n := shardState{
		id: s.id, full: s.full, maxRows: s.maxRows, rows: s.rows + s.addRows,
		lastTS: max(s.lastTS, s.addTS), supersededTS: max(s.supersededTS, s.addOver), openRev: s.openRev,
		aheadTS: max(s.aheadTS, s.addAheadTS),
	}
	n.bytes = liveBytes(s.bytes+s.addBytes, n.rows, s.deleted)
	if n.rows == 0 && s.addRows < 0 && s.deleted == 0 {
		n.bytes = 0 // the rows may have been added by another measure than the one that their deletes have stated
	}
	if n.maxRows > 0 && n.rows >= n.maxRows {
		n.full = true
	}
	return n
}

func (m *machine) putShards() error {
	for _, s := range m.touched {
		n := s.after()
		if err := m.putShard(&n); err != nil {
			return err
		}
	}
	return nil
}

func (m *machine) publishShards() {
	m.rows.Publish()
	m.rowLog.publish(m.touched)
	begun, _ := m.data.Flushes()
	for _, s := range m.touched {
		m.logged.publish(s)
		s.publishChurn()
		n := s.after()
		s.publishKeyWatches(n.lastTS)
		s.page.table.growth.add(begun, n.bytes-s.bytes)
		m.shards.update(s, &n)
		s.addRows, s.addBytes, s.deleted, s.addTS, s.addOver, s.touched = 0, 0, 0, 0, 0, false
	}
	m.touched = m.touched[:0]
}
