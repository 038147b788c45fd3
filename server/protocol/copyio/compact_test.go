package copyio

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
)

// FuzzCompact reads arbitrary stored bytes as an array of rows. What is accepted must survive a round trip.
func FuzzCompact(f *testing.F) {
	row := types.Of(types.Record)
	row.Def = &types.Def{Name: "pair", Fields: []types.Field{{Name: "a", Type: types.Of(types.Text)}, {Name: "b", Type: types.Of(types.Regtype).Array()}}}
	rows, settings := row.Array(), value.Default()
	seed, err := value.Parse(rows, `{"(x,\"{text,NULL,date}\")",NULL,"(,{})"}`, settings)
	require.NoError(f, err)
	text, err := formatCompact(rows, []byte(seed.S), settings)
	require.NoError(f, err)
	var valid compactValue
	require.NoError(f, json.Unmarshal(text[1:], &valid))
	require.Equal(f, []string{"text", "date"}, valid.Names)
	parsed, err := parseCompact(rows, text, settings)
	require.NoError(f, err)
	require.Equal(f, seed, parsed)

	f.Add(valid.Stored)
	f.Fuzz(func(t *testing.T, stored []byte) {
		text, err := json.Marshal(compactValue{stored, valid.Names})
		require.NoError(t, err)
		first, err := parseCompact(rows, append([]byte{compactMark}, text...), settings)
		if err != nil {
			return
		}
		text, err = formatCompact(rows, []byte(first.S), settings)
		require.NoError(t, err)
		second, err := parseCompact(rows, text, settings)
		require.NoError(t, err)
		require.Equal(t, first, second)
	})
}
