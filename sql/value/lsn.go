package value

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// LSNDatum returns the datum of a pg_lsn, which is stored like an xid8.
func LSNDatum[T ~uint64](position T) vector.Datum { return Xid8Datum(uint64(position)) }

// LSNOf is the inverse of LSNDatum.
func LSNOf(d vector.Datum) uint64 { return Xid8Of(d) }

// ParseLSN reads a pg_lsn, such as 16/B374D848.
func ParseLSN(text string) (uint64, error) {
	const maxDigits = 8
	first, second, _ := strings.Cut(text, "/")
	high, highErr := strconv.ParseUint(first, 16, 32)
	low, lowErr := strconv.ParseUint(second, 16, 32)
	if highErr != nil || lowErr != nil || len(first) > maxDigits || len(second) > maxDigits {
		return 0, sqlerr.New(sqlerr.InvalidTextRepresentation, "invalid input syntax for type pg_lsn: \"%s\"", text)
	}
	return high<<32 | low, nil
}

// FormatLSN is the inverse of ParseLSN.
func FormatLSN[T ~uint64](position T) string {
	return fmt.Sprintf("%X/%X", uint32(position>>32), uint32(position))
}
