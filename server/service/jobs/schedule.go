package jobs

import (
	"cmp"
	"math"
	"time"

	"github.com/dejaq/fasti/executor/eval/builtin/datetime"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/sql/value"
)

// never is later than every instant.
const never = math.MaxInt64

// Restored is the schema.Policy.NextStartSet of a policy that comes from a backup. Its start times
// may be long past, but it waits like a new job, so that the user has time to pause a retention.
const Restored = policy.Restored

// NextStart returns when a job that is neither paused nor running is due, in µs since the Unix
// epoch. The result is 0 for a job without an initial start that the scheduler has not seen yet.
func NextStart(p *schema.Policy, s *Status, zones *value.Zones) int64 {
	if p.NextStartSet == Restored && s.Honored != Restored {
		return max(s.First, cmp.Or(p.NextStart, p.InitialStart))
	}
	if p.NextStart != 0 && p.NextStartSet != s.Honored {
		return p.NextStart
	}
	last, ran := s.Last()
	switch {
	case p.InitialStart != 0 && (!ran || last.Start < p.InitialStart):
		return p.InitialStart
	case !ran:
		return s.First
	}
	zone := time.UTC
	if p.Timezone != "" {
		if z, err := zones.Lookup(p.Timezone); err == nil { // the name was checked when it was stored
			zone = z
		}
	}
	next := shift(last.Finish, p.Every, 1, zone)
	if p.Fixed {
		anchor := p.InitialStart
		if anchor == 0 {
			anchor = s.First
		}
		next = nextSlot(anchor, p.Every, last.Finish, zone)
	}
	if s.FailedInARow > 0 && (p.MaxRetries < 0 || s.FailedInARow <= int64(p.MaxRetries)) {
		next = min(next, shift(last.Finish, p.RetryPeriod, 1, zone))
	}
	return next
}

// nextSlot returns the first anchor + k·every, for k ≥ 0, that is later than after.
func nextSlot(anchor int64, every schema.Interval, after int64, zone *time.Location) int64 {
	// Months and days vary in length, so search for k: first an upper bound, then by bisection.
	low, high := int64(0), int64(1)
	for high < 1<<61 && shift(anchor, every, high, zone) <= after {
		low, high = high, 2*high
	}
	for low < high {
		if k := low + (high-low)/2; shift(anchor, every, k, zone) <= after {
			low = k + 1
		} else {
			high = k
		}
	}
	return shift(anchor, every, low, zone)
}

// shift returns at + k·iv, with months and days on the zone's calendar, or never if that overflows.
// No field of iv is negative.
func shift(at int64, iv schema.Interval, k int64, zone *time.Location) int64 {
	if k > 0 && (int64(max(iv.Months, iv.Days)) > math.MaxInt32/k || iv.Micros > math.MaxInt64/k) {
		return never
	}
	memo := value.NewZoneMemo(zone)
	step := vector.Interval{Months: int32(int64(iv.Months) * k), Days: int32(int64(iv.Days) * k), Micros: iv.Micros * k}
	us, err := datetime.ShiftTimestamp(at-vector.EpochUnixMicro, step, &memo)
	if err != nil || us > never-vector.EpochUnixMicro {
		return never
	}
	return us + vector.EpochUnixMicro
}
