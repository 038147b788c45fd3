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
		r.linkParts()
		setAfterAMinute := func(timeout string) {
			time.Sleep(time.Minute)
			require.NoError(t, r.Vars.Set(settings.Session, "transaction_timeout", timeout))
			r.Tx.watchTransactionTime()
		}
		requireEndAfter := func(d time.Duration) {
			time.Sleep(d - time.Second)
			require.Zero(t, ends.Load())
			time.Sleep(2 * time.Second)
			require.EqualValues(t, 1, ends.Swap(0))
			r.Tx.txState = txState{}
		}
		r.Tx.BeginImplicit()
		setAfterAMinute("5min")
		setAfterAMinute("1h")
		requireEndAfter(4 * time.Minute)

		r.Tx.BeginImplicit()
		setAfterAMinute("0")
		setAfterAMinute("2h")
		requireEndAfter(2 * time.Hour)

		r.Tx.BeginImplicit()
		setAfterAMinute("1h")
		requireEndAfter(119 * time.Minute)
	})
}
