package txn

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/kv/wire"
)

func encodedSpec(t testing.TB) []byte {
	e := newEnv(t, nil)
	lead := vector.StringDatum("host")
	var w wire.Writer
	(&Spec{Table: e.table(nil), Columns: []int{3, 0, Locator}, Lo: -5, Hi: 9, Nulls: true, Leads: []vector.Datum{lead}}).write(&w)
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
	s.write(&first)
	r = wire.NewReader(first.B)
	s = readSpec(r)
	require.NoError(t, r.Done())
	s.write(&second)
	require.Equal(t, first.B, second.B)
	return first.B
}

func TestSpecCodec(t *testing.T) {
	b := encodedSpec(t)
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
	s := Spec{Table: newEnv(t, nil).table(nil)}
	var plain, w wire.Writer
	s.write(&plain)
	s.Leads = []vector.Datum{vector.StringDatum("a"), vector.StringDatum("b")}
	s.write(&w)
	require.Equal(t, plain.B, w.B[:len(plain.B)])
	require.Equal(t, s.Leads, readSpec(wire.NewReader(w.B)).Leads)
	for n := len(plain.B) + 1; n < len(w.B); n++ {
		require.Nil(t, reencodeSpec(t, w.B[:n]), "cut to %d bytes", n)
	}
}

func FuzzSpec(f *testing.F) {
	f.Add(encodedSpec(f))
	f.Fuzz(func(t *testing.T, b []byte) { reencodeSpec(t, b) })
}
