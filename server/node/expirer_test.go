package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/node/datadir"
	"github.com/dejaq/fasti/server/protocol/pgwire"
)

// The manager expires ordinary tables. A temporary table is left to the node of its session, because
// only that node knows the table's locks.
func TestExpirerOfTable(t *testing.T) {
	const pid = 1<<15 + 7
	require.EqualValues(t, 2, pgwire.NodeOfPID(pid))
	var manager, other Node
	manager.self, other.self = &datadir.Identity{Node: 1}, &datadir.Identity{Node: 2}
	manager.managerTerm.Store(3)
	ordinary, temporary := &schema.Table{}, &schema.Table{Temporary: pid}
	require.True(t, manager.expires(ordinary))
	require.False(t, other.expires(ordinary))
	require.False(t, manager.expires(temporary))
	require.True(t, other.expires(temporary))
}
