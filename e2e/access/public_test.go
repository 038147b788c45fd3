package access

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// PUBLIC has its default privileges until they are revoked, and does not regain them when the list is empty.
func TestPrivilegesOfPublic(t *testing.T) {
	c := fastitest.Start(t, "--in-memory").Connect(t)
	_, err := c.Exec(t.Context(), `CREATE FUNCTION f() RETURNS int RETURN 1; CREATE DOMAIN d AS int;
		CREATE TABLE t (n int); GRANT SELECT (n) ON t TO PUBLIC`)
	require.NoError(t, err)
	for object, question := range map[string]string{
		"DATABASE fasti": "has_database_privilege('public', 'fasti', 'CONNECT')",
		"FUNCTION f":     "has_function_privilege('public', 'f()', 'EXECUTE')",
		"TYPE d":         "has_type_privilege('public', 'd', 'USAGE')",
		"SCHEMA public":  "has_schema_privilege('public', 'public', 'USAGE')",
		"TABLE t":        "has_column_privilege('public', 't', 'n', 'SELECT')",
	} {
		for _, want := range []bool{true, false} {
			var got bool
			require.NoError(t, c.QueryRow(t.Context(), "SELECT "+question).Scan(&got))
			require.Equal(t, want, got, question)
			_, err := c.Exec(t.Context(), "REVOKE ALL ON "+object+" FROM PUBLIC, CURRENT_USER")
			require.NoError(t, err)
		}
	}
}
