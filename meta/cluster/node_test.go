package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// A descriptor of version 1 is that of a member of the metadata store, unless the node is dead.
func TestDecodeNodeVersion1(t *testing.T) {
	for _, state := range []NodeState{NodeActive, NodeDead} {
		body := append([]byte{byte(state), 7, 9, 1, 1}, "\x05node2\x00\x050.1.0\x03a:1\x03a:2"...)
		got, err := decodeNode(2, schema.AppendRecord(nil, 1, func(b []byte) []byte { return append(b, body...) }))
		require.NoError(t, err)
		require.Equal(t, &Node{
			ID: 2, State: state, Epoch: 7, StartedUs: 9, Data: true, Meta: true, Name: "node2", Version: "0.1.0", SQL: "a:1", RPC: "a:2",
			Level: 1, MetaMember: state != NodeDead,
		}, got)
	}
}

// FuzzDecodeNode feeds any body to the decoder of the current version. The body is refused as
// corrupt, or its meaning survives a round trip.
func FuzzDecodeNode(f *testing.F) {
	record := appendNode(nil, &Node{Name: "a", Epoch: 300, State: NodeDecommissioning, StateWork: 9, Full: true})
	f.Add(record[1 : len(record)-4])
	f.Fuzz(func(t *testing.T, body []byte) {
		got, err := decodeNode(1, schema.AppendRecord(nil, nodeVersion, func(b []byte) []byte { return append(b, body...) }))
		if err != nil {
			require.ErrorIs(t, err, schema.ErrCorrupt)
			return
		}
		back, err := decodeNode(1, appendNode(nil, got))
		require.NoError(t, err)
		require.Equal(t, got, back)
	})
}
