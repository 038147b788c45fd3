package txn

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/meta/schema"
)

// Of three slices that were written one after the other the first two are packed before they rest; one that
// gets rows after that waits for its rest.
func TestFollow(t *testing.T) { simulate(t, testFollow) }

func testFollow(t *testing.T) {
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(func(t *schema.Table) { t.Key = []int{1, 0} })
	var want []row
	insert := func(slice int64) {
		n := int64(len(want))
		want = append(want, row{slice * 1e6, n, "a", 1}, row{slice * 1e6, n + 1, "b", 2})
		e.insert(tbl, want[n:]...)
	}
	follow := func(parts, versions int) {
		t.Helper()
		time.Sleep(2 * seal.FollowInterval)
		_, err := e.db.Leaders.Sealer.Follow(bg, e.host.Group(1), time.Hour)
		require.NoError(t, err)
		require.Equal(t, []int{parts, versions}, []int{e.count(keys.KindPart), e.count(keys.KindRow)})
		require.Equal(t, slices.SortedFunc(slices.Values(want), compareRows), e.all(tbl))
	}
	insert(2)
	follow(0, 2)
	insert(3)
	insert(4)
	follow(2, 2)
	insert(2)
	insert(4)
	follow(2, 6)
}
