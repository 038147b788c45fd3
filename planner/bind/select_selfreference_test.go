package bind

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// TestByDependence orders many queries that each refer to the next: in a time that grows
// faster than their number this would not end.
func TestByDependence(t *testing.T) {
	const n = 10000
	var b strings.Builder
	b.WriteString("WITH RECURSIVE ")
	for i := range n {
		fmt.Fprintf(&b, "q%d AS (SELECT * FROM q%d), ", i, i+1)
	}
	fmt.Fprintf(&b, "q%d AS (SELECT 1) SELECT * FROM q0", n)
	stmts, err := parse.Parse(b.String(), parse.Options{})
	require.NoError(t, err)
	list := stmts[0].AST.(*ast.Select).With.CTEs
	ordered, recursive, err := byDependence(list)
	require.NoError(t, err)
	require.Empty(t, recursive)
	slices.Reverse(list)
	require.Equal(t, list, ordered)
}
