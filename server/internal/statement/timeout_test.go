package statement

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/settings"
)

// transaction_timeout counts from when it is turned on, or from the start of a later transaction. The test has its own clock.
func TestTransactionTimeLeft(t *testing.T) {
	now := time.Unix(1e9, 0)
	r := &Runner{Engine: &Engine{Clock: func() time.Time { return now }}, Vars: settings.NewRegistry("test", 1).NewVariables()}
	setAfterAMinute := func(timeout string) time.Duration {
		now = now.Add(time.Minute)
		require.NoError(t, r.Vars.Set(settings.Session, "transaction_timeout", timeout))
		left, _ := r.TransactionTimeLeft()
		return left
	}
	r.BeginImplicit()
	require.Equal(t, 5*time.Minute, setAfterAMinute("5min"))
	require.Equal(t, 4*time.Minute, setAfterAMinute("1h"))
	require.Zero(t, setAfterAMinute("0"))
	require.Equal(t, time.Hour, setAfterAMinute("1h"))

	r.tx = transaction{}
	r.BeginImplicit()
	require.Equal(t, 59*time.Minute, setAfterAMinute("1h"))
}
