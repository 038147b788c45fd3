package text

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// A search ends when the statement is cancelled.
func TestRegexIsCancelled(t *testing.T) {
	text := []byte(strings.Repeat("ab", kernel.WorkStep))
	for _, pattern := range []string{"c", "(?=c)", `(a|b)*\1c`, "(a|b)*$"} {
		q := op.NewContext(t.Context(), op.Options{Values: value.Default()})
		e, memo := &kernel.Env{Q: q}, new(regexMemo)
		re, err := memo.get(e, []byte(pattern), nil, false, false)
		require.NoError(t, err)
		q.CancelAt(1)
		_, err = re.Find(text, 0)
		require.Equal(t, sqlerr.QueryCanceled, sqlerr.Code(err), pattern)
	}
}
