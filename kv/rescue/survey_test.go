package rescue

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/meta/cluster"
)

// One obstacle keeps all groups as they are: the Service has no store that it could write. Package sim
// tests the protocol.
func TestObstacleRefusesAll(t *testing.T) {
	err := new(Service).Begin(t.Context(), &Survey{Losses: []Loss{{Group: 1}, {Group: 2, Obstacle: replica.ErrClosed}}})
	require.ErrorAs(t, err, new(*cluster.RefusedError))
	require.ErrorContains(t, err, "group 2 cannot be recovered")
}
