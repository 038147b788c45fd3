package settings

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/socket"
)

// A number means seconds for the keepalives and milliseconds otherwise. A value that is no duration means the default.
func TestClientChecks(t *testing.T) {
	v := NewRegistry("test", 1).NewVariables()
	set := func(texts map[string]string) pgwire.ClientChecks {
		for name, text := range texts {
			require.NoError(t, v.Set(Session, name, text))
		}
		return v.Values().ClientChecks
	}
	probes := socket.Probes{Idle: time.Minute, Interval: 2 * time.Minute, Count: 3, UserTimeout: 4 * time.Second}
	require.Equal(t, pgwire.ClientChecks{Interval: 200 * time.Millisecond, Probes: probes}, set(map[string]string{
		"client_connection_check_interval": "200", "tcp_keepalives_idle": "60", "tcp_keepalives_interval": "2min", "tcp_keepalives_count": "3", "tcp_user_timeout": "4000",
	}))
	require.Zero(t, set(map[string]string{
		"client_connection_check_interval": "-1", "tcp_keepalives_idle": "5MB", "tcp_keepalives_interval": "-3", "tcp_keepalives_count": "0", "tcp_user_timeout": "-1",
	}))
}
