package schedule

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/jobs"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

const (
	// The pause after a failed backup begins with firstRetry, and doubles up to maxDoublings times.
	firstRetry   = 15 * time.Second
	maxDoublings = 7
	// clockTolerance is how far a stored time may lie ahead before the clock counts as set back.
	clockTolerance = time.Minute
	// maxInterval keeps all intervals within a time.Duration.
	maxInterval = 100 * 366 * 24 * time.Hour
)

// Settings are the arguments of fasti.schedule_backups. All instants in this package are µs since the
// Unix epoch, and 0 means none.
type Settings struct {
	Place        string          `json:"place"`
	Every        schema.Interval `json:"every"`
	Keep         schema.Interval `json:"keep"`
	InitialStart int64           `json:"initial_start,omitzero"`
	Timezone     string          `json:"timezone,omitzero"`
	// ThinAfter is the age from which only one backup of each day stays. If it is nil, all do.
	ThinAfter *schema.Interval `json:"thin_after,omitzero"`
}

// Expiry says which backups a prune removes.
type Expiry struct {
	// Before is the time of the oldest backup that must stay.
	Before time.Time
	// ThinBefore is the time before which one backup of each day is enough, or zero.
	ThinBefore time.Time
}

// Backup describes a complete backup.
type Backup struct {
	ID string `json:"id"`
	// Time is that of the snapshot.
	Time   int64 `json:"time"`
	Tables int   `json:"tables"`
	Rows   int64 `json:"rows"`
	Bytes  int64 `json:"bytes"`
	Added  int64 `json:"added"`
}

// Outcome is what a run has done. Backup is zero if it has written none.
type Outcome struct {
	Node    schema.NodeID `json:"node"`
	Backup  Backup        `json:"backup,omitzero"`
	Removed int           `json:"removed,omitzero"`
}

// Schedule is the stored state.
type Schedule struct {
	Settings
	// Cluster is the ID of the cluster in which the schedule was set. fasti recover copies the record
	// into a cluster with another ID.
	Cluster string `json:"cluster"`
	// Tokens has the last ones that this copy of the cluster has found or left in the place, the newest last.
	Tokens []string `json:"tokens,omitzero"`
	// Requests counts the calls of fasti.request_backup, and Requested is the time of the last one.
	Requests  int64 `json:"requests,omitzero"`
	Requested int64 `json:"requested,omitzero"`
	// Repeats counts how often the run in progress has begun again after an interruption.
	Repeats int `json:"repeats,omitzero"`
	// Status.First is when the place was set.
	Status jobs.Status `json:"status"`
	// Outcomes belong to the runs in Status.History, by their numbers.
	Outcomes map[int64]Outcome `json:"outcomes,omitzero"`
	LastGood Backup            `json:"last_good,omitzero"`
}

// addTokens keeps some earlier tokens too, because the write of one may fail, or arrive late from a former manager.
func (s *Schedule) addTokens(tokens ...string) {
	const maxTokens = 8
	s.Tokens = append(slices.DeleteFunc(s.Tokens, func(t string) bool { return slices.Contains(tokens, t) }), tokens...)
	s.Tokens = s.Tokens[max(0, len(s.Tokens)-maxTokens):]
}

// seconds returns the length of an interval whose months have 30 days.
func seconds(iv schema.Interval) float64 {
	return float64((float64(float64(iv.Months)*30)+float64(iv.Days))*86400) + float64(iv.Micros)/1e6
}

func checkInterval(name string, iv schema.Interval) error {
	if iv.Months < 0 || iv.Days < 0 || iv.Micros < 0 || seconds(iv) < 1 || seconds(iv) > maxInterval.Seconds() {
		return sqlerr.New(sqlerr.InvalidParameterValue, "%s must be between 1 second and 100 years, and have no negative part", name)
	}
	return nil
}

// expiry returns which backups are no longer needed at a time.
func (s *Settings) expiry(now time.Time) Expiry {
	e := Expiry{Before: subtract(now, s.Keep)}
	if s.ThinAfter != nil {
		e.ThinBefore = subtract(now, *s.ThinAfter)
	}
	return e
}

// subtract returns the time that is an interval before now, by the calendar of UTC.
func subtract(now time.Time, iv schema.Interval) time.Time {
	now = now.UTC()
	then := now.AddDate(0, -int(iv.Months), 0)
	if then.Day() != now.Day() { // a month before March 31 is the end of February
		then = then.AddDate(0, 0, -then.Day())
	}
	return then.AddDate(0, 0, -int(iv.Days)).Add(-time.Duration(iv.Micros) * time.Microsecond)
}

// NextStart returns when the next run is due, if none is in progress.
func (s *Schedule) NextStart(zones *value.Zones) int64 {
	p := schema.Policy{
		Every: s.Every, Fixed: true, InitialStart: s.InitialStart, Timezone: s.Timezone, NextStart: s.Requested, NextStartSet: s.Requests,
	}
	next := jobs.NextStart(&p, &s.Status, zones)
	// A run that has failed after its backup is not retried, because that would only add backups.
	if last, _ := s.Status.Last(); s.Status.FailedInARow > 0 && s.Outcomes[last.Number].Backup.ID == "" {
		return min(next, last.Finish+firstRetry.Microseconds()<<min(s.Status.FailedInARow-1, maxDoublings))
	}
	return next
}

// isDue reports whether a manager that has no run in progress must start one.
func (s *Schedule) isDue(now int64, zones *value.Zones) bool {
	return s.Status.Running != 0 || s.NextStart(zones) <= now || s.isAfter(now)
}

// isAfter reports whether the schedule has times that a clock has shown before it was set back to now.
func (s *Schedule) isAfter(now int64) bool {
	last, _ := s.Status.Last()
	return max(last.Finish, s.Status.First, s.Requested) > now+clockTolerance.Microseconds()
}

// rewind makes those times count as now. Otherwise the next run would wait until the clock reaches them again.
func (s *Schedule) rewind(now int64) {
	s.Status.Rewind(now)
	s.Status.First, s.Requested, s.LastGood.Time = min(s.Status.First, now), min(s.Requested, now), min(s.LastGood.Time, now)
}

// pruneTime returns the time from which the next good run counts Keep. After a long outage or a jump
// of the clock, the old backups thus stay for one more run.
func (s *Schedule) pruneTime(now time.Time) time.Time {
	return time.UnixMicro(min(now.UnixMicro(), s.lastGoodOrStart()+int64(2e6*seconds(s.Every))))
}

// lastGoodOrStart returns the time of the last good snapshot, or else when the first is due.
func (s *Schedule) lastGoodOrStart() int64 {
	return cmp.Or(s.LastGood.Time, max(s.Status.First, s.InitialStart))
}

func (s *Schedule) record(run jobs.Run, o Outcome) {
	s.Status.Record(run)
	s.Repeats = 0
	last, _ := s.Status.Last()
	if s.Outcomes == nil {
		s.Outcomes = map[int64]Outcome{}
	}
	s.Outcomes[last.Number] = o
	maps.DeleteFunc(s.Outcomes, func(number int64, _ Outcome) bool {
		return !slices.ContainsFunc(s.Status.History, func(r jobs.Run) bool { return r.Number == number })
	})
}

// Health has the values of the metrics. It is zero without a schedule.
type Health struct {
	// AgeSeconds counts from the last good snapshot, or before the first from when that was due.
	AgeSeconds, IntervalSeconds float64
	IsFailing                   bool
}

// Health describes s, which may be nil.
func (s *Schedule) Health(now time.Time) Health {
	if s == nil {
		return Health{}
	}
	age := now.Sub(time.UnixMicro(s.lastGoodOrStart()))
	return Health{AgeSeconds: max(0, age.Seconds()), IntervalSeconds: seconds(s.Every), IsFailing: s.Status.FailedInARow > 0}
}
