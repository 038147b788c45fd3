package op

import (
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// Demand is the number of further rows that a consumer is certain to take. The consumer sets it
// before it calls Next, and operators with side effects work on no more rows than that. The zero
// Demand asks for one row at a time, and a nil *Demand for all rows.
type Demand struct{ rows int64 }

// Set changes the demand. It does nothing if d is nil.
func (d *Demand) Set(rows int64) {
	if d != nil {
		d.rows = rows
	}
}

// Of returns how many of n available rows are in demand. That is at least one, unless n is 0.
func (d *Demand) Of(n int) int {
	if d == nil {
		return n
	}
	return int(min(int64(n), max(d.rows, 1)))
}

// Resizer returns how many rows an operator should read first in one run of a plan, instead of those planned.
type Resizer func(q *Context, planned int) int

// IsRowError reports whether err is caused by the values of one row, as a division by zero is. The
// rows before that row are valid and may satisfy a LIMIT. An operator that buffers rows must
// therefore return them before it returns such an error.
func IsRowError(err error) bool {
	const dataException = "22"
	return strings.HasPrefix(sqlerr.Code(err), dataException)
}
