package txn

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/scan/read"
)

// A query does not wait for a commit that waits for the disk, and does not see it. It sees the commit
// as soon as that is acknowledged, whatever else is pending then.
func TestQueryReadsBelowPendingCommits(t *testing.T) {
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(nil)
	want := []row{{0, 0, "a", 0}}
	e.insert(tbl, want...)
	query := func(definitions int64) *Txn {
		tx := e.db.Begin(ReadCommitted)
		require.NoError(t, tx.AutocommitStatement(bg, definitions))
		return tx
	}
	// pend starts the commit of a new row, and returns the function that lets it finish.
	pend := func() (finish func()) {
		r := row{0, int64(len(want)), "a", 0}
		tx := e.begin(ReadCommitted)
		require.NoError(t, tx.Insert(bg, tbl, batchOf([]row{r})))
		release, done := e.holdSyncs(), make(chan error, 1)
		go func() { done <- tx.Commit(bg) }()
		require.Eventually(t, func() bool { _, pending := e.db.opts.Host.Visible(); return pending }, time.Minute, time.Millisecond)
		return func() {
			release()
			require.NoError(t, <-done)
			want = append(want, r)
		}
	}
	expect := func(tx *Txn, rows []row) {
		t.Helper()
		require.Equal(t, rows, rowsOf(scan(t, tx, read.Spec{Table: tbl})))
		require.NoError(t, tx.Commit(bg))
	}

	for definitions := range int64(2) {
		// The first query after a change of the catalog keeps its new timestamp.
		finish := pend()
		tx := query(definitions)
		finish()
		expect(tx, want)

		for range 3 {
			finish = pend()
			early, before := query(definitions), want
			require.LessOrEqual(t, e.db.horizon(), early.Snapshot.ReadTS())
			expect(query(definitions), before)
			finish()
			e.collectAll(tbl)
			expect(early, before)
			expect(query(definitions), want)
		}
	}
}
