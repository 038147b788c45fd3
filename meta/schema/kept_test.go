package schema

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/meta/types"
)

func enumOf(id ObjectID, labels ...string) *types.Def {
	o := &Object{ID: id, Namespace: "public", Name: "mood"}
	o.SetLabels(labels)
	return o.TypeDef()
}

func pairOf(id ObjectID, second *types.Def) *types.Def {
	return &types.Def{
		OID: uint32(id), ArrayOID: id.ArrayOID(), Namespace: "public", Name: "pair",
		Fields: []types.Field{{Name: "n", Type: types.Of(types.Int4)}, {Name: "m", Type: second.Type()}},
	}
}

// keptExample returns a kept table that uses every field of Kept.
func keptExample() *Table {
	t := examples()["full"]
	t.Columns = append(t.Columns, Column{ID: 10, Name: "p", Type: pairOf(20001, enumOf(20000, "sad", "glad")).Type().Array()})
	k := t.AsKept(KeptByDrop)
	k.SetKeptID(20002)
	k.Kept.Owner, k.Kept.At, k.Kept.Until, k.Kept.Definition, k.Kept.Parent = 7, 1, 2, []byte{1}, 20003
	k.Kept.Positions, k.Kept.Successors = []SequencePosition{{20004, -5, true}}, []Successor{{16400, 20003}}
	k.Kept.Losses = []string{"view public.v"}
	return k
}

// TestKeptRoundTrip checks that a kept table has the layout of its table, needs nothing, and can be stored.
func TestKeptRoundTrip(t *testing.T) {
	got, err := DecodeTable(AppendTable(nil, keptExample()))
	require.NoError(t, err)
	require.Equal(t, keptExample().Kept, got.Kept)
	got.Needs(func(d Dependency) { t.Errorf("the kept table needs %v", d) })

	rapid.Check(t, func(t *rapid.T) {
		table := drawTable(t)
		table.ID, table.Name = max(table.ID, 1), strings.Repeat("ä", rapid.IntRange(1, 31).Draw(t, "length"))
		want := table.AsKept(KeptByTruncate)
		want.SetKeptID(1 << 30)
		require.LessOrEqual(t, len(want.Name), 63)
		got, err := DecodeTable(AppendTable(nil, want))
		require.NoError(t, err)
		require.True(t, got.SameLayout(table))
		require.Equal(t, want.Kept, got.Kept)
	})
}

// TestCanReadAs compares types with their later states and with namesakes.
func TestCanReadAs(t *testing.T) {
	old := enumOf(1, "sad", "glad")
	require.True(t, CanReadAs(old, enumOf(1, "blue", "glad")))
	require.True(t, CanReadAs(old, enumOf(2, "sad", "glad", "new")))
	require.False(t, CanReadAs(old, enumOf(2, "glad", "sad")))
	require.False(t, CanReadAs(old, enumOf(2, "sad")))
	require.False(t, CanReadAs(old, pairOf(2, old)))
	require.False(t, CanReadAs(old, nil))
	require.True(t, CanReadAs(pairOf(3, old), pairOf(4, old)))
	require.False(t, CanReadAs(pairOf(3, old), pairOf(3, enumOf(2, "glad", "sad"))))
}
