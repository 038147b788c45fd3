package copyio

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
)

// A batch of long rows ends after a few MiB, however those are spread over its columns.
func TestBatchesOfLongRows(t *testing.T) {
	const rows, columns, valueBytes = 40, 4, 256 << 10
	line, sent := []byte(strings.Repeat(strings.Repeat("x", valueBytes)+"\t", columns)), 0
	line[len(line)-1] = '\n'
	next := func() ([]byte, error) {
		if sent++; sent > rows {
			return nil, io.EOF
		}
		return line, nil
	}
	text := types.Of(types.Text)
	options := Options{Format: Text, Delimiter: '\t', Null: `\N`}
	r, err := NewReader(next, options, "t", []Column{{"a", text}, {"b", text}, {"c", text}, {"d", text}}, value.Default())
	require.NoError(t, err)
	for read := 0; read < rows; {
		batch, err := r.Next()
		require.NoError(t, err)
		require.LessOrEqual(t, batch.Len*columns*valueBytes, batchText+len(line))
		read += batch.Len
	}
}
