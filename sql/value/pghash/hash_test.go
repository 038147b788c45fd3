package pghash

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The hashes equal those of PostgreSQL 15's hashtextextended and hashint8extended.
func TestKnownHashes(t *testing.T) {
	require.Equal(t, int64(-232983173942516996), int64(Bytes([]byte("more than twelve bytes"), 7)))
	require.Equal(t, int64(-4714785727553898199), int64(Int(-5000000000, 7)))
}
