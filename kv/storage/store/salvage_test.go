package store

import (
	"bytes"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// editFile changes a file, and returns what puts its old content back.
func editFile(t *testing.T, path string, edit func(content []byte) []byte) (undo func()) {
	t.Helper()
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, edit(bytes.Clone(content)), 0o600))
	return func() { require.NoError(t, os.WriteFile(path, content, 0o600)) }
}

// twoLayers makes a store with old values in tables and blob files, and a newer table that changes or
// deletes some of them. It returns the directory and the expected content.
func twoLayers(t *testing.T) (dir string, want map[string]string) {
	t.Helper()
	dir, want = t.TempDir(), map[string]string{}
	s, err := Open(Options{Dir: dir, MemTableSize: 4 << 20})
	require.NoError(t, err)
	s.AllowBlobFiles()
	changeWideRows(t, s, 3, kindRow, false, 0)
	b := s.NewBatch()
	require.NoError(t, b.DeleteRange(wideKey(3, kindRow, 0), wideKey(3, kindRow, 100), nil))
	for n := 100; n < wideRows; n++ {
		key, value := wideKey(3, kindRow, n), wideValue(n)
		if n%5 == 0 {
			value = value[:200]
			require.NoError(t, b.Set(key, value, nil))
		}
		want[string(key)] = string(value)
	}
	require.NoError(t, errors.Join(s.Apply(b), b.Close(), s.Close()))
	require.NotEmpty(t, blobPaths(t, dir))
	return dir, want
}

// Each file is damaged in its middle, or cut short. A key may differ in the copy only if it is in a hole, and
// a bad block costs no more than its own keys.
func TestCopyOfDamagedStore(t *testing.T) {
	gotest.Slow(t)
	dir, want := twoLayers(t)
	paths, err := filepath.Glob(filepath.Join(dir, "0*.[sb]*"))
	require.NoError(t, err)
	for i := range 2 * len(paths) {
		path, isCut := paths[i/2], i%2 == 1
		size := 0
		undo := editFile(t, path, func(b []byte) []byte {
			if size = len(b); isCut {
				return b[:size/2]
			}
			b[size/3] ^= 3
			return b
		})
		d, err := OpenDamaged(t.Context(), Options{Dir: dir})
		require.NoError(t, err)
		require.Len(t, d.Broken, 1)
		to, err := Open(Options{Dir: "copy", FS: MemFS()})
		require.NoError(t, err)
		holes, err := d.CopyTo(t.Context(), to)
		require.NoError(t, err, path)
		differences := 0
		for n := range wideRows {
			key := wideKey(3, kindRow, n)
			value, closer, err := to.Get(key)
			if string(value) != want[string(key)] {
				differences++
				require.True(t, slices.ContainsFunc(holes, func(h Hole) bool { return h.Contains(key) }), "key %d after damage to %s", n, path)
			}
			if err == nil {
				require.NoError(t, closer.Close())
			}
		}
		// The small tables have only references to blob files, hundreds in each block.
		require.True(t, isCut || size < 64<<10 || differences <= blockSize/200+1, "%d keys differ after damage to %s", differences, path)
		require.NoError(t, errors.Join(to.Close(), d.Close()))
		undo()
	}
}

// A flipped bit in a block, an index or a footer is found, and its file still counts as broken.
func TestFlippedBits(t *testing.T) {
	gotest.Slow(t)
	dir, _ := twoLayers(t)
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	require.NoError(t, err)
	for _, path := range []string{tables[len(tables)-1], blobPaths(t, dir)[0]} {
		for _, fromEnd := range []int{1, 15, 36, 63, 300, 900} {
			var bit int
			undo := editFile(t, path, func(b []byte) []byte { bit = 8*(len(b)-fromEnd) + fromEnd%8; FlipBit(b, bit); return b })
			d, err := OpenDamaged(t.Context(), Options{Dir: dir})
			require.NoError(t, err)
			require.Equal(t, []Flip{{path, int64(bit)}}, d.Flips, fromEnd)
			require.Len(t, d.Broken, 1)
			require.NoError(t, d.Close())
			undo()
		}
	}
}

// Any flipped bit of the manifest is found, a torn end is no damage, and a damaged manifest costs no file.
func TestDamagedManifest(t *testing.T) {
	dir, _ := twoLayers(t)
	paths, err := filepath.Glob(filepath.Join(dir, "MANIFEST-*"))
	require.NoError(t, err)
	editFile(t, paths[len(paths)-1], func(content []byte) []byte {
		for bit := range 8 * len(content) {
			flips, err := correctManifest("", content[:bit/8])
			require.NoError(t, err)
			require.Empty(t, flips)
			FlipBit(content, bit)
			flips, err = correctManifest("", content)
			require.NoError(t, err)
			require.Equal(t, []Flip{{"", int64(bit)}}, flips)
		}
		content[len(content)/3] ^= 3
		return content
	})
	before := blobPaths(t, dir)
	_, err = Open(Options{Dir: dir})
	require.NotNil(t, Damage(err))
	require.Equal(t, before, blobPaths(t, dir))
}

// A manifest whose end is blank, or that no marker names, costs no file before the store's owner has agreed.
func TestFilesOutlastTheirManifest(t *testing.T) {
	dir := t.TempDir()
	find := func(pattern string) []string {
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		require.NoError(t, err)
		return paths
	}
	s, err := Open(Options{Dir: dir})
	require.NoError(t, err)
	b := s.NewBatch()
	require.NoError(t, errors.Join(b.Set([]byte("key\x00"), nil, nil), s.Apply(b), b.Close(), s.Close()))
	tables, marker := find("*.sst"), find("marker.manifest.*")[0]

	require.NoError(t, os.Rename(marker, filepath.Join(dir, "aside")))
	_, err = Open(Options{Dir: dir})
	require.NotNil(t, Damage(err))
	require.NoError(t, os.Rename(filepath.Join(dir, "aside"), marker))

	editFile(t, slices.Max(find("MANIFEST-*")), func(b []byte) []byte { clear(b[len(b)-20:]); return b })
	before := find("*")
	for _, verdict := range []string{"reject", "none", "release"} {
		require.Subset(t, find("*"), before)
		s, err = Open(Options{Dir: dir, KeepsFiles: true})
		require.NoError(t, err)
		b = s.NewBatch()
		require.NoError(t, errors.Join(b.Set([]byte("other\x00"), nil, nil), s.Apply(b), b.Close()))
		switch verdict {
		case "reject":
			s.Reject()
		case "release":
			require.NoError(t, s.ReleaseFiles())
		}
		require.NoError(t, s.Close())
		require.Equal(t, verdict == "reject", slices.Equal(before, find("*")), verdict)
	}
	require.NoFileExists(t, tables[0])
}

// FuzzFlips finds one flipped bit in any data, and never takes two for one. It also reads the data as a manifest.
func FuzzFlips(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x02\x00\x01 a chunk"), uint16(77))
	f.Fuzz(func(t *testing.T, data []byte, n uint16) {
		data = append(bytes.Clone(data), 0)
		checksum, want := crc32.Checksum(data, castagnoli), int(n)%(8*len(data))
		FlipBit(data, want)
		got, ok := FindFlip(data, checksum)
		require.True(t, ok && got == want)
		FlipBit(data, want^1)
		_, ok = FindFlip(data, checksum)
		require.False(t, ok)
		_, _ = correctManifest("", data) // it must not panic
	})
}
