package stats

import (
	"math"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/meta/schema"
)

func newNode() *Node { return New(func(id schema.TableID) bool { return id == 1 }) }

// However executions are spread over sessions and readers, an entry describes all of them.
func TestEntrySumsUpExecutions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := newNode()
		recorders := []*Recorder{n.NewRecorder(0), n.NewRecorder(0)}
		durations := rapid.SliceOfN(rapid.Int64Range(0, int64(time.Hour)), 1, 50).Draw(t, "durations")
		want := Entry{Key: Key{Role: 7, Fingerprint: 1}, Text: "SELECT $1", Min: math.MaxInt64}
		for _, ns := range durations {
			d := time.Duration(ns)
			r := recorders[rapid.IntRange(0, 1).Draw(t, "session")]
			r.Record(&Statement{Fingerprint: 1, Source: "SELECT 5"}, Execution{Role: 7, Duration: d, Rows: 2})
			if rapid.Bool().Draw(t, "read") {
				n.Statements()
			}
			want.Calls, want.Rows, want.Total = want.Calls+1, want.Rows+2, want.Total+d
			want.Min, want.Max = min(want.Min, d), max(want.Max, d)
		}
		recorders[0].Close()
		for _, ns := range durations {
			gap := float64(ns) - want.Mean()
			want.Deviations += gap * gap
		}
		entries := n.Statements().Entries
		require.Len(t, entries, 1)
		require.InDelta(t, want.StandardDeviation(), entries[0].StandardDeviation(), 1)
		want.Deviations = entries[0].Deviations
		require.Equal(t, want, entries[0])
	})
}

func TestTotalsOfConcurrentSessions(t *testing.T) {
	const sessions, each = 4, 500
	n := newNode()
	var all sync.WaitGroup
	for range sessions {
		all.Go(func() {
			r := n.NewRecorder(0)
			defer r.Close()
			for i := range each {
				r.Rows.AddRead(3)
				r.Rows.AddChanges(op.TableChanges{Table: 1, Updated: 2})
				r.Record(&Statement{Kind: Update, Fingerprint: uint64(i + 1), Source: "x"}, Execution{Duration: time.Millisecond, Failed: i%2 == 0})
				r.CountError("40P01")
				if i%50 == 0 {
					n.Totals()
					n.Tables()
				}
			}
		})
	}
	all.Wait()
	const count = sessions * each
	want := Totals{Errors: map[string]uint64{"40": count}, Deadlocks: count, Sessions: sessions, RowsRead: 3 * count, RowsUpdated: count}
	want.Kinds[Update] = KindTotals{Count: count, Time: count * time.Millisecond, Buckets: [NumBuckets]uint64{5: count}}
	require.Equal(t, time.Millisecond, BucketBound(5))
	require.Equal(t, want, n.Totals())
	require.Equal(t, map[schema.TableID]TableTotals{1: {Updated: count}}, n.Tables())
	require.Len(t, n.Statements().Entries, each/2)
}

func TestMemoryIsBounded(t *testing.T) {
	n := newNode()
	r := n.NewRecorder(0)
	for range 10 {
		r.Record(&Statement{Fingerprint: 1, Source: "frequent"}, Execution{})
	}
	for i := range MaxEntries + 1000 {
		r.Rows.AddChanges(op.TableChanges{Table: schema.TableID(i + 1), Inserted: 1})
		r.Record(&Statement{Fingerprint: uint64(i + 2), Source: "rare"}, Execution{})
		require.Less(t, len(r.entries), maxPending)
	}
	s := n.Statements()
	require.LessOrEqual(t, len(s.Entries), MaxEntries)
	require.Positive(t, s.Evictions)
	require.Contains(t, s.Entries, Entry{Key: Key{Fingerprint: 1}, Text: "frequent", Calls: 10})
	require.Less(t, len(n.Tables()), minTablesToPrune)
	require.Equal(t, TableTotals{Inserted: 1}, n.Tables()[1])

	n.ResetStatements(Key{})
	require.Empty(t, n.Statements().Entries)
	require.Zero(t, n.Statements().Evictions)
}

func recordOne(r *Recorder, s *Statement) {
	r.Rows.AddRead(1)
	r.Rows.AddChanges(op.TableChanges{Table: 1, Updated: 1})
	r.Record(s, Execution{Role: 10, Duration: 20 * time.Microsecond, Rows: 1})
	r.CountCommit()
}

func TestRecordDoesNotAllocate(t *testing.T) {
	r, s := newNode().NewRecorder(0), &Statement{Fingerprint: 1, Source: "UPDATE t SET a = 1"}
	require.Zero(t, testing.AllocsPerRun(100, func() { recordOne(r, s) }))
}

func BenchmarkRecord(b *testing.B) {
	r, s := newNode().NewRecorder(0), &Statement{Fingerprint: 1, Source: "UPDATE t SET a = 1"}
	for b.Loop() {
		recordOne(r, s)
	}
}
