package maintenance

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// An index is given up only for errors that its rows cause. After others, the build is tried again.
func TestHopeless(t *testing.T) {
	for _, err := range []error{sqlerr.New(sqlerr.DivisionByZero, "bad row"), sqlerr.New(sqlerr.UniqueViolation, "duplicate"), &txn.TooLargeError{}, errPanic} {
		require.True(t, hopeless(fmt.Errorf("build: %w", err)), "%v", err)
	}
	for _, err := range []error{context.Canceled, txn.ErrLost, sqlerr.New(sqlerr.OutOfMemory, "no memory")} {
		require.False(t, hopeless(err), "%v", err)
	}
}
