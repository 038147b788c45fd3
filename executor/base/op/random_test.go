package op

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
)

// Goal: equal seeds give PostgreSQL's numbers, and only rows that count take one.
// Method: the first numbers that PostgreSQL 15 gave after setseed(0.5), for all
// rows and for two of four.
func TestRandomRepeats(t *testing.T) {
	want := []float64{0.9851677175347999, 0.825301858027981, 0.12974610012450416, 0.16356291958601088}
	var r Random
	all, some := make([]float64, 4), make([]float64, 4)
	r.Seed(0.5)
	r.Draw(all, vector.Rows{N: 4})
	require.Equal(t, want, all)
	r.Seed(0.5)
	r.Draw(some, vector.Rows{N: 4, Sel: []uint16{1, 3}})
	require.Equal(t, []float64{0, want[0], 0, want[1]}, some)
}
