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

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/vector"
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

// Row is a row of the table (ts, host, n), which has no primary key and is sorted by (host, ts).
type Row struct {
	ID            uint64
	Time, Host, N int64
}

// Key returns the row key.
func (r Row) Key() []byte { return binary.BigEndian.AppendUint64(nil, r.ID) }

// Shard is a store with one shard. It implements copies.Facts.
type Shard struct {
	Data  *store.Store
	Table *schema.Table
	Codec *mvcc.Codec
	ID    schema.ShardID

	t      *testing.T
	source *mvcc.Source
	// history has the rows as of each commit. The commits have the timestamps 1, 2, ….
	history []map[uint64]Row
	lastID  uint64
	watches []*Watch
}

// New returns an empty shard, which is closed with the test.
func New(t *testing.T) *Shard {
	data, err := store.Open(store.Options{Dir: "data", FS: store.MemFS()})
	require.NoError(t, err)
	s := &Shard{Data: data, t: t, source: mvcc.NewSource(data, nil, nil), history: []map[uint64]Row{{}}}
	t.Cleanup(func() {
		s.source.Close()
		require.NoError(t, data.Close())
	})
	s.Table = &schema.Table{ID: 7, Name: "t", Width: Start, Origin: Start, Partitions: 1, OrderBy: []int{1, 0}, Columns: []schema.Column{
		{ID: 1, Name: "ts", Type: types.Of(types.Timestamp), NotNull: true},
		{ID: 2, Name: "host", Type: types.Of(types.Int8), NotNull: true},
		{ID: 3, Name: "n", Type: types.Of(types.Int8), NotNull: true},
	}}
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

// Insert commits so many new rows as one part.
func (s *Shard) Insert(count int) {
	rows := make([]Row, count)
	for i := range rows {
		s.lastID++
		n := int64(s.lastID)
		rows[i] = Row{ID: s.lastID, Time: Start + n, Host: n % Hosts, N: n}
	}
	s.commit(rows, false)
	s.putPart(rows)
}

// Update commits versions that replace the rows with the same IDs.
func (s *Shard) Update(rows ...Row) {
	s.commit(rows, false)
	var set mvcc.WriteSet
	set.Begin(s.ID, 0)
	e, all, ids := s.load(rows)
	_, size := e.Fit(all, mvcc.MorselBytes)
	e.AppendWrites(&set, mvcc.Replace, mvcc.None, all, size, ids)
	for writes := mvcc.ReadWrites(set.Bytes()); writes.Next(); {
		s.Put(writes.Write.AppendKey(nil, Group, s.Now()), writes.Write.Value)
	}
}

// Delete commits tombstones for some rows.
func (s *Shard) Delete(rows ...Row) {
	s.commit(rows, true)
	for _, r := range rows {
		s.Put(keys.AppendVersion(append(keys.AppendRowPrefix(nil, Group, s.ID), r.Key()...), s.Now()), nil)
	}
}

// commit adds a state to the model, and breaks the watches of the rows.
func (s *Shard) commit(rows []Row, areDeleted bool) {
	next := maps.Clone(s.history[s.Now()])
	for _, r := range rows {
		if next[r.ID] = r; areDeleted {
			delete(next, r.ID)
		}
		for _, w := range s.watches {
			w.isBroken = w.isBroken || r.ID < w.To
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
	s.Put(keys.AppendPart(nil, Group, s.ID, rows[0].Key()), mvcc.AppendPartValue(nil, s.Now(), e.AppendPart(nil, all, ids)))
}

// Segment returns the ID of the shard's segment.
func (s *Shard) Segment() segment.ID {
	return segment.ID{Group: Group, Table: s.ID.Table, Block: segment.Block(s.Table, s.ID.Start)}
}

// Copy writes the segment with the newest rows. Their parts and versions stay, so the shard must not have been released.
func (s *Shard) Copy() {
	rows := s.Rows(s.Now())
	slices.SortFunc(rows, func(a, b Row) int { return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Time, b.Time)) })
	w, err := segment.NewWriter(s.Data, s.Data.Apply, s.Segment(), s.Table)
	require.NoError(s.t, err)
	w.GroupRows = GroupRows
	require.NoError(s.t, w.Append(&vector.Batch{Len: len(rows), Cols: s.columns(rows)}))
	w.Shard(segment.Shard{ID: s.ID, LastTS: s.Now(), Rows: uint32(len(rows)), Sorted: true})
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
	s.Put(keys.AppendPart(nil, Group, s.ID, rows[0].Key()), mvcc.AppendPartValue(nil, s.Now(), sealed.Append(nil)))
}

// Watch implements copies.Watch for the row IDs below To.
type Watch struct {
	To       uint64
	isBroken bool
}

// Watch begins to watch all rows that have been inserted.
func (s *Shard) Watch() *Watch {
	w := &Watch{To: s.lastID + 1}
	s.watches = append(s.watches, w)
	return w
}

// IsIntact implements copies.Watch.
func (w *Watch) IsIntact() bool { return !w.isBroken }

// Close implements copies.Watch.
func (w *Watch) Close() { w.isBroken = true }
