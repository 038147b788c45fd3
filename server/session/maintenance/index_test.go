package maintenance

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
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

// Only searches of one table that follow each other closely count together.
func TestRecentSearches(t *testing.T) {
	recent, now := recentSearches{}, time.Now()
	for i, step := range []struct {
		table  schema.TableID
		after  time.Duration
		recurs bool
	}{{1, 0, false}, {1, 0, false}, {2, 0, false}, {1, time.Hour, false}, {1, searchGap, false}, {1, searchGap, true}} {
		now = now.Add(step.after)
		require.Equal(t, step.recurs, recent.recurs(step.table, now), "step %d", i)
	}
	require.Empty(t, recent)
}
