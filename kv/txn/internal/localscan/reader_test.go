package localscan

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/scan/read"
)

// twoMorsels is a read.Source that returns two empty morsels for each Seek.
type twoMorsels struct {
	read.Source
	morsel versionMorsel
	left   int
}

func (s *twoMorsels) Seek([]read.Unit) error {
	s.left = 2
	return nil
}

func (s *twoMorsels) Next() (read.Morsel, error) {
	if s.left--; s.left < 0 {
		return nil, nil
	}
	return &s.morsel, nil
}

func testReader(s *Scan) *Reader {
	r := &Reader{worker: s.newWorker()}
	r.source = &twoMorsels{morsel: versionMorsel{Origin: &r.origin}}
	return r
}

// numbers returns the Seq of a Reader's next morsels, up to a limit.
func numbers(t *testing.T, r *Reader, limit int) (all []uint64) {
	for range limit {
		m, err := r.Next()
		require.NoError(t, err)
		if m != nil {
			all = append(all, m.Seq())
		}
	}
	return all
}

func threeUnits(by read.OrderBy, windows ...int) *Scan {
	return &Scan{ctx: context.Background(), env: &Env{}, spec: read.Spec{Order: read.Order{By: by}}, units: slices.Repeat([]read.Unit{{Count: 1}}, 3), windows: windows}
}

func TestReadersShareUnits(t *testing.T) {
	s := threeUnits(read.NoOrder)
	a, b := testReader(s), testReader(s)
	require.Equal(t, []uint64{0}, numbers(t, a, 1))
	require.Equal(t, []uint64{1 << 32, 1<<32 | 1, 2 << 32, 2<<32 | 1}, numbers(t, b, 9))
	require.Equal(t, []uint64{1}, numbers(t, a, 9))
	require.Equal(t, 3, s.Begun())
}

func TestStopAfterWindow(t *testing.T) {
	s := threeUnits(read.SliceOrder, 0, 2)
	r := testReader(s)
	require.Equal(t, []uint64{0}, numbers(t, r, 1))
	r.StopAfterWindow()
	require.Equal(t, []uint64{0, 0, 0}, numbers(t, r, 9))
	require.Equal(t, []uint64{1, 1}, numbers(t, testReader(s), 9))
}

func TestMergeTakesWholeWindow(t *testing.T) {
	s := threeUnits(read.KeyOrder, 0)
	require.Len(t, numbers(t, testReader(s), 9), 2)
	require.Equal(t, 3, s.Begun())
}
