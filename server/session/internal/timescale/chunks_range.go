package timescale

import (
	"fmt"
	"math"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// timeRange is [from, before), in µs as a time column counts them.
type timeRange struct{ from, before int64 }

// rangeArguments reads two optional arguments as bounds on the time column of t.
func rangeArguments(q *op.Context, c *ddl.Call, t *schema.Table, from, before string) (r timeRange, err error) {
	r = timeRange{math.MinInt64, math.MaxInt64}
	if c.Given(before) {
		r.before, err = chunkBound(q, t, c.Arg(before))
	}
	if err == nil && c.Given(from) {
		r.from, err = chunkBound(q, t, c.Arg(from))
	}
	if err == nil && c.Given(before) && c.Given(from) && r.from >= r.before {
		err = sqlerr.New(sqlerr.InvalidParameterValue, "invalid time range").WithHint("The start of the time range must be before the end.")
	}
	return r, err
}

func selectsByCreation(c *ddl.Call) bool {
	return c.Given("created_before") || c.Given("created_after")
}

// selectedRanges returns the ranges whose slices a call of show_chunks or drop_chunks selects, in order.
func selectedRanges(r Session, q *op.Context, c *ddl.Call, t *schema.Table) ([]timeRange, error) {
	switch {
	case !selectsByCreation(c):
		times, err := rangeArguments(q, c, t, "newer_than", "older_than")
		return []timeRange{times}, err
	case c.Given("older_than") || c.Given("newer_than"):
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, `cannot specify "older_than" or "newer_than" together with "created_before" or "created_after"`)
	case !t.FixedOrigin:
		return nil, sqlerr.NotSupported("selecting the chunks of \"%s\" by their creation", t.Name).
			WithDetail("Creation times are recorded only after create_hypertable, or with the option origin.")
	}
	clock := &schema.Table{Columns: []schema.Column{{Type: types.Of(types.Timestamptz)}}}
	wanted, err := rangeArguments(q, c, clock, "created_after", "created_before")
	if err != nil {
		return nil, err
	}
	shards := r.Engine.DB.Retention.List(t, math.MinInt64, math.MaxInt64)
	times, err := r.Engine.Cluster.CreationTimes(q.Go, t)
	if err != nil {
		return nil, r.Translate(err)
	}
	// A range reaches from one slice that stays to the next, because a continuous aggregate gives up
	// only the buckets that lie wholly within it. The last one ends with its slices: later times are still written.
	var ranges []timeRange
	from, isOpen, isInDoubt := int64(math.MinInt64), false, false
	for _, id := range shards {
		created, end := times.Of(id.Start), t.SliceEnd(id.Start)
		earliest, latest := created.Earliest-vector.EpochUnixMicro, created.Latest-vector.EpochUnixMicro
		isWanted := earliest >= wanted.from && latest < wanted.before
		switch {
		case isWanted && isOpen:
			ranges[len(ranges)-1].before = end
		case isWanted:
			ranges = append(ranges, timeRange{from, end})
		default:
			if isOpen {
				ranges[len(ranges)-1].before = min(id.Start, math.MaxInt64-1) // the slice of infinity ends where it starts
			}
			from, isInDoubt = end, isInDoubt || latest >= wanted.from && earliest < wanted.before
		}
		isOpen = isWanted
	}
	if isInDoubt {
		r.Notice(&sqlerr.Error{
			Severity: "NOTICE", Code: sqlerr.SuccessfulCompletion,
			Message: fmt.Sprintf("leaving out chunks of \"%s\" whose creation time is not known precisely enough", t.Name),
		})
	}
	return ranges, nil
}
