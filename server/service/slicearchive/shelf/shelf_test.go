package shelf

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/service/backup/place"
)

// TestNames pins the format of a name, and checks that times which it cannot spell become open ends.
func TestNames(t *testing.T) {
	name := NameOf(File{Piece: "a1", First: -1, Last: 86400e6, Rows: 7}, 2, nil)
	require.Equal(t, "19691231T235959.999999Z_19700102T000000.000000Z_a1-2_7_e3b0c44298fc1c14.parquet", name)
	f, ok := parseName(name)
	require.True(t, ok)
	require.Equal(t, File{Name: name, Piece: "a1", First: -1, Last: 86400e6, Rows: 7, sum: sum(nil)}, f)
	f, ok = parseName(NameOf(File{Piece: "a1", First: firstTime - 1, Last: lastTime + 1}, 0, nil))
	require.True(t, ok)
	require.Equal(t, []int64{math.MinInt64, math.MaxInt64}, []int64{f.First, f.Last})
}

// TestFolders stores labels for awkward names, each of which must get a folder of its own.
func TestFolders(t *testing.T) {
	p, err := place.Open(t.Context(), t.TempDir(), place.S3Options{})
	require.NoError(t, err)
	defer p.Close()
	long := strings.Repeat("é", 31)
	all := [][3]string{{"a", "b.c", "d"}, {"a.b", "c", "d"}, {"a-2eb", "c", "d"}, {"..", "/", "*"}, {long, long, "x"}, {long, long, "y"}}
	for _, names := range all {
		require.NoError(t, WriteLabel(t.Context(), p, FolderOf(names[0], names[1], names[2]), Label{}))
	}
	labels, err := p.List(t.Context(), LabelFolder)
	require.NoError(t, err)
	require.Len(t, labels, len(all))
}

// FuzzName: a name that is accepted stays within its folder.
func FuzzName(f *testing.F) {
	f.Add(NameOf(File{Piece: "a1"}, 0, nil))
	f.Fuzz(func(t *testing.T, name string) {
		if file, ok := parseName(name); ok {
			require.NotContains(t, file.Name, "/")
			require.GreaterOrEqual(t, file.Rows, int64(0))
		}
	})
}
