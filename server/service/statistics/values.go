package statistics

import (
	"cmp"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/estimate"
)

// This file finds the common values and the histogram of a column. They come from a small part of the
// sample, for which the values are kept as well as their hashes.

const (
	// maxDetailedRows is the size of that part. It is smaller for a table with many columns.
	maxDetailedRows, maxDetailedValues = 3000, 1 << 17
	// maxValueBytes bounds a value that is kept. Longer ones are seldom common or compared by range.
	maxValueBytes = 128
	// maxCommon bounds the common values of a column, and maxBuckets the buckets of its histogram.
	maxCommon, maxBuckets = 50, 50
)

// detail is a value in the detailed part of a sample.
type detail struct {
	datum vector.Datum
	hash  uint64
	// draw is the random number of its row. The part has the rows whose numbers are below a threshold.
	draw float64
}

// describeValues fills in Common and Histogram. hashes are those of the sample's values, sorted.
func describeValues(v *estimate.Values, t types.ID, details []detail, hashes []uint64) {
	value := func(d *detail) estimate.Value {
		return estimate.Value{Datum: d.datum, Key: string(keys.Append(nil, types.Of(t), d.datum))}
	}
	type counted struct {
		*detail
		rows int
	}
	// A value is common if it is clearly more frequent than the average, or if the list can have all values.
	average := float64(len(hashes)) / max(1, v.Distinct)
	least := max(2, 1.25*average+4*math.Sqrt(average))
	if v.Distinct <= maxCommon {
		least = 1
	}
	var common []counted
	slices.SortFunc(details, func(a, b detail) int { return cmp.Compare(a.hash, b.hash) })
	for i := range details {
		if hash := details[i].hash; i == 0 || details[i-1].hash != hash {
			first, _ := slices.BinarySearch(hashes, hash)
			end, _ := slices.BinarySearch(hashes, hash+1)
			if float64(end-first) >= least {
				common = append(common, counted{&details[i], end - first})
			}
		}
	}
	slices.SortStableFunc(common, func(a, b counted) int { return b.rows - a.rows })
	isCommon := map[uint64]bool{}
	for _, c := range common[:min(len(common), maxCommon)] {
		isCommon[c.hash] = true
		v.Common = append(v.Common, estimate.Frequency{Value: value(c.detail), Share: (1 - v.NullShare) * float64(c.rows) / float64(len(hashes))})
	}
	var rest []estimate.Value
	for i := range details {
		if !isCommon[details[i].hash] {
			rest = append(rest, value(&details[i]))
		}
	}
	slices.SortFunc(rest, func(a, b estimate.Value) int { return cmp.Compare(a.Key, b.Key) })
	if buckets := min(len(rest)-1, maxBuckets); buckets > 0 {
		for i := range buckets + 1 {
			v.Histogram = append(v.Histogram, rest[i*(len(rest)-1)/buckets])
		}
		v.IsEven = v.Common == nil && v.Min < v.Max && isEven(v, t, len(rest))
	}
}

// isEven is the Kolmogorov-Smirnov test of a histogram of so many values against an even spread.
func isEven(v *estimate.Values, t types.ID, values int) bool {
	const criticalValue = 1.95 // one even column in a thousand exceeds it
	for i, bound := range v.Histogram {
		at, ok := estimate.Position(t, bound.Datum)
		distance := math.Abs((at-v.Min)/(v.Max-v.Min) - float64(i)/float64(len(v.Histogram)-1))
		if !ok || distance*math.Sqrt(float64(values)) > criticalValue {
			return false
		}
	}
	return true
}
