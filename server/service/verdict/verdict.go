package verdict

import (
	"errors"
	"fmt"
	"strings"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/server/service/clock"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Verdict says what the result of a statement means for its rows.
type Verdict uint8

const (
	// Stored means that the statement has succeeded.
	Stored Verdict = iota
	// BadRow means that some of the rows can never be stored, because of a value, a constraint, a policy or a trigger.
	BadRow
	// BadStatement means that the statement fails whatever its rows are, for example for lack of a privilege.
	BadStatement
	// TableFull means that a table has reached its quota. Other tables may have room, and this one will have some later.
	TableFull
	// Failed means that the request has failed, through no fault of its rows. An unknown error counts as
	// such, because the sender then keeps its points.
	Failed
)

// IsFinal reports whether a repetition of the statement would fail too.
func (v Verdict) IsFinal() bool { return v == BadRow || v == BadStatement }

// Of judges the result of a statement.
func Of(err error) Verdict {
	if err == nil {
		return Stored
	}
	e, ok := errors.AsType[*sqlerr.Error](err)
	if !ok || e.Severity == "FATAL" || len(e.Code) != 5 || errors.Is(err, clock.ErrInDoubt) {
		return Failed
	}
	if large, ok := errors.AsType[*txn.TooLargeError](err); ok && large.What == "" {
		return Failed // the transaction is too large, and none of its rows is
	}
	if e.Code == sqlerr.ConfigurationLimitExceeded && e.Table != "" {
		return TableFull
	}
	class := e.Code[:2]
	switch class {
	case "21", "22", "23", "27", "54", "P0":
		return BadRow
	case "08", "25", "40", "53", "57", "58", "72", "XX":
		// These describe the state of the session or the cluster, also if a trigger has met them.
		return Failed
	}
	switch {
	case e.Code == sqlerr.LockNotAvailable, e.Code == sqlerr.ObjectInUse:
		return Failed
	// A function can raise any code, including one of its own.
	case strings.Contains(e.Context, "PL/pgSQL function "), strings.Contains(e.Context, `SQL function "`),
		e.Code == sqlerr.InsufficientPrivilege && strings.Contains(e.Message, "violates row-level security policy"):
		return BadRow
	case class == "0A", class == "42":
		return BadStatement
	}
	return Failed
}

// Sift stores those of n rows that can be stored. store writes the rows [from, to), or nothing if it fails.
// reject is called for each bad row. Any other failure ends the work, and then done counts the rows that have
// been stored or rejected.
//
// The ranges shrink after a failure and grow after a success. So a few bad rows cost a few statements each, and
// many cost about one each.
func Sift(n int, store func(from, to int) error, reject func(row int, reason error)) (done int, err error) {
	for size := n; done < n; {
		size = min(size, n-done)
		switch err := store(done, done+size); {
		case err == nil:
			done, size = done+size, 2*size
		case Of(err) != BadRow:
			return done, err
		case size > 1:
			size /= 2
		default:
			reject(done, err)
			done++
		}
	}
	return done, nil
}

// Describe returns the reason for a rejection as the sender gets it.
func Describe(reason error) error {
	if e, ok := errors.AsType[*sqlerr.Error](reason); ok {
		return fmt.Errorf("%s (SQLSTATE %s)", e.Message, e.Code)
	}
	return reason
}
