package stats

import "time"

// Kind is the kind of a statement.
type Kind uint8

// The kinds of statements. Transaction is BEGIN, COMMIT, SAVEPOINT and the like.
const (
	Select Kind = iota
	Insert
	Update
	Delete
	Merge
	Copy
	Transaction
	Other
)

// NumKinds is the number of kinds.
const NumKinds = 8

// String returns the kind's name in lower case.
func (k Kind) String() string {
	return [NumKinds]string{"select", "insert", "update", "delete", "merge", "copy", "transaction", "other"}[k]
}

// NumBuckets is the number of buckets in a latency histogram.
const NumBuckets = 20

var bucketBounds = [NumBuckets]time.Duration{
	25 * time.Microsecond, 50 * time.Microsecond, 100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond,
	50 * time.Millisecond, 100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute,
}

// BucketBound returns the longest duration that bucket i counts.
func BucketBound(i int) time.Duration { return bucketBounds[i] }

// KindTotals counts the statements of one kind, including those that failed while they ran.
type KindTotals struct {
	Count uint64
	Time  time.Duration
	// Buckets is not cumulative. A statement slower than the last bound is in no bucket.
	Buckets [NumBuckets]uint64
}

func (k *KindTotals) observe(d time.Duration) {
	k.Count++
	k.Time += d
	for i := range bucketBounds {
		if d <= bucketBounds[i] {
			k.Buckets[i]++
			return
		}
	}
}

// Totals counts what has happened since the node started.
type Totals struct {
	Kinds [NumKinds]KindTotals
	// Errors counts the errors sent to clients by SQLSTATE class, the code's first two characters.
	Errors map[string]uint64
	// Retries counts the statements that the server reran after a conflict. They are not Rollbacks.
	Commits, Rollbacks, Retries, Deadlocks, Sessions uint64
	// ReusedPlans counts the queries that got the plan of an earlier one.
	ReusedPlans uint64
	// RowsRead counts the rows that scans have examined, and RowsReturned those sent to clients.
	RowsRead, RowsReturned uint64
	// The rows that successful statements have changed, even if their transaction rolled back.
	RowsInserted, RowsUpdated, RowsDeleted uint64
}

// Add adds other to t.
func (t *Totals) Add(other *Totals) {
	for i := range t.Kinds {
		to, from := &t.Kinds[i], &other.Kinds[i]
		to.Count += from.Count
		to.Time += from.Time
		for b := range to.Buckets {
			to.Buckets[b] += from.Buckets[b]
		}
	}
	for class, n := range other.Errors {
		t.addErrors(class, n)
	}
	t.Commits += other.Commits
	t.Rollbacks += other.Rollbacks
	t.ReusedPlans += other.ReusedPlans
	t.Retries += other.Retries
	t.Deadlocks += other.Deadlocks
	t.Sessions += other.Sessions
	t.RowsRead += other.RowsRead
	t.RowsReturned += other.RowsReturned
	t.RowsInserted += other.RowsInserted
	t.RowsUpdated += other.RowsUpdated
	t.RowsDeleted += other.RowsDeleted
}

func (t *Totals) addErrors(class string, n uint64) {
	if t.Errors == nil {
		t.Errors = map[string]uint64{}
	}
	t.Errors[class] += n
}

// TableTotals counts the changed rows of one table.
type TableTotals struct{ Inserted, Updated, Deleted uint64 }

// Plus returns the sum of two counts.
func (t TableTotals) Plus(other TableTotals) TableTotals {
	return TableTotals{t.Inserted + other.Inserted, t.Updated + other.Updated, t.Deleted + other.Deleted}
}
