package rpc

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/dejaq/fasti/kv/replication/replica"
)

// Any bytes are a frame that reads as it was written, or damaged: nothing panics.
func FuzzFrame(f *testing.F) {
	id, term := uint64(7), uint64(3)
	good := frame{{1, &replica.Message{To: &id, Term: &term}}, {1 << 30, &replica.Message{}}}
	b, err := good.appendTo(make([]byte, 0, good.size()))
	require.NoError(f, err)
	require.LessOrEqual(f, len(b), good.size())
	f.Add(b)
	f.Add(b[:len(b)-1])
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0x7f, 0, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		var f, again frame
		if err := f.decode(b); err != nil {
			require.ErrorIs(t, err, errFrame)
			return
		}
		out, err := f.appendTo(make([]byte, 0, f.size()))
		require.NoError(t, err)
		require.NoError(t, again.decode(out))
		require.Len(t, again, len(f))
		for i := range f {
			require.Equal(t, f[i].group, again[i].group)
			require.True(t, proto.Equal(f[i].m, again[i].m))
		}
	})
}
