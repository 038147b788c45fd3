package connstring

import (
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestOptionsOfLibpq checks that only settings are left for the server, and that no demand for security is ignored.
func TestOptionsOfLibpq(t *testing.T) {
	config, err := Parse("postgres://127.0.0.1/db?keepalives=1&keepalives_idle=30&gssencmode=disable&sslmode=require&ssl_min_protocol_version=TLSv1.3&work_mem=1MB")
	require.NoError(t, err)
	for _, name := range []string{"keepalives", "keepalives_idle", "gssencmode", "ssl_min_protocol_version"} {
		require.NotContains(t, config.RuntimeParams, name)
	}
	require.Equal(t, "1MB", config.RuntimeParams["work_mem"])
	require.EqualValues(t, tls.VersionTLS13, config.TLSConfig.MinVersion)
	for _, option := range []string{"gssencmode=require", "sslcrl=revoked.pem", "keepalives=often", "ssl_max_protocol_version=2"} {
		_, err := Parse("host=127.0.0.1 " + option)
		require.ErrorIs(t, err, ErrOption)
		require.ErrorContains(t, err, option)
	}
}

// TestOptionsFromTheEnvironment checks that a variable means the same as its option, unless the string overrides it.
func TestOptionsFromTheEnvironment(t *testing.T) {
	t.Setenv("PGSSLMINPROTOCOLVERSION", "TLSv1.3")
	config, err := Parse("host=127.0.0.1 sslmode=require")
	require.NoError(t, err)
	require.EqualValues(t, tls.VersionTLS13, config.TLSConfig.MinVersion)
	require.NotContains(t, config.RuntimeParams, "ssl_min_protocol_version")

	t.Setenv("PGGSSENCMODE", "require")
	_, err = Parse("host=127.0.0.1")
	require.ErrorIs(t, err, ErrOption)
	require.ErrorContains(t, err, "PGGSSENCMODE")
	_, err = Parse("host=127.0.0.1 gssencmode=disable")
	require.NoError(t, err)
}
