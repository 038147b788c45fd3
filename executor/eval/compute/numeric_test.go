package compute

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// Numerics of thousands of digits hear of a cancel each few values: 200 powers take a second.
func TestLongPowersAreCancelled(t *testing.T) {
	for _, text := range []string{"power('1.5'::numeric, (n + '7000.5'::numeric))", "exp((n + '3000.5'::numeric))"} {
		q := testContext(t)
		p := compileWorkload(t, []string{text})
		b := workloadBatch(t, 200, 0)
		_, err := p.Run(q, b)
		require.NoError(t, err, text)
		q.CancelAt(20)
		_, err = p.Run(q, b)
		require.Equal(t, sqlerr.QueryCanceled, sqlerr.Code(err), text)
	}
}
