package session

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/session/statement"
)

// A request survives its encoding, and no damage to it makes the decoder panic.
func FuzzRequest(f *testing.F) {
	f.Add("SELECT 1; SELECT $1", 10, "text", []byte{})
	f.Add("", 0, "", []byte{0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, query string, start int, param string, damaged []byte) {
		readRequest(wire.NewReader(damaged))

		start = min(max(start, 0), len(query))
		st := &statement.Statement{Text: query, Start: start, End: len(query), ParamTypes: []types.Type{types.Of(types.Text)}}
		p := &portal{statement: st, params: []vector.Datum{vector.StringDatum(param)}, results: []int16{1, 0}}
		var w wire.Writer
		writeRequest(&w, query, p, new(statement.Plan), true)
		in := wire.NewReader(w.B)
		want := request{query: query, text: query[start:], offset: start, isSimple: true, paramOIDs: []uint32{25}, params: p.params, results: p.results}
		require.Equal(t, want, readRequest(in))
		require.NoError(t, in.Done())
	})
}
