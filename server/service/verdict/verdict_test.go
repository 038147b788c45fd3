package verdict

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/server/service/clock"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// TestOf judges an error of each kind.
func TestOf(t *testing.T) {
	const inTrigger = "PL/pgSQL function f() line 1"
	for err, want := range map[error]Verdict{
		&sqlerr.Error{Code: sqlerr.CheckViolation}:                                                            BadRow,
		&sqlerr.Error{Code: "U1234", Context: inTrigger}:                                                      BadRow,
		&sqlerr.Error{Code: sqlerr.LockNotAvailable, Context: inTrigger}:                                      Failed,
		&sqlerr.Error{Code: sqlerr.InsufficientPrivilege}:                                                     BadStatement,
		&sqlerr.Error{Code: sqlerr.ConfigurationLimitExceeded, Table: "t"}:                                    TableFull,
		&sqlerr.Error{Code: sqlerr.ProgramLimitExceeded, Cause: &txn.TooLargeError{What: "row"}}:              BadRow,
		&sqlerr.Error{Code: sqlerr.ProgramLimitExceeded, Cause: &txn.TooLargeError{}}:                         Failed,
		&sqlerr.Error{Code: sqlerr.ObjectNotInPrerequisiteState, Context: inTrigger, Cause: clock.ErrInDoubt}: Failed,
		context.Canceled: Failed,
	} {
		require.Equal(t, want, Of(err), err)
	}
}

// TestSift makes every k-th row bad. Each row must get the right verdict once, within a bound on the statements.
func TestSift(t *testing.T) {
	const n = 10000
	for k, maxStatements := range map[int]int{1: n + 20, 2: 2 * n, 7: 2 * n, 1000: 400, n: 40} {
		got, statements := make([]int, n), 0
		done, err := Sift(n, func(from, to int) error {
			if statements++; from/k != to/k {
				return sqlerr.New(sqlerr.CheckViolation, "bad")
			}
			for row := from; row < to; row++ {
				got[row]++
			}
			return nil
		}, func(row int, _ error) { got[row] += 10 })
		require.NoError(t, err)
		require.Equal(t, n, done)
		require.LessOrEqual(t, statements, maxStatements, k)
		for row := range n {
			require.Equal(t, map[bool]int{false: 1, true: 10}[(row+1)%k == 0], got[row])
		}
	}
}
