package unarchive

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/service/slicearchive/shelf"
)

// TestMergeColumns follows columns that have taken the names of dropped ones, and a predecessor's columns.
func TestMergeColumns(t *testing.T) {
	of := func(origin string, columns ...column) *source {
		return &source{Description: shelf.Description{Origin: origin}, columns: columns}
	}
	sources := []*source{
		of("new", column{"a", "bigint", 2}),
		of("new", column{"a", "text", 1}, column{"b", "integer", 2}),
		of("old", column{"c", "date", 2}, column{"b", "numeric(5,2)", 7}),
		of("old", column{"c", "uuid", 1}, column{"a", "boolean", 3}),
	}
	require.Equal(t, []column{{"a", "numeric", 2}, {"a_1", "text", 1}, {"c", "date", 2}, {"c_1", "uuid", 1}, {"a_2", "boolean", 3}}, mergeColumns(sources))
	require.Equal(t, [][]int{{0}, {1, 0}, {2, 0}, {3, 4}}, [][]int{sources[0].targets, sources[1].targets, sources[2].targets, sources[3].targets})
}

// TestCommonType checks that the result never cuts or rounds a value of either type.
func TestCommonType(t *testing.T) {
	for _, c := range [][3]string{
		{"numeric(5,2)", "numeric(9,0)", "numeric"},
		{"bigint", "double precision", "numeric"},
		{"integer", "real", "numeric"},
		{"real", "double precision", "double precision"},
		{"character(2)", "character(5)", "text"},
		{"timestamp(0) with time zone", "date", "timestamp with time zone"},
		{"uuid", "integer", "text"},
	} {
		require.Equal(t, c[2], commonType(c[0], c[1]))
		require.Equal(t, c[2], commonType(c[1], c[0]))
	}
}
