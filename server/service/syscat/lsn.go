package syscat

import (
	"fmt"
	"math/big"
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// lsnFunction returns the code of a function or an operator on pg_lsn, or nil. A position is a timestamp.
func lsnFunction(name string) code {
	switch name {
	case "pg_current_wal_lsn", "pg_current_wal_flush_lsn", "pg_current_wal_insert_lsn":
		return func(c *call) (vector.Datum, error) {
			now, _, err := c.oracle.Now(c.q.Go, 1)
			return value.LSNDatum(now), err
		}
	case "pg_walfile_name":
		return func(c *call) (vector.Datum, error) {
			n, err := c.lsn(0)
			return vector.StringDatum(walFileName(n)), err
		}
	case "pg_lsn":
		return func(c *call) (vector.Datum, error) {
			n, err := c.lsn(0)
			return value.LSNDatum(n), err
		}
	case "pg_wal_lsn_diff", "-", "+":
		return (*call).computeWithLSN
	}
	return nil
}

// walFileName names the file of a position, for the first timeline and files of 16 MiB.
func walFileName(position uint64) string {
	return fmt.Sprintf("%08X%08X%08X", 1, position>>32, position>>24&0xff)
}

// lsn reads an argument. Earlier releases had text in the place of pg_lsn, so their functions still take that.
func (c *call) lsn(i int) (uint64, error) {
	if c.textual(i) {
		return value.ParseLSN(c.text(i))
	}
	return value.LSNOf(c.args[i]), nil
}

// computeWithLSN adds or subtracts two arguments, of which one may be a numeric.
func (c *call) computeWithLSN() (vector.Datum, error) {
	var terms [2]big.Rat
	for i := range terms {
		if c.sig.Args[i] == types.Numeric {
			text := value.Append(nil, types.Of(types.Numeric), c.args[i], value.Default())
			if _, ok := terms[i].SetString(string(text)); !ok {
				message := map[string]string{"+": "cannot add %s to pg_lsn", "-": "cannot subtract %s from pg_lsn"}[c.sig.Name]
				return vector.NullDatum, sqlerr.New(sqlerr.FeatureNotSupported, message, text)
			}
			continue
		}
		n, err := c.lsn(i)
		if err != nil {
			return vector.NullDatum, err
		}
		terms[i].SetUint64(n)
	}
	if c.sig.Name != "+" {
		terms[1].Neg(&terms[1])
	}
	sum := terms[0].Add(&terms[0], &terms[1]).FloatString(0)
	if c.sig.Result == types.Numeric {
		return c.result(sum)
	}
	n, err := strconv.ParseUint(sum, 10, 64)
	if err != nil {
		return vector.NullDatum, sqlerr.New(sqlerr.InvalidParameterValue, "pg_lsn out of range")
	}
	return value.LSNDatum(n), nil
}
