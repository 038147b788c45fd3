package tablelock

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

var bg = context.Background()

// Whoever waits for a table alone gets it although writers come one after another
// without a gap, but those do not give way for ever.
func TestTableLockTurn(t *testing.T) { synctest.Test(t, testTableLockTurn) }

func testTableLockTurn(t *testing.T) {
	l := New(Options{RowWaits: func() map[replica.SessionID][]replica.SessionID { return map[replica.SessionID][]replica.SessionID{} }})
	a, b, c := &Holder{Session: 1}, &Holder{Session: 2}, &Holder{Session: 3}
	require.NoError(t, l.Lock(bg, a, 1, RowExclusive, 0, true))
	alone, third := make(chan error, 1), make(chan error, 1)
	go func() { alone <- l.Lock(bg, b, 1, AccessExclusive, 0, true) }()
	synctest.Wait()
	go func() { third <- l.Lock(bg, c, 1, RowExclusive, 0, true) }()
	synctest.Wait()
	l.ReleaseIf(a, All)
	require.NoError(t, <-alone)
	require.Empty(t, third)

	l.ReleaseIf(b, All)
	require.NoError(t, <-third)
	ctx, cancel := context.WithCancel(bg)
	go func() { alone <- l.Lock(ctx, b, 1, AccessExclusive, 0, true) }()
	synctest.Wait()
	require.NoError(t, l.Lock(bg, a, 1, RowExclusive, 0, true)) // after YieldTime
	cancel()
	require.ErrorIs(t, <-alone, context.Canceled)
	l.ReleaseIf(a, All)
	l.ReleaseIf(c, All)
	require.Empty(t, l.m)
}

// A writer may upgrade to an exclusive table lock. If two upgrade at once, or three wait in a
// cycle, one of them fails and the others proceed.
func TestTableLockDeadlock(t *testing.T) { synctest.Test(t, testTableLockDeadlock) }

func testTableLockDeadlock(t *testing.T) {
	l := New(Options{RowWaits: func() map[replica.SessionID][]replica.SessionID { return map[replica.SessionID][]replica.SessionID{} }})
	a, b, c := &Holder{Session: 1}, &Holder{Session: 2}, &Holder{Session: 3}
	require.NoError(t, l.Lock(bg, a, 1, RowExclusive, 0, true))
	require.NoError(t, l.Lock(bg, a, 1, AccessExclusive, 0, true))
	require.NoError(t, l.Lock(bg, a, 1, RowExclusive, 0, true))
	l.ReleaseIf(a, All)
	require.Empty(t, l.m)

	// Each has a table, and wants that of the next.
	for _, want := range [][]*Holder{{a, b}, {a, b, c}} {
		shared := len(want) == 2
		for i, o := range want {
			id := schema.TableID(i + 1)
			if shared {
				id = 1
			}
			mode := AccessExclusive
			if shared {
				mode = RowExclusive
			}
			require.NoError(t, l.Lock(bg, o, id, mode, 0, true))
		}
		ends := make(chan error, len(want))
		for i, o := range want {
			id := schema.TableID((i+1)%len(want) + 1)
			if shared {
				id = 1
			}
			go func() {
				ends <- l.Lock(bg, o, id, AccessExclusive, 0, true)
				l.ReleaseIf(o, All)
			}()
		}
		var deadlock *replica.DeadlockError
		require.ErrorAs(t, <-ends, &deadlock)
		for range want[1:] {
			require.NoError(t, <-ends)
		}
		synctest.Wait()
		require.Empty(t, l.m)
	}
}

// What conflicts is the table of PostgreSQL's manual, 13.3.1.
func TestTableModes(t *testing.T) {
	for m, row := range []string{
		".......X", "......XX", "....XXXX", "...XXXXX", "..XX.XXX", "..XXXXXX", ".XXXXXXX", "XXXXXXXX",
	} {
		for o, cell := range row {
			l := New(Options{RowWaits: func() map[replica.SessionID][]replica.SessionID { return nil }})
			a, b := &Holder{Session: 1}, &Holder{Session: 2}
			require.NoError(t, l.Lock(bg, a, 1, Mode(m), 0, false))
			err := l.Lock(bg, b, 1, Mode(o), 0, false)
			require.Equal(t, cell == 'X', errors.Is(err, replica.ErrLockTimeout), "%d %d", m, o)
			require.NoError(t, l.Lock(bg, a, 1, Mode(m), 0, false), "who has it has it")
			l.ReleaseIf(a, All)
			l.ReleaseIf(b, All)
			require.Empty(t, l.m)
		}
	}
}

func TestNowaitOutlastsBriefHolders(t *testing.T) { synctest.Test(t, testNowaitOutlastsBriefHolders) }

func testNowaitOutlastsBriefHolders(t *testing.T) {
	l := New(Options{})
	brief, ddl, writer := &Holder{Session: 1, IsBrief: true}, &Holder{Session: 2}, &Holder{Session: 3}
	// A client's lock that is taken during the wait counts as usual.
	for _, want := range []error{nil, replica.ErrLockTimeout} {
		require.True(t, l.LockIfFree(brief, 1, RowExclusive, 0))
		result := make(chan error, 1)
		go func() { result <- l.Lock(bg, ddl, 1, AccessExclusive, 0, false) }()
		synctest.Wait()
		require.Empty(t, result)
		if want != nil {
			require.NoError(t, l.Lock(bg, writer, 1, RowExclusive, 0, false))
		}
		l.ReleaseIf(brief, All)
		require.ErrorIs(t, <-result, want)
		l.ReleaseIf(ddl, All)
		l.ReleaseIf(writer, All)
		require.Empty(t, l.m)
	}
}

// TestLockIfFree tries all pairs of modes. It must grant only what Lock would grant at once.
func TestLockIfFree(t *testing.T) {
	for first := AccessShare; first <= AccessExclusive; first++ {
		for second := AccessShare; second <= AccessExclusive; second++ {
			l, a, b := New(Options{}), &Holder{Session: 1}, &Holder{Session: 2}
			require.True(t, l.LockIfFree(a, 1, first, 0))
			require.Equal(t, first.covers(second), a.Has(1, second))
			require.False(t, l.LockIfFree(a, 1, second, 0))
			require.Equal(t, !second.conflicts(first), l.LockIfFree(b, 1, second, 0))
			l.ReleaseIf(a, All)
			l.ReleaseIf(b, All)
			require.Empty(t, l.m)
		}
	}
}

// DDL that waits for a concurrent index build asks it to give way, and holds up no writer. Writers do
// yield to the build's own request for the table, and to the DDL once the build has ended.
func TestDDLBehindMaintenance(t *testing.T) { synctest.Test(t, testDDLBehindMaintenance) }

func testDDLBehindMaintenance(t *testing.T) {
	l := New(Options{RowWaits: func() map[replica.SessionID][]replica.SessionID { return map[replica.SessionID][]replica.SessionID{} }})
	isAsked := false
	build := &Holder{Session: 1, GiveWay: func() { isAsked = true }}
	ddl, writer, next := &Holder{Session: 2}, &Holder{Session: 3}, &Holder{Session: 4}
	require.NoError(t, l.Lock(bg, build, 1, ShareUpdateExclusive, 0, true))
	require.NoError(t, l.Lock(bg, writer, 1, RowExclusive, 0, true))
	done := make(chan error, 1)
	request := func(ctx context.Context, o *Holder, m Mode) {
		go func() { done <- l.Lock(ctx, o, 1, m, 0, true) }()
		synctest.Wait()
	}
	for o, m := range map[*Holder]Mode{build: AccessExclusive, ddl: ShareUpdateExclusive} {
		ctx, cancel := context.WithCancel(bg)
		request(ctx, o, m)
		require.False(t, isAsked)
		require.Equal(t, o == ddl, l.LockIfFree(next, 1, RowExclusive, 0))
		l.ReleaseIf(next, All)
		cancel()
		require.ErrorIs(t, <-done, context.Canceled)
	}

	request(bg, ddl, AccessExclusive)
	require.True(t, isAsked)
	require.True(t, l.LockIfFree(next, 1, RowExclusive, 0))
	l.ReleaseIf(next, All)
	l.ReleaseIf(build, All)
	require.False(t, l.LockIfFree(next, 1, RowExclusive, 0))
	l.ReleaseIf(writer, All)
	require.NoError(t, <-done)
}
