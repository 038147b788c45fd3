package archive

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	protocol "github.com/dejaq/fasti/server/service/backup"
)

func fixtureManifest(t testing.TB) (header, body string) {
	paths, err := filepath.Glob("../../../../e2e/backup/testdata/format1/backups/*")
	require.NoError(t, err)
	require.Len(t, paths, 1)
	data, err := os.ReadFile(paths[0])
	require.NoError(t, err)
	header, body, _ = strings.Cut(string(data), "\n")
	return header, body
}

func withChecksum(version int, body string) []byte {
	return fmt.Appendf(nil, "%s %d %s\n%s", formatName, version, checksum([]byte(body)), body)
}

func TestDecodeManifest(t *testing.T) {
	header, body := fixtureManifest(t)
	m, err := decodeManifest([]byte(header + "\n" + body))
	require.NoError(t, err)
	for message, data := range map[string][]byte{
		"not a manifest": nil,
		"later release":  withChecksum(2, body),
		"checksum":       []byte(header + "\n" + body + " "),
		"invalid file":   withChecksum(1, strings.Replace(body, m.Catalog[0].SHA256, "../../outside", 1)),
		"lacks an ID":    withChecksum(1, strings.Replace(body, m.ID, "../"+m.ID, 1)),
	} {
		_, err := decodeManifest(data)
		require.ErrorContains(t, err, message)
	}
}

func FuzzDecodeManifest(f *testing.F) {
	header, body := fixtureManifest(f)
	f.Add(header, body)
	f.Fuzz(func(t *testing.T, header, body string) {
		for _, data := range [][]byte{[]byte(header + "\n" + body), withChecksum(formatVersion, body)} {
			m, err := decodeManifest(data)
			if err != nil {
				continue
			}
			for _, file := range m.files() {
				require.Equal(t, dataFolder, filepath.Dir(file.name()))
			}
			encoded, err := m.encode()
			require.NoError(t, err)
			again, err := decodeManifest(encoded)
			require.NoError(t, err)
			require.Equal(t, m.files(), again.files())
		}
	})
}

// TestPlan checks over random histories that the chunks of a backup hold exactly the current version
// of each slice, and that a backup of an unchanged table copies nothing.
func TestPlan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const untimed = 20
		stored, contents, versions := storedChunks{}, map[int64][]protocol.Slice{}, map[int64]int{}
		for round := 1; round <= 8; round++ {
			for _, start := range rapid.SliceOfN(rapid.Int64Range(0, untimed), 0, 8).Draw(t, "changed") {
				versions[start] = rapid.SampledFrom([]int{0, round, round}).Draw(t, "version") // 0 drops the slice
			}
			listing := &protocol.Listing{}
			for start := range int64(untimed + 1) {
				r := protocol.Range{Start: start, End: start + 1}
				if start == untimed {
					r = protocol.Range{Untimed: true}
				}
				if versions[start] > 0 {
					listing.Slices = append(listing.Slices, protocol.Slice{Range: r, Version: fmt.Sprint(versions[start]), Bytes: minChunkBytes / 3})
				}
			}
			var restored []protocol.Slice
			for _, c := range stored.plan(listing) {
				if !c.isStored {
					c.Rows = int64(len(contents)) // stands for the chunk's files
					contents[c.Rows] = nil
					for _, s := range listing.Slices {
						if s.Untimed == c.Untimed && s.Start >= c.Start && s.End <= c.End {
							contents[c.Rows] = append(contents[c.Rows], s)
						}
					}
					stored.add("", c.Chunk)
				}
				restored = append(restored, contents[c.Rows]...)
			}
			require.Equal(t, listing.Slices, restored)
			for _, c := range stored.plan(listing) {
				require.True(t, c.isStored)
			}
		}
	})
}
