package mvcc

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/keys"
)

// Random gaps and writes over a few keys, beside a list of what is empty for sure: no
// position is stepped over that is not, and with few gaps all of one are.
func TestGaps(t *testing.T) {
	const n = 40
	key := func(i int) []byte { return []byte{1, byte(i)} }
	at := func(i int) []byte { return keys.AppendEnd(key(i)) }
	rapid.Check(t, func(t *rapid.T) {
		g := new(gapSet)
		var empty [n + 1]bool // of each key
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			if rapid.Bool().Draw(t, "add") {
				from := rapid.IntRange(0, n-1).Draw(t, "from")
				to := rapid.IntRange(from+1, n).Draw(t, "to")
				end := rapid.IntRange(from, to).Draw(t, "end")
				written := rapid.IntRange(from, to).Draw(t, "written meanwhile")
				g.beginWatch(at(from), at(to))
				if written < to {
					g.cut(keys.AppendVersion(key(written), 1))
					empty[written] = false
				}
				g.endWatch(at(from), at(to), at(end), 0)
				for i := from; i < end; i++ {
					empty[i] = empty[i] || i != written
				}
			} else {
				i := rapid.IntRange(0, n-1).Draw(t, "key")
				g.cut(keys.AppendVersion(key(i), 1))
				empty[i] = false
			}
			for i := range n {
				to := i
				for empty[to] {
					to++
				}
				require.Equal(t, at(to), g.soFar().after(at(i), 1), "after %d", i)
				from := i
				for from > 0 && empty[from-1] {
					from--
				}
				before := g.soFar().before(at(i))
				if from < i && from > 0 {
					// It may begin right behind the key before it.
					require.Contains(t, [][]byte{at(from), keys.AppendAfter(nil, key(from-1))}, before, "before %d", i)
				} else {
					require.Equal(t, at(from), before, "before %d", i)
				}
			}
		}
	})
}

// A reader's gaps shrink with later writes, but do not grow with what later vanishes from the store.
func TestGapsSoFar(t *testing.T) {
	at := func(i byte) []byte { return keys.AppendEnd([]byte{1, i}) }
	g := new(gapSet)
	find := func(from, to byte) {
		g.beginWatch(at(from), at(to))
		g.endWatch(at(from), at(to), at(to), 0)
	}
	find(10, 20)
	reader := g.soFar()
	find(5, 30)
	require.Equal(t, [][]byte{at(5), at(20), at(10)}, [][]byte{reader.after(at(5), 1), reader.after(at(10), 1), reader.before(at(20))})
	g.cut(keys.AppendVersion([]byte{1, 15}, 1))
	require.Equal(t, [][]byte{at(15), at(16)}, [][]byte{reader.after(at(10), 1), reader.before(at(20))})
}

// Many writes into known or watched ranges leave few pieces, because each further cut would copy them all.
// No written key stays hidden, and a gap without writes is kept.
func TestManyCuts(t *testing.T) {
	const writes = 20_000
	key := func(bucket, i int) []byte { return []byte{1, byte(bucket >> 8), byte(bucket), byte(i >> 8), byte(i)} }
	at := func(bucket, i int) []byte { return keys.AppendEnd(key(bucket, i)) }
	for _, x := range []struct{ buckets, stride, most int }{{1, 1, 200}, {1, 7919, 200}, {500, 1, gapsMax / 4}} {
		g := new(gapSet)
		for bucket := range x.buckets + 1 {
			g.beginWatch(at(bucket, 0), at(bucket+1, 0))
			g.endWatch(at(bucket, 0), at(bucket+1, 0), at(bucket, 2*writes), 0)
		}
		g.beginWatch(at(0, 0), at(1, 0))
		for n := range writes {
			bucket, i := n%x.buckets, 2*(n*x.stride%writes)
			g.cut(keys.AppendVersion(key(bucket, i), 1))
			require.Equal(t, at(bucket, i), g.soFar().after(at(bucket, i), 1))
			require.Less(t, max(len(g.list()), len(g.watched)), x.most)
		}
		require.Equal(t, at(x.buckets, 2*writes), g.soFar().after(at(x.buckets, 0), 1))
	}
}
