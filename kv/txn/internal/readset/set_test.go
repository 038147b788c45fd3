package readset

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

func spanOfNumber(n uint64) readSpan {
	return spanOfRow(binary.BigEndian.AppendUint64(keys.AppendRowPrefix(nil, 1, schema.ShardID{}), n))
}

// A read set stays within its limit, still covers every key, and keeps a small table precise.
func TestReadSetCoarsens(t *testing.T) {
	const large, small, count = 1, 2, 20000
	key := func(i int) uint64 { return uint64(i) * 0x9e3779b97f4a7c15 } // in no order
	r := New()
	r.add(small, spanOfNumber(1))
	r.add(small, spanOfNumber(3))
	for i := range count {
		r.add(large, spanOfNumber(key(i)))
		require.LessOrEqual(t, r.bytes, maxReadSetBytes)
	}
	tables := r.list()
	require.Equal(t, []readSpan{spanOfNumber(1), spanOfNumber(3)}, tables[1].spans)
	for i := 0; i < count; i += 7 {
		read := spanOfNumber(key(i))
		require.True(t, slices.ContainsFunc(tables[0].spans, func(s readSpan) bool {
			return s.from <= read.from && (s.to == "" || read.to <= s.to)
		}), "key %d", i)
	}
}

func TestReadQueryRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q := readQuery{read.Point{At: 9, Present: 3, Storage: 1}, []readSpan{wholeTable, spanOfNumber(rapid.Uint64().Draw(t, "key"))}}
		var w wire.Writer
		q.write(&w)
		r := wire.NewReader(w.B)
		require.Equal(t, q, decodeReadQuery(r))
		require.NoError(t, r.Done())
	})
}

// FuzzValidationMessages checks that what the decoders accept is safe to use.
func FuzzValidationMessages(f *testing.F) {
	var w wire.Writer
	(&readQuery{spans: []readSpan{spanOfNumber(1)}}).write(&w)
	f.Add(w.B)
	f.Fuzz(func(t *testing.T, message []byte) {
		r := wire.NewReader(message)
		if q := decodeReadQuery(r); r.Done() == nil {
			for _, key := range q.barrierReads().Keys {
				require.NotEmpty(t, key)
			}
		}
		r = wire.NewReader(message)
		if a := decodeReadAnswer(r); r.Done() == nil {
			for _, locator := range a.rows {
				require.True(t, spanOfRow(locator).point)
			}
		}
	})
}
