package json

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// The search of like_regex ends when the statement is cancelled.
func TestLikeRegexIsCancelled(t *testing.T) {
	text := []byte(strings.Repeat("ab", kernel.WorkStep))
	for _, pattern := range []string{"c", "(?=c)", `(a|b)*\1c`, "(a|b)*$"} {
		q := op.NewContext(t.Context(), op.Options{Values: value.Default()})
		q.CancelAt(1)
		paths := newJSONPaths(false)
		paths.e = &kernel.Env{Q: q}
		_, err := paths.match(pattern, 0, text)
		require.Equal(t, sqlerr.QueryCanceled, sqlerr.Code(err), pattern)
	}
}
