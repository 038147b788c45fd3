package directory

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/store"
)

func decodePage(page []byte) (all []Write, err error) {
	r := readPage(page)
	for w := (Write{}); r.next(&w); {
		all = append(all, w)
	}
	return all, r.err
}

func encodePage(all []Write) []byte {
	p := pageWriter{data: []byte{pageFormat}}
	for i := range all {
		p.add(&all[i])
	}
	return p.data
}

// format1 must stay readable by all later releases.
const format1 = "\x01" + "\x0a\x07\x00\x00\x00\x00\x00\x00\x00\x01\x03krow" + "\x01\x02\x00ek" + "\x04\x01\x11lh0123456789abcdef"

func TestPageFormat(t *testing.T) {
	want := []Write{
		{Key: []byte("k"), Value: []byte("row"), TS: 7, Insert: true},
		{Key: []byte("ek"), Value: []byte{}, TS: 7, Index: true},
		{Key: []byte("l"), Value: []byte("h0123456789abcdef"), TS: 7, hasBody: true},
	}
	got, err := decodePage([]byte(format1))
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.Equal(t, format1, string(encodePage(want)))
}

func FuzzPage(f *testing.F) {
	for n := range len(format1) + 1 {
		f.Add([]byte(format1[:n]))
	}
	f.Fuzz(func(t *testing.T, page []byte) {
		all, err := decodePage(page)
		if err != nil {
			require.NotNil(t, store.Damage(err))
			return
		}
		again, err := decodePage(encodePage(all))
		require.NoError(t, err)
		require.Equal(t, all, again)
	})
}
