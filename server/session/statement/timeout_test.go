package statement

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// transaction_timeout counts from when it is turned on, or from the start of a later transaction. The test has its own clock.
func TestTransactionTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ends atomic.Int32
		r := &Runner{
			Engine: &Engine{Clock: time.Now}, Vars: settings.NewRegistry("test", 1).NewVariables(),
			terminate: func(*sqlerr.Error) { ends.Add(1) },
		}
		setAfterAMinute := func(timeout string) {
			time.Sleep(time.Minute)
			require.NoError(t, r.Vars.Set(settings.Session, "transaction_timeout", timeout))
			r.watchTransactionTime()
		}
		requireEndAfter := func(d time.Duration) {
			time.Sleep(d - time.Second)
			require.Zero(t, ends.Load())
			time.Sleep(2 * time.Second)
			require.EqualValues(t, 1, ends.Swap(0))
			r.tx = transaction{}
		}
		r.BeginImplicit()
		setAfterAMinute("5min")
		setAfterAMinute("1h")
		requireEndAfter(4 * time.Minute)

		r.BeginImplicit()
		setAfterAMinute("0")
		setAfterAMinute("2h")
		requireEndAfter(2 * time.Hour)

		r.BeginImplicit()
		setAfterAMinute("1h")
		requireEndAfter(119 * time.Minute)
	})
}
