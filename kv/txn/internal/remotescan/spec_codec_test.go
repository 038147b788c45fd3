package remotescan

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

func encodedSpec() []byte {
	lead := vector.StringDatum("host")
	var w wire.Writer
	writeSpec(&w, &read.Spec{Table: testTable(), Columns: []int{3, 0, read.Locator}, Lo: -5, Hi: 9, Nulls: true, Leads: []vector.Datum{lead}})
	return w.B
}

// reencodeSpec returns nil if b does not decode. Otherwise it checks that the encoding is stable.
func reencodeSpec(t *testing.T, b []byte) []byte {
	r := wire.NewReader(b)
	s := readSpec(r)
	if r.Done() != nil {
		return nil
	}
	var first, second wire.Writer
	writeSpec(&first, &s)
	r = wire.NewReader(first.B)
	s = readSpec(r)
	require.NoError(t, r.Done())
	writeSpec(&second, &s)
	require.Equal(t, first.B, second.B)
	return first.B
}

func TestSpecCodec(t *testing.T) {
	b := encodedSpec()
	require.Equal(t, b, reencodeSpec(t, b))
	for n := range b {
		require.Nil(t, reencodeSpec(t, b[:n]), "cut to %d bytes", n)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		damaged := slices.Clone(b)
		damaged[rng.IntN(len(b))] = byte(rng.Uint32())
		reencodeSpec(t, damaged)
	}
}

// Several lead values follow the fields that a node of the previous level knows.
func TestSpecCodecLeads(t *testing.T) {
	s := read.Spec{Table: testTable()}
	var plain, w wire.Writer
	writeSpec(&plain, &s)
	s.Leads = []vector.Datum{vector.StringDatum("a"), vector.StringDatum("b")}
	writeSpec(&w, &s)
	require.Equal(t, plain.B, w.B[:len(plain.B)])
	require.Equal(t, s.Leads, readSpec(wire.NewReader(w.B)).Leads)
	for n := len(plain.B) + 1; n < len(w.B); n++ {
		require.Nil(t, reencodeSpec(t, w.B[:n]), "cut to %d bytes", n)
	}
}

func indexSpec(values int) read.Spec {
	t := testTable()
	t.Indexes = []schema.Index{{ID: 7, Name: "i", State: schema.IndexReady, Keys: []schema.IndexKey{{Column: 1}}}}
	wanted := read.IndexRange{Equal: slices.Repeat([]vector.Datum{vector.IntDatum(3)}, values)}
	return read.Spec{Table: t, Index: 7, Ranges: []read.IndexRange{wanted}}
}

// The ranges of an index must fit it.
func TestSpecCodecIndexes(t *testing.T) {
	var w, tooLong wire.Writer
	s := indexSpec(1)
	writeSpec(&w, &s)
	require.Equal(t, w.B, reencodeSpec(t, w.B))
	writeSpec(&tooLong, new(indexSpec(2)))
	require.Nil(t, reencodeSpec(t, tooLong.B))
}

func FuzzSpec(f *testing.F) {
	var w wire.Writer
	writeSpec(&w, new(indexSpec(1)))
	f.Add(w.B)
	f.Add(encodedSpec())
	f.Fuzz(func(t *testing.T, b []byte) { reencodeSpec(t, b) })
}

func testTable() *schema.Table {
	return &schema.Table{
		ID: 100, Version: 1, Namespace: "public", Name: "t", Width: 1e6, Partitions: 1, Replicas: 1,
		Columns: []schema.Column{
			{ID: 1, Name: "ts", Type: types.Of(types.Timestamp)},
			{ID: 2, Name: "id", Type: types.Of(types.Int8)},
			{ID: 3, Name: "host", Type: types.Of(types.Text)},
			{ID: 4, Name: "v", Type: types.Of(types.Int8)},
		},
	}
}
