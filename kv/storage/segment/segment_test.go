package segment

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

var table = &schema.Table{
	ID: 7, Time: 0, Width: 900e6, Origin: 123,
	Columns: []schema.Column{
		{ID: 1, Type: types.Of(types.Timestamptz)},
		{ID: 2, Type: types.Of(types.Text)},
		{ID: 5, Type: types.Of(types.Float8)},
		{ID: 6, Type: types.Of(types.Numeric)},
		{ID: 8, Type: types.Of(types.Numeric)},
	},
}

func openStore(t *testing.T) *store.Store {
	s, err := store.Open(store.Options{Dir: "data", FS: store.MemFS()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func applyTo(s *store.Store) Apply { return func(b *store.Batch) error { return s.Apply(b) } }

func numeric(coef int64, scale int) vector.Datum {
	return vector.StringDatum(string(decimal.EncodeInt64(nil, coef, scale)))
}

func write(t *testing.T, s *store.Store, id ID, r *rand.Rand, rows int) (*Header, [][]vector.Datum) {
	return writeNulls(t, s, id, r, rows, true)
}

func writeNulls(t *testing.T, s *store.Store, id ID, r *rand.Rand, rows int, someNull bool) (*Header, [][]vector.Datum) {
	w, err := NewWriter(s, applyTo(s), id, table)
	require.NoError(t, err)
	var all [][]vector.Datum
	shard := 0
	for len(all) < rows {
		n := min(rows-len(all), 1+r.IntN(3000))
		some := make([][]vector.Datum, n)
		for i := range some {
			some[i] = []vector.Datum{vector.IntDatum(int64(len(all)+i) * 1e6), vector.StringDatum([]string{"a", "b", "ccc"}[r.IntN(3)]), vector.FloatDatum(r.NormFloat64()), numeric(r.Int64N(1e6), 2), numeric(r.Int64N(1e6), len(all)/5000), vector.IntDatum(1e15 + int64(len(all)+i))}
			if someNull && r.IntN(4) == 0 {
				some[i][1] = vector.NullDatum
			}
		}
		b := vector.NewBuilder(vector.Int64, vector.Bytes, vector.Float64, vector.Bytes, vector.Bytes, vector.Int64)
		for _, row := range some {
			require.NoError(t, b.AppendDatums(row))
		}
		require.NoError(t, w.Append(b.Batch()))
		w.Shard(Shard{ID: schema.ShardID{Table: 7, Start: int64(shard)}, LastTS: schema.Timestamp(100 + shard), Rows: uint32(n)})
		all = append(all, some...)
		shard++
	}
	h, err := w.Finish()
	require.NoError(t, errors.Join(err, w.Close()))
	return h, all
}

// A new generation with rows of the old one and others between them reads back; of a long
// run of old rows hardly a row group is written again, and none that is left out stays.
func TestCopy(t *testing.T) {
	gotest.Slow(t)
	t.Run("nulls", func(t *testing.T) { testCopy(t, true, 4) })
	t.Run("domains", func(t *testing.T) { testCopy(t, false, 5) })
}

func testCopy(t *testing.T, someNull bool, seed uint64) {
	s, r := openStore(t), rand.New(rand.NewPCG(4, seed))
	id := ID{3, 7, 0}
	write := func(t *testing.T, s *store.Store, id ID, r *rand.Rand, rows int) (*Header, [][]vector.Datum) {
		return writeNulls(t, s, id, r, rows, someNull)
	}
	_, want := write(t, s, id, r, 80000)
	_, others := write(t, s, ID{3, 7, 1}, r, 3000)
	for range 10 {
		w, err := NewWriter(s, applyTo(s), id, table)
		require.NoError(t, err)
		old := w.Old()
		var all [][]vector.Datum
		for at := 0; at < len(want); {
			to := min(len(want), at+1+r.IntN(1<<(3+r.IntN(15))))
			switch r.IntN(8) {
			case 0: // these go
			case 1:
				b := vector.NewBuilder(vector.Int64, vector.Bytes, vector.Float64, vector.Bytes, vector.Bytes, vector.Int64)
				for _, row := range others {
					require.NoError(t, b.AppendDatums(row))
				}
				require.NoError(t, w.Append(b.Batch()))
				all = append(all, others...)
				fallthrough
			default:
				require.NoError(t, w.Copy(at, to))
				all = append(all, want[at:to]...)
			}
			at = to
		}
		w.Shard(Shard{ID: schema.ShardID{Table: 7}, LastTS: 1, Rows: uint32(len(all))})
		h, err := w.Finish()
		require.NoError(t, errors.Join(err, w.Close()))
		for i, col := range h.Columns {
			got := read(t, s.Reader(), id, h, col.ID)
			require.Len(t, got, len(all))
			for row := range all {
				require.True(t, vectortest.Same(all[row][i], got[row][0]), "row %d of column %d", row, i)
			}
		}
		chunks := 0
		from, to := keys.ColumnBounds(id.Group, id.Table, id.Block, 0, math.MaxUint32)
		it, err := s.Reader().NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
		require.NoError(t, err)
		for ok := it.First(); ok; ok = it.Next() {
			chunks++
		}
		require.NoError(t, it.Close())
		domains := 0
		reader, err := NewReader(s.Reader())
		require.NoError(t, err)
		for i, col := range h.Columns {
			d, err := reader.Domain(id, h, col.ID, new(Domain))
			require.NoError(t, err)
			if d == nil {
				continue
			}
			domains++
			for row := range all {
				require.Contains(t, []string{"a", "b", "ccc"}, all[row][i].S)
				require.False(t, all[row][i].Null)
			}
			require.Equal(t, 3, d.Values.Len)
		}
		require.NoError(t, reader.Close())
		require.Equal(t, someNull, domains == 0)
		require.Equal(t, len(h.Groups)*len(h.Columns)+domains, chunks)
		require.Equal(t, old.Generation+1, h.Generation)
		want = all
	}

	w, err := NewWriter(s, applyTo(s), id, table)
	require.NoError(t, err)
	require.NoError(t, w.Copy(0, len(want)))
	w.Shard(Shard{ID: schema.ShardID{Table: 7}, LastTS: 1, Rows: uint32(len(want))})
	h, err := w.Finish()
	require.NoError(t, errors.Join(err, w.Close()))
	again := 0
	for _, g := range h.Groups {
		if g.Generation == h.Generation {
			again++
		}
	}
	require.Less(t, again, len(h.Groups)/2)
}

func read(t *testing.T, r store.Reader, id ID, h *Header, col schema.ColumnID) (all [][]vector.Datum) {
	reader, err := NewReader(r)
	require.NoError(t, err)
	defer func() { require.NoError(t, reader.Close()) }()
	var c Chunk
	var out vector.Vector
	for g := range h.Groups {
		require.NoError(t, reader.Read(id, h, col, g, &c))
		for at := 0; at < c.Rows(); at += vector.MaxRows {
			to := min(at+vector.MaxRows, c.Rows())
			c.Decode(at, to, &out)
			all = append(all, vectortest.Rows(&vector.Batch{Len: to - at, Cols: []*vector.Vector{&out}})...)
		}
	}
	return all
}

// What is written is found and read back, whole; a new generation replaces it, while
// a snapshot taken before goes on to read the old one; neighbours are not touched.
func TestWriteAndRead(t *testing.T) {
	s, r := openStore(t), rand.New(rand.NewPCG(1, 1))
	id, other := ID{3, 7, -5}, ID{3, 7, -4}
	_, kept := write(t, s, other, r, 10)
	h, first := write(t, s, id, r, 40000)
	found, err := Find(s.Reader(), id)
	require.NoError(t, err)
	require.Equal(t, h, found)
	snap := s.NewSnapshot()
	defer func() { require.NoError(t, snap.Close()) }()

	h2, second := write(t, s, id, r, 5000)
	require.Equal(t, h.Generation+1, h2.Generation)
	check := func(from store.Reader, id ID, want [][]vector.Datum) {
		h, err := Find(from, id)
		require.NoError(t, err)
		for i, col := range h.Columns {
			got := read(t, from, id, h, col.ID)
			require.Len(t, got, len(want))
			for row := range want {
				require.True(t, vectortest.Same(want[row][i], got[row][0]), "row %d of column %d", row, i)
			}
		}
	}
	check(s.Reader(), id, second)
	check(snap, id, first)
	check(s.Reader(), other, kept)
	reader, err := NewReader(s.Reader())
	require.NoError(t, err)
	require.ErrorIs(t, reader.Read(id, h, 1, 0, new(Chunk)), ErrCorrupt, "the old generation is gone")
	require.NoError(t, reader.Close())
	none, err := Find(s.Reader(), ID{3, 7, 0})
	require.NoError(t, err)
	require.Nil(t, none)
}

// Numerics of one scale are stored as integers and read so; others as bytes.
func TestNumerics(t *testing.T) {
	s, r := openStore(t), rand.New(rand.NewPCG(3, 3))
	id := ID{3, 7, 0}
	h, _ := write(t, s, id, r, 40000)
	reader, err := NewReader(s.Reader())
	require.NoError(t, err)
	defer func() { require.NoError(t, reader.Close()) }()
	for col, form := range map[schema.ColumnID]vector.Form{6: vector.Scaled, 8: vector.Flat} {
		var c Chunk
		var out vector.Vector
		require.NoError(t, reader.Read(id, h, col, 0, &c))
		c.Decode(0, 100, &out)
		require.Equal(t, form, out.Form)
	}
}

func someHeader() *Header {
	return &Header{
		Generation: 3, Shards: []Shard{{schema.ShardID{Table: 7, Start: -1, Partition: 2, Sequence: 1}, 99, 5, true, Times{}}}, Order: []schema.ColumnID{2, 1},
		Columns: []Column{{1, types.Int4}, {2, types.Text}}, Groups: []RowGroup{{5, 2, 1}},
	}
}

// A header keeps its bytes; doc.go explains them.
func TestGolden(t *testing.T) {
	const want = "5453" + "03" + "00" + "03000000" + "01000000" + "0200" + "0100" + // magic, version, generation, counts
		"000000077fffffffffffffff00020001" + "6300000000000000" + "05000080" + // a shard, its newest commit, its rows, sorted
		"0100" + "0300" + "0200" + "0800" + // columns
		"05000000" + "02000000" + "0100" + // a row group
		"0200" + "0200" + "0100" + // the order
		"092332ec"
	require.Equal(t, want, hex.EncodeToString(someHeader().encode()))
}

// Any bytes with a right checksum are refused, or a header that is read back from its own bytes and has a row group for each row.
func FuzzHeader(f *testing.F) {
	b := someHeader().encode()
	f.Add(b[:len(b)-4])
	b = timedHeader().encode()
	f.Add(b[:len(b)-4])
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := decodeHeader(binary.LittleEndian.AppendUint32(slices.Clip(b), crc32.Checksum(b, castagnoli)))
		if err != nil {
			return
		}
		again, err := decodeHeader(h.encode())
		require.NoError(t, err)
		require.Equal(t, h, again)
		rows := 0
		for _, s := range h.Shards {
			if rows += int(s.Rows); rows > 0 {
				h.Group(rows - 1)
			}
		}
	})
}

// A header cut anywhere or with a byte changed is refused.
func TestHeaderDamage(t *testing.T) {
	testHeaderDamage(t, someHeader())
	testHeaderDamage(t, timedHeader())
}

func timedHeader() *Header {
	h := someHeader()
	h.Shards[0].Times = Times{Min: -4, Max: 9, IsKnown: true}
	return h
}

func testHeaderDamage(t *testing.T, h *Header) {
	b := h.encode()
	got, err := decodeHeader(b)
	require.NoError(t, err)
	require.Equal(t, h, got)
	for i := range b {
		_, err := decodeHeader(b[:i])
		require.ErrorIs(t, err, ErrCorrupt)
		b[i] ^= 4
		_, err = decodeHeader(b)
		require.ErrorIs(t, err, ErrCorrupt, "byte %d", i)
		b[i] ^= 4
	}
}

// Blocks hold 96 slices each, before and after the origin; the far ends of time are
// blocks of their own.
func TestBlock(t *testing.T) {
	width := table.Width * blockSlices
	for _, k := range []int64{-3, -1, 0, 1, 100} {
		first := table.Origin + k*width
		require.Equal(t, first, Block(table, first))
		require.Equal(t, first, Block(table, first+width-table.Width))
		require.NotEqual(t, first, Block(table, first-table.Width))
	}
	for _, far := range []int64{math.MinInt64, math.MinInt64 + 1, math.MaxInt64} {
		require.Equal(t, far, Block(table, far))
	}
	require.Zero(t, Block(&schema.Table{Time: -1}, 0))
}

// Wide rows make row groups of fewer rows, bounded by bytes; they are read back whole.
func TestWideRows(t *testing.T) {
	s := openStore(t)
	id := ID{3, 7, 0}
	w, err := NewWriter(s, applyTo(s), id, table)
	require.NoError(t, err)
	wide := strings.Repeat("0123456789abcdef", 64<<10) // 1 MiB
	const rows = 3 * groupBytes >> 20
	for i := range rows {
		b := vector.NewBuilder(vector.Int64, vector.Bytes, vector.Float64, vector.Bytes, vector.Bytes, vector.Int64)
		require.NoError(t, b.AppendDatums([]vector.Datum{vector.IntDatum(int64(i)), vector.StringDatum(wide), vector.FloatDatum(1), numeric(1, 0), vector.NullDatum, vector.IntDatum(int64(i))}))
		require.NoError(t, w.Append(b.Batch()))
		require.Less(t, w.rows.Bytes(), int64(2*groupBytes))
	}
	w.Shard(Shard{ID: schema.ShardID{Table: 7}, LastTS: 1, Rows: rows})
	h, err := w.Finish()
	require.NoError(t, errors.Join(err, w.Close()))
	require.Len(t, h.Groups, rows*len(wide)/longChunkBytes)
	all := read(t, s.Reader(), id, h, 2)
	require.Len(t, all, rows)
	for _, row := range all {
		require.True(t, vectortest.Same(vector.StringDatum(wide), row[0]))
	}
}

// A segment that is deleted leaves nothing, and its neighbour stays.
func TestDelete(t *testing.T) {
	s, r := openStore(t), rand.New(rand.NewPCG(2, 2))
	id, other := ID{3, 7, 0}, ID{3, 7, 1}
	h, _ := write(t, s, id, r, 100)
	kept, _ := write(t, s, other, r, 100)
	require.NoError(t, Delete(s, applyTo(s), id))
	none, err := Find(s.Reader(), id)
	require.NoError(t, err)
	require.Nil(t, none)
	reader, err := NewReader(s.Reader())
	require.NoError(t, err)
	require.ErrorIs(t, reader.Read(id, h, 1, 0, new(Chunk)), ErrCorrupt)
	require.NoError(t, reader.Close())
	require.Len(t, read(t, s.Reader(), other, kept, 1), 100)
}
