package statistics

import (
	"encoding/binary"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/estimate"
)

func TestFiles(t *testing.T) {
	dir, table := t.TempDir(), &schema.Table{ID: 7}
	open := func() *Store { return New(nil, nil, nil, dir, slog.New(slog.DiscardHandler)) }
	value := estimate.Value{Datum: vector.StringDatum("\xff"), Key: "\xff\x00"}
	r := record{Storage: table.Storage(), At: time.Now(), Statistics: estimate.Statistics{
		Rows: 9, Columns: map[schema.ColumnID]estimate.Values{1: {Distinct: 2, Common: []estimate.Frequency{{Value: value, Share: 0.5}}}},
	}}
	encoded, err := r.encode()
	require.NoError(t, err)
	require.NoError(t, open().Receive(encoded))
	s := open()
	require.Equal(t, &r.Statistics, s.Of(table))

	for i := range encoded {
		encoded[i]++
		require.Error(t, s.Receive(encoded))
		require.Error(t, s.Receive(encoded[:i]))
		encoded[i]--
	}
	require.NoError(t, os.WriteFile(s.path(r.Storage), encoded[1:], 0o600))
	require.Nil(t, open().Of(table))
	require.NoFileExists(t, s.path(r.Storage))
}

// FuzzRecord checks that a record either fails to decode or can be stored and read again. It adds the
// checksum itself, because the fuzzer would otherwise never get past it.
func FuzzRecord(f *testing.F) {
	seed := record{Storage: 7, Rows: 9, Statistics: estimate.Statistics{Columns: map[schema.ColumnID]estimate.Values{1: {Distinct: 2}}}}
	encoded, err := seed.encode()
	require.NoError(f, err)
	f.Add(encoded[len(header)+8:])
	f.Fuzz(func(t *testing.T, body []byte) {
		var first, second record
		if first.decode(append(binary.BigEndian.AppendUint64([]byte(header), xxhash.Sum64(body)), body...)) != nil {
			return
		}
		first.At = first.At.UTC() // package time reads some zone offsets that it cannot write
		again, err := first.encode()
		require.NoError(t, err)
		require.NoError(t, second.decode(again))
		require.Equal(t, first.Storage, second.Storage)
		require.Len(t, second.Statistics.Columns, len(first.Statistics.Columns))
	})
}
