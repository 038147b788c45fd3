package settings

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/cluster"
)

// A stored parameter needs the level of the first release that could set it.
func TestStorableFrom(t *testing.T) {
	for name, want := range map[string]uint32{
		"work_mem": cluster.MinLevel, "TimeZone": cluster.MinLevel, "app.tenant": cluster.MinLevel,
		"lc_messages": cluster.MinLevel, "LC_TIME": cluster.MinLevel, "default_with_oids": cluster.MinLevel, "log_connections": cluster.MinLevel, "not_yet_invented": cluster.MaxLevel,
	} {
		require.Equal(t, want, StorableFrom(name), name)
	}
	require.Contains(t, strings.Fields(storableList), strconv.Itoa(cluster.PreviousLevel),
		"add the previous release's level to storable.txt, followed by the parameters that it has made settable")
}
