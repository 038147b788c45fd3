package kernel

import (
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// OutOfRange returns the error 22003 (numeric_value_out_of_range) for an integer type.
func OutOfRange(t types.ID) error {
	return sqlerr.New(sqlerr.NumericValueOutOfRange, "%s out of range", types.Of(t))
}

// DivisionByZero returns the error 22012 (division_by_zero).
func DivisionByZero() error { return sqlerr.New(sqlerr.DivisionByZero, "division by zero") }

// CorruptRecord returns the error for a record that cannot be decoded.
func CorruptRecord() error { return sqlerr.New(sqlerr.DataCorrupted, "corrupt record value") }

// TooLarge returns the error for a value above MaxValueSize.
func TooLarge() error {
	return sqlerr.New(sqlerr.ProgramLimitExceeded, "requested length too large")
}

// FormatFloat formats a float for an error message, as PostgreSQL's %g does.
func FormatFloat(f float64) string {
	return strings.Replace(strconv.FormatFloat(f, 'g', 6, 64), "Inf", "Infinity", 1)
}
