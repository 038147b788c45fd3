package mvcc

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/meta/schema"
)

// Random write sets with hints read back as the same writes. Each block has either a hint that
// contains the times of all its rows, or a row without a hint, and the latter only if the writer
// left one out.
func TestTimeHints(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var ws WriteSet
		var times []int64
		var shard schema.ShardID
		unannounced := map[int64]bool{}
		for i := range rapid.IntRange(0, 20).Draw(t, "writes") {
			shard.Start += rapid.Int64Range(0, 1).Draw(t, "next shard")
			ws.Begin(shard, 1)
			times = append(times, rapid.Int64().Draw(t, "time"))
			switch rapid.IntRange(0, 5).Draw(t, "kind") {
			case 0:
				ws.AddEntry(Replace, None, []byte{byte(i)}, []byte{1})
				continue
			case 1:
				ws.Add(Replace, None, []byte{byte(i)}, AppendStub(nil, shard))
				continue
			case 2:
				unannounced[shard.Start] = true
			default:
				ws.HintTimes(1, TimeSpan{times[i], times[i]})
			}
			ws.Add(Delete, Unchanged, []byte{byte(i)}, nil)
		}
		it, unknown, read := ReadWrites(ws.Bytes()), map[int64]bool{}, 0
		for ; it.Next(); read++ {
			require.Equal(t, []byte{byte(read)}, it.Write.Key)
			switch span, ok := it.Times(); {
			case !it.Write.ChangesRow():
			case !ok:
				unknown[it.Write.Shard.Start] = true
			case !unannounced[it.Write.Shard.Start]:
				require.True(t, span.First <= times[read] && times[read] <= span.Last)
			}
		}
		require.NoError(t, it.Err())
		require.Len(t, times, read)
		require.Equal(t, unannounced, unknown)
	})
}

func FuzzTimeHints(f *testing.F) {
	var ws WriteSet
	ws.Begin(schema.ShardID{}, 1)
	ws.HintTimes(1, TimeSpan{1, 2})
	ws.Add(Delete, None, []byte{1}, nil)
	f.Add(ws.Bytes())
	f.Fuzz(func(t *testing.T, encoded []byte) {
		for it := ReadWrites(encoded); it.Next(); {
			span, _ := it.Times()
			require.LessOrEqual(t, span.First, span.Last)
		}
	})
}
