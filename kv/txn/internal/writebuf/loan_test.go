package writebuf

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

func (f *fixture) importAll(encoded []byte) error {
	return f.buf.set.Import(wire.NewReader(encoded), func(schema.GroupID) *Buffer { return f.buf })
}

func (f *fixture) values() (all []string) {
	require.NoError(f.t, f.buf.set.EachWrite(testStorage, func(w *mvcc.Write) { all = append(all, string(w.Value)) }))
	return all
}

// Writes go to a borrower, and only the new ones come back. No damage to them makes Import panic.
func FuzzLoan(f *testing.F) {
	f.Add("old", "new", []byte{0, 0, 1, 1, 0, 0, 1, 3, 1, 2, 3})
	f.Fuzz(func(t *testing.T, old, added string, damaged []byte) {
		_ = newFixture(t).importAll(damaged)

		origin, borrower := newFixture(t), newFixture(t)
		if origin.put("1"+old) != nil || !origin.buf.set.MayLend() {
			return
		}
		var there, back wire.Writer
		origin.buf.set.Export(&there, nil)
		require.NoError(t, borrower.importAll(there.B))
		before := borrower.buf.End()
		if borrower.put("2"+added) != nil {
			return
		}
		borrower.buf.set.Export(&back, []Position{before})
		require.NoError(t, origin.importAll(back.B))
		require.Equal(t, []string{"1" + old, "2" + added}, origin.values())
		require.Equal(t, borrower.buf.set.Bytes(), origin.buf.set.Bytes())
	})
}
