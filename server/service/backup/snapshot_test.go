package backup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// TestSignatureCoversExpiry checks the options that show or hide rows without a commit to a slice.
func TestSignatureCoversExpiry(t *testing.T) {
	snapshot := &Snapshot{Cluster: &cluster.View{}}
	expiring := func(unit int64) *schema.Table {
		return &schema.Table{Columns: make([]schema.Column, 1), Indexes: []schema.Index{{Purpose: schema.TTLIndex, Unit: unit, Keys: make([]schema.IndexKey, 1)}}}
	}
	seconds := snapshot.Signature(expiring(1e6))
	require.Equal(t, seconds, snapshot.Signature(expiring(1e6)))
	require.NotEqual(t, snapshot.Signature(expiring(1e6)), snapshot.Signature(expiring(1e9)))
	require.NotEqual(t, snapshot.Signature(expiring(1e6)), snapshot.Signature(&schema.Table{}))
}
