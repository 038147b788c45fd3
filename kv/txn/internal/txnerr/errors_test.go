package txnerr

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

func TestFromGroup(t *testing.T) {
	require.NoError(t, FromGroup(nil))
	require.ErrorIs(t, FromGroup(replica.ErrShardNotOpen), ErrTableGone, "the shard has moved, so a retry finds it")
	require.ErrorIs(t, FromGroup(replica.ErrNotLeader), ErrNoGroup)
	require.NotErrorIs(t, FromGroup(errors.Join(replica.ErrUnknown, context.Canceled)), ErrNoGroup, "the client did not wait")
}

func TestWithTable(t *testing.T) {
	tbl := &schema.Table{Name: "t"}
	require.Equal(t, &read.PastError{Table: tbl}, WithTable(tbl, fmt.Errorf("node 2: %w", ErrForgotten)))
	require.Equal(t, ErrLost, WithTable(tbl, ErrLost))
}
