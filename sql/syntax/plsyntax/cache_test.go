package plsyntax

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A Cache returns the same Program only for the same body and signature, and stays within its bound.
func TestCache(t *testing.T) {
	var c Cache
	parse := func(body string, sig Signature) *Program {
		p, err := c.Parse(body, sig, nil)
		require.NoError(t, err)
		return p
	}
	const body = "BEGIN RETURN 1; END"
	first := parse(body, Signature{Name: "f"})
	require.Same(t, first, parse(body, Signature{Name: "f"}))
	require.NotSame(t, first, parse(body, Signature{Name: "f", Params: []Param{{Name: "x", In: true}}}))
	_, err := c.Parse(body, Signature{Name: "f", Procedure: true}, nil)
	require.Error(t, err)
	for i := range 40 {
		parse(body+strings.Repeat(" ", maxCachedText/10), Signature{Name: fmt.Sprint("f", i)})
	}
	require.LessOrEqual(t, len(c.programs), 11)
}
