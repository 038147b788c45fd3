package compute

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// A search ends when the statement is cancelled, in SQL and in a jsonpath.
func TestRegexIsCancelled(t *testing.T) {
	text := []byte(strings.Repeat("ab", workStep))
	for _, pattern := range []string{"c", "(?=c)", `(a|b)*\1c`, "(a|b)*$"} {
		q := testContext(t)
		e, memo := &Env{Q: q}, new(regexMemo)
		re, err := memo.get(e, []byte(pattern), nil, false, false)
		require.NoError(t, err)
		q.CancelAt(1)
		_, err = re.Find(text, 0)
		require.Equal(t, sqlerr.QueryCanceled, sqlerr.Code(err), pattern)

		paths := newJSONPaths(false)
		paths.e = e
		_, err = paths.match(pattern, 0, text)
		require.Equal(t, sqlerr.QueryCanceled, sqlerr.Code(err), pattern)
	}
}
