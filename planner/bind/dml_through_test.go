package bind

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// A view that cannot be written through for several reasons gives PostgreSQL's first.
func TestReasonNotToWriteThrough(t *testing.T) {
	for text, reason := range map[string]string{
		"SELECT generate_series(1, 2), row_number() OVER (), count(*) FROM t": "Views that return aggregate functions are not automatically updatable.",
		"SELECT generate_series(1, 2), row_number() OVER () FROM t, t u":      "Views that return window functions are not automatically updatable.",
		"SELECT a FROM t ORDER BY generate_series(1, 2)":                      "Views that return set-returning functions are not automatically updatable.",
		"SELECT DISTINCT count(*) FROM t GROUP BY a LIMIT 1":                  "Views containing DISTINCT are not automatically updatable.",
	} {
		for range 20 {
			_, no := throughView(nil, &schema.Object{View: &schema.View{Text: text}})
			require.Equal(t, reason, no.reason, text)
		}
	}
}
