package schema

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// JobKind says what a background job does with its table. A table has at most one job of each kind.
type JobKind uint8

// The numbers are stored, and are the last decimal digit of a job's ID.
const (
	// JobRetention drops the slices that are older than Table.Retention.
	JobRetention JobKind = iota + 1
	// JobCompression packs the table's rows. add_compression_policy creates it.
	JobCompression
	// JobReorder sorts and packs the table's rows. add_reorder_policy creates it.
	JobReorder
	// JobRefreshPolicy refreshes a continuous aggregate. add_continuous_aggregate_policy creates it.
	JobRefreshPolicy
	// JobRefresh is the job that every continuous aggregate has without a policy.
	JobRefresh
	// JobProcedure calls a routine of the user's. It belongs to a JobObject instead of a table.
	JobProcedure
)

// JobID identifies a job: ten times the ID of its table or JobObject, plus its kind.
type JobID int64

// MaxJobID is the highest ID that fits the integer by which SQL refers to a job.
const MaxJobID = math.MaxInt32

// JobID returns the ID of the table's job of that kind.
func (t *Table) JobID(kind JobKind) JobID { return JobID(t.ID)*10 + JobID(kind) }

// Table returns the ID of the job's table, or 0 if no job can have this ID.
func (id JobID) Table() TableID {
	if id < 0 || id/10 > math.MaxUint32 {
		return 0
	}
	return TableID(id / 10)
}

// Kind returns the job's kind.
func (id JobID) Kind() JobKind { return JobKind(id % 10) }

// Interval is an SQL interval. Months and days have no fixed length.
type Interval struct {
	Months, Days int32
	Micros       int64
}

// Policy holds the settings of a job. Instants are µs since the Unix epoch, and 0 means none.
type Policy struct {
	Kind JobKind
	// Name replaces the job's default name.
	Name string
	// Every is the time between two runs.
	Every Interval
	// Fixed runs the job at InitialStart + k·Every in Timezone. Otherwise Every counts from the end
	// of the last run.
	Fixed        bool
	InitialStart int64
	Timezone     string
	// NextStart overrides the schedule for one run. NextStartSet differs each time that it is set.
	NextStart, NextStartSet int64
	Paused                  bool
	// MaxRuntime limits a run, unless it is zero.
	MaxRuntime Interval
	// RetryPeriod is the pause after a failed run. After MaxRetries failed retries in a row the job
	// waits for its regular schedule; -1 means no limit.
	RetryPeriod Interval
	MaxRetries  int32
	// Config is a JSON object with the policy's arguments, under TimescaleDB's names.
	Config string
}

// Policy returns the stored settings of the table's job of that kind, or nil.
func (t *Table) Policy(kind JobKind) *Policy {
	if i := slices.IndexFunc(t.Policies, func(p Policy) bool { return p.Kind == kind }); i >= 0 {
		return &t.Policies[i]
	}
	return nil
}

// SetPolicy adds p to the table, or replaces the policy of the same kind.
func (t *Table) SetPolicy(p Policy) {
	t.RemovePolicy(p.Kind)
	t.Policies = append(t.Policies, p)
	slices.SortFunc(t.Policies, func(a, b Policy) int { return cmp.Compare(a.Kind, b.Kind) })
}

// RemovePolicy removes the table's policy of that kind, if it has one.
func (t *Table) RemovePolicy(kind JobKind) {
	t.Policies = slices.DeleteFunc(t.Policies, func(p Policy) bool { return p.Kind == kind })
	if len(t.Policies) == 0 {
		t.Policies = nil
	}
}

// NominalMonth is the length in µs with which a month counts in Table.Retention.
const NominalMonth = 30 * 24 * 3600 * 1_000_000

// RetainedFrom returns the time of the time column, in µs since the Unix epoch, before which the
// table's rows have expired. Months are subtracted on the calendar as PostgreSQL does it: one month
// before March 31 is the last day of February.
func (t *Table) RetainedFrom(now time.Time) int64 {
	now = t.EarliestPresent(now)
	month := time.Date(now.Year(), now.Month()-time.Month(t.RetentionMonths), 1, now.Hour(), now.Minute(), now.Second(), now.Nanosecond(), time.UTC)
	day := min(now.Day(), month.AddDate(0, 1, -1).Day())
	return month.AddDate(0, 0, day-1).UnixMicro() - (t.Retention - int64(t.RetentionMonths)*NominalMonth)
}
