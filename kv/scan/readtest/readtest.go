// Package readtest stores one shard in all its forms, for the tests of the packages that read those. It
// stands in for Raft, the catalog and the sealer, and keeps a model of the rows at every commit.
package readtest

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

const (
	// Group is the group of the shard.
	Group schema.GroupID = 1
	// Start is the start of the shard's slice, which is also as wide.
	Start = 1_000_000
	// Hosts is the number of series.
	Hosts = 5
	// GroupRows is the size of a row group, so small that a few hundred rows fill several.
	GroupRows = 64
)

// Row is a row of the table (ts, host, n), which is sorted by (host, ts).
type Row struct {
	ID            uint64
	Time, Host, N int64
}

// Key returns the row key in a table without a primary key.
func (r Row) Key() []byte { return binary.BigEndian.AppendUint64(nil, r.ID) }

// Shard is a store with one shard. It implements copies.Facts and head.Rows.
type Shard struct {
	Data  *store.Store
	Table *schema.Table
	Codec *mvcc.Codec
	ID    schema.ShardID
	// Jitter disorders the times of new rows: each is Start plus the row's ID XOR Jitter.
	Jitter uint64
	// RunRows, unless it is 0, makes Copy sort only so many rows at a time.
	RunRows int
	// Tail is the argument of the last Follow. AfterFollow, if set, runs between that and its snapshot.
	Tail        *copies.Tail
	AfterFollow func()

	t      *testing.T
	source *mvcc.Source
	// history has the rows as of each commit. The commits have the timestamps 1, 2, ….
	history []map[uint64]Row
	lastID  uint64
}

// New returns an empty shard of a table without a primary key, which is closed with the test.
func New(t *testing.T) *Shard { return open(t, nil) }

// NewKeyed is New for a table with the primary key (host, ts).
func NewKeyed(t *testing.T) *Shard { return open(t, []int{1, 0}) }

func open(t *testing.T, key []int) *Shard {
	data, err := store.Open(store.Options{Dir: "data", FS: store.MemFS()})
	require.NoError(t, err)
	s := &Shard{Data: data, t: t, source: mvcc.NewSource(data, nil, nil), history: []map[uint64]Row{{}}}
	t.Cleanup(func() {
		s.source.Close()
		require.NoError(t, data.Close())
	})
	s.Table = &schema.Table{ID: 7, Name: "t", Width: Start, Origin: Start, Partitions: 1, Key: key, Columns: []schema.Column{
		{ID: 1, Name: "ts", Type: types.Of(types.Timestamp), NotNull: true},
		{ID: 2, Name: "host", Type: types.Of(types.Int8), NotNull: true},
		{ID: 3, Name: "n", Type: types.Of(types.Int8), NotNull: true},
	}}
	if key == nil {
		s.Table.OrderBy = []int{1, 0}
	}
	s.ID = schema.ShardID{Table: s.Table.Storage(), Start: Start}
	s.Codec, err = mvcc.NewCodec(s.Table)
	require.NoError(t, err)
	return s
}

// Now returns the timestamp of the newest commit.
func (s *Shard) Now() schema.Timestamp { return schema.Timestamp(len(s.history) - 1) }

// NewestCommit implements copies.Facts.
func (s *Shard) NewestCommit(schema.GroupID, schema.ShardID) schema.Timestamp { return s.Now() }

// NewestCommits implements copies.Facts.
func (s *Shard) NewestCommits(_ schema.GroupID, shards []schema.ShardID, dst []schema.Timestamp) {
	for i := range shards {
		dst[i] = s.Now()
	}
}

// MayBeMarked implements copies.Facts.
func (*Shard) MayBeMarked(schema.GroupID, schema.ShardID) bool { return true }

// Follow implements head.Rows.
func (s *Shard) Follow(_ schema.GroupID, _ schema.ShardID, tail *copies.Tail, _ schema.Timestamp) (*mvcc.View, schema.Timestamp) {
	if s.Tail = tail; s.AfterFollow != nil {
		s.AfterFollow()
	}
	return s.source.Snapshot(s.Data.Mark(), nil, 0, 0), s.Now()
}

// CountRows implements head.Rows.
func (s *Shard) CountRows(schema.GroupID, schema.ShardID) int64 {
	return int64(len(s.history[s.Now()]))
}

// KeyOf returns the row key of a row.
func (s *Shard) KeyOf(r Row) []byte {
	if s.Codec.RowID() {
		return r.Key()
	}
	return s.Codec.AppendKeyPrefix(nil, []vector.Datum{vector.IntDatum(r.Host), vector.IntDatum(r.Time)})
}

// Rows returns the rows that a reader at a timestamp must see, in the order of their IDs.
func (s *Shard) Rows(at schema.Timestamp) []Row {
	return slices.SortedFunc(maps.Values(s.history[at]), func(a, b Row) int { return cmp.Compare(a.ID, b.ID) })
}

// Snapshot returns a snapshot of the store, which is closed with the test.
func (s *Shard) Snapshot() *mvcc.View {
	view := s.source.Snapshot(s.Data.Mark(), nil, 0, 0)
	s.t.Cleanup(func() { require.NoError(s.t, view.Close()) })
	return view
}

// Put stores a key without a commit.
func (s *Shard) Put(key, value []byte) {
	s.apply(func(b *store.Batch) error { return b.Set(key, value, nil) })
}

func (s *Shard) apply(fill func(*store.Batch) error) {
	b := s.Data.NewBatch()
	require.NoError(s.t, fill(b))
	require.NoError(s.t, s.Data.Apply(b))
	require.NoError(s.t, b.Close())
}

// NewRows returns so many rows that the shard has never had.
func (s *Shard) NewRows(count int) []Row {
	rows := make([]Row, count)
	for i := range rows {
		s.lastID++
		n := int64(s.lastID)
		rows[i] = Row{ID: s.lastID, Time: Start + int64(s.lastID^s.Jitter), Host: n % Hosts, N: n}
	}
	return rows
}

// Insert commits so many new rows: as one part, or as versions if the table has a primary key.
func (s *Shard) Insert(count int) {
	rows := s.NewRows(count)
	if s.commit(rows, false); s.Codec.RowID() {
		s.putPart(rows)
	} else {
		s.putVersions(s.Writes(mvcc.Insert, mvcc.Absent, rows))
	}
}

// Update commits versions that replace the rows with the same IDs.
func (s *Shard) Update(rows ...Row) {
	s.commit(rows, false)
	s.putVersions(s.Writes(mvcc.Replace, mvcc.Unchanged, rows))
}

// Delete commits tombstones for some rows.
func (s *Shard) Delete(rows ...Row) {
	s.commit(rows, true)
	s.putVersions(s.Writes(mvcc.Delete, mvcc.Unchanged, rows))
}

// Writes returns a write for each of some rows, without committing them.
func (s *Shard) Writes(kind mvcc.WriteKind, check mvcc.Check, rows []Row) (all []mvcc.Write) {
	var set mvcc.WriteSet
	if set.Begin(s.ID, 0); kind.Tombstone() {
		for _, r := range rows {
			set.Add(kind, check, s.KeyOf(r), nil)
		}
	} else {
		e, positions, ids := s.load(rows)
		_, size := e.Fit(positions, mvcc.MorselBytes)
		e.AppendWrites(&set, kind, check, positions, size, ids)
	}
	for writes := mvcc.ReadWrites(set.Bytes()); writes.Next(); {
		all = append(all, writes.Write)
	}
	return all
}

func (s *Shard) putVersions(writes []mvcc.Write) {
	for i := range writes {
		s.Put(writes[i].AppendKey(nil, Group, s.Now()), writes[i].Value)
		s.tell(&writes[i])
	}
}

func (s *Shard) tell(w *mvcc.Write) {
	if s.Tail != nil {
		s.Tail.Add(w, s.Now())
	}
}

// commit adds a state to the model.
func (s *Shard) commit(rows []Row, areDeleted bool) {
	next := maps.Clone(s.history[s.Now()])
	for _, r := range rows {
		if next[r.ID] = r; areDeleted {
			delete(next, r.ID)
		}
	}
	s.history = append(s.history, next)
}

// load returns an encoder of some rows, with their positions and their IDs.
func (s *Shard) load(rows []Row) (e *mvcc.Encoder, all []uint16, ids []uint64) {
	for i, r := range rows {
		all, ids = append(all, uint16(i)), append(ids, r.ID)
	}
	e = mvcc.NewEncoder(s.Codec)
	e.Load(&vector.Batch{Len: len(rows), Cols: s.columns(rows)[:len(s.Table.Columns)]})
	return e, all, ids
}

// columns returns the columns of some rows, followed by their IDs.
func (s *Shard) columns(rows []Row) []*vector.Vector {
	b := vector.NewBuilder(vector.Int64, vector.Int64, vector.Int64, vector.Int64)
	for _, r := range rows {
		require.NoError(s.t, b.AppendDatums([]vector.Datum{vector.IntDatum(r.Time), vector.IntDatum(r.Host), vector.IntDatum(r.N), vector.IntDatum(int64(r.ID))}))
	}
	return b.Columns()
}

func (s *Shard) putPart(rows []Row) {
	e, all, ids := s.load(rows)
	part := e.AppendPart(nil, all, ids)
	s.Put(keys.AppendPart(nil, Group, s.ID, rows[0].Key()), mvcc.AppendPartValue(nil, s.Now(), part))
	s.tell(&mvcc.Write{Shard: s.ID, Kind: mvcc.Pack, Key: rows[0].Key(), Value: part})
}

// Segment returns the ID of the shard's segment.
func (s *Shard) Segment() segment.ID {
	return segment.ID{Group: Group, Table: s.ID.Table, Block: segment.Block(s.Table, s.ID.Start)}
}

func (s *Shard) sortedRows() []Row {
	rows := s.Rows(s.Now())
	for run := range slices.Chunk(rows, cmp.Or(s.RunRows, len(rows)+1)) {
		slices.SortFunc(run, func(a, b Row) int { return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Time, b.Time)) })
	}
	return rows
}

// Copy writes the segment with the newest rows. Their parts and versions stay, so the shard must not have been released.
func (s *Shard) Copy() {
	rows, columns := s.sortedRows(), len(s.Table.Columns)
	if s.Codec.RowID() {
		columns++
	}
	w, err := segment.NewWriter(s.Data, s.Data.Apply, s.Segment(), s.Table)
	require.NoError(s.t, err)
	w.GroupRows = GroupRows
	require.NoError(s.t, w.Append(&vector.Batch{Len: len(rows), Cols: s.columns(rows)[:columns]}))
	w.Shard(segment.Shard{ID: s.ID, LastTS: s.Now(), Rows: uint32(len(rows)), Sorted: s.RunRows == 0})
	_, err = w.Finish()
	require.NoError(s.t, err)
	require.NoError(s.t, w.Close())
}

// Release makes a new segment the only copy of the rows. Earlier timestamps cannot be read afterwards.
func (s *Shard) Release() {
	s.Copy()
	from, to := keys.ShardBounds(Group, s.ID)
	s.apply(func(b *store.Batch) error {
		return cmp.Or(b.DeleteRange(from, to, nil), b.DeleteRange(mvcc.PartBound(from), mvcc.PartBound(to), nil))
	})
	rows := s.Rows(s.Now())
	sealed := mvcc.Sealed{Rows: len(rows), Block: s.Segment().Block, Last: rows[len(rows)-1].ID, Scattered: true, Column: s.Table.NextColumn() - 1}
	if !s.Codec.RowID() {
		rows = s.sortedRows()
		sealed.Last, sealed.Scattered, sealed.Key = 0, false, s.Codec.PartKey(s.KeyOf(rows[len(rows)-1]))
	}
	s.Put(keys.AppendPart(nil, Group, s.ID, s.KeyOf(rows[0])), mvcc.AppendPartValue(nil, s.Now(), sealed.Append(nil)))
}
