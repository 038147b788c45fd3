package etcd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The variable that slowProber sets is etcd's: it has had etcd's default.
func TestProberIsSlowed(t *testing.T) {
	require.Equal(t, 4*time.Second, slowProber())
	require.Greater(t, proberInterval, time.Hour)
}
