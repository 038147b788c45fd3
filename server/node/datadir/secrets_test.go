package datadir

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/node/peer"
)

func TestDecoyKeySurvivesRotations(t *testing.T) {
	d, self := &Dir{path: t.TempDir()}, &Identity{Secret: peer.NewSecret()}
	want := self.DecoyKey()
	require.NotEmpty(t, want)
	for range 2 {
		require.NoError(t, self.SetSecrets(d, self.Secrets().ReplacedBy(peer.NewSecret())))
		var err error
		self, err = ReadIdentity(d.path)
		require.NoError(t, err)
		require.Equal(t, want, self.DecoyKey())
	}
}
