package parse

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// Options.Check ends the reading at any token.
func TestCheck(t *testing.T) {
	stop := sqlerr.New(sqlerr.QueryCanceled, "stop")
	for before := range 5 { // so that each kind of token is asked at
		sql := strings.Repeat(";", before) + strings.Repeat("COMMIT;", 20000)
		for after := range 12 {
			asked := 0
			_, err := Parse(sql, Options{Check: func() *sqlerr.Error {
				if asked++; asked <= after {
					return nil
				}
				return stop
			}})
			if asked > after {
				require.ErrorIs(t, err, stop)
			} else {
				require.NoError(t, err)
			}
		}
	}
}
