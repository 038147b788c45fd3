package stats

import (
	"math"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// Key identifies an entry of pg_stat_statements: a role, and the fingerprint of a statement.
type Key struct {
	Role        schema.ObjectID
	Fingerprint uint64
	Database    schema.ObjectID
}

// Entry sums up the successful executions of one statement by one role.
type Entry struct {
	Key
	// Text is normalized, and has at most MaxText bytes and an ellipsis.
	Text            string
	Calls, Rows     int64
	Total, Min, Max time.Duration
	// Deviations is the sum of the squared differences from the mean, in ns². Unlike a sum of
	// squares, it stays accurate when the durations are close to each other.
	Deviations float64
	// Examined counts the rows that scans have examined. Nodes of older releases do not report it.
	Examined int64
}

// Merge adds the executions of other, which has the same key, to e.
func (e *Entry) Merge(other *Entry) {
	if other.Calls == 0 {
		return
	}
	if e.Calls == 0 {
		e.Min = other.Min
	} else {
		// This is Chan's formula for the variance of two samples together.
		gap, n, m := other.Mean()-e.Mean(), float64(e.Calls), float64(other.Calls)
		e.Deviations += gap * gap * n * m / (n + m)
	}
	e.Deviations += other.Deviations
	e.Calls += other.Calls
	e.Rows += other.Rows
	e.Examined += other.Examined
	e.Total += other.Total
	e.Min, e.Max = min(e.Min, other.Min), max(e.Max, other.Max)
}

// Mean returns the mean duration in nanoseconds.
func (e *Entry) Mean() float64 { return float64(e.Total) / float64(e.Calls) }

// StandardDeviation returns the population standard deviation of the durations in nanoseconds.
func (e *Entry) StandardDeviation() float64 { return math.Sqrt(e.Deviations / float64(e.Calls)) }
