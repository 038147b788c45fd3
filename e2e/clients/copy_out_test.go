package clients

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// What COPY writes it reads again: values of all types get their quotes and backslashes, and generated
// columns have no place.
func TestCopyBothWays(t *testing.T) {
	c := fastitest.Start(t, "--in-memory").Connect(t).PgConn()
	_, err := c.Exec(t.Context(), `CREATE TYPE mood AS ENUM ('so, "so"');
		CREATE TABLE t (j jsonb, a text[], g int GENERATED ALWAYS AS (length(b)) STORED, b varbit, m mood, i inet)`).ReadAll()
	require.NoError(t, err)
	for _, x := range []struct{ options, data string }{
		{"FORMAT text", `{"p": "C:\\\\temp"}` + "\t" + `{"a\\\\b"}` + "\t\t" + `so, "so"` + "\t10.0.0.0/8\n"},
		{"FORMAT csv", `"{""a"": 1, ""b"": 2}","{1,2}","","so, ""so""",10.0.0.0/8` + "\n"},
		{"DELIMITER '/'", `1/{}/1/\N/10.0.0.0\/8` + "\n"},
	} {
		_, err := c.CopyFrom(t.Context(), strings.NewReader(x.data), "COPY t FROM STDIN ("+x.options+")")
		require.NoError(t, err)
		var out strings.Builder
		_, err = c.CopyTo(t.Context(), &out, "COPY t TO STDOUT ("+x.options+")")
		require.NoError(t, err)
		require.Equal(t, x.data, out.String())
		_, err = c.Exec(t.Context(), "DELETE FROM t").ReadAll()
		require.NoError(t, err)
	}
	_, err = c.CopyFrom(t.Context(), strings.NewReader("1\n"), "COPY t (g) FROM STDIN")
	require.ErrorContains(t, err, `column "g" is a generated column (SQLSTATE 42P10)`)
}
