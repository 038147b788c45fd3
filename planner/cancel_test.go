package planner

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// Planning a long statement asks Check all the time, and ends with its error whenever it comes.
func TestCancelled(t *testing.T) {
	gotest.Slow(t)
	c := newCatalog(t)
	for name, sql := range map[string]string{
		"conditions": "select 1 from cpu where " + strings.Repeat("host = 'a' and usage = 1 or ", 3000) + "true",
		"values":     "values (1)" + strings.Repeat(",(1)", 20000),
	} {
		asked := 0
		_, err := planText(sql, Options{Catalog: c, Check: func() error { asked++; return nil }})
		require.NoError(t, err, name)
		require.Greater(t, asked, 20, name)
		enough := errors.New("enough")
		for last := range asked {
			n := 0
			_, err := planText(sql, Options{Catalog: c, Check: func() error {
				if n++; n > last {
					return enough
				}
				return nil
			}})
			require.ErrorIs(t, err, enough, name)
			require.Equal(t, last+1, n, name)
		}
	}
}
