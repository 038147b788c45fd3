package summary

import (
	"cmp"
	"math"
	"slices"
)

// Points is the result and the state of lttb. Its input may come in any order.
type Points struct {
	All []Point
	// Resolution is how many points the result may have. It is 0 in a result and in a rollup, which keep all.
	Resolution int64
}

func (p *Points) code(c *coder) {
	c.expect(Timevector)
	c.int(&p.Resolution)
	list(c, &p.All, func(point *Point) { c.points(point) })
}

// DecodePoints reads a timevector.
func DecodePoints(b []byte) (p Points, err error) {
	c := coder{b: b, reading: true}
	p.code(&c)
	if !c.complete() || p.Resolution != 0 && p.Resolution < MinResolution || slices.ContainsFunc(p.All, func(p Point) bool { return !IsFinite(p.Time) }) {
		return p, invalid()
	}
	return p, nil
}

// AppendState implements State.
func (p *Points) AppendState(dst []byte) []byte { return appendIf(len(p.All) > 0, dst, p.code) }

// MergeState adds a state or a summary.
func (p *Points) MergeState(b []byte) error {
	return mergeEncoded(b, DecodePoints, func(o *Points) { p.All, p.Resolution = append(p.All, o.All...), max(p.Resolution, o.Resolution) })
}

// AppendResult implements State.
func (p *Points) AppendResult(dst []byte) ([]byte, error) {
	slices.SortFunc(p.All, func(a, b Point) int {
		if a.Time != b.Time {
			return cmp.Compare(a.Time, b.Time)
		}
		return cmp.Compare(a.Value, b.Value)
	})
	result := Points{All: p.All}
	if p.Resolution != 0 && p.Resolution < int64(len(p.All)) {
		result.All = largestTriangles(p.All, int(p.Resolution))
	}
	return result.AppendState(dst), nil
}

// Bytes implements State.
func (p *Points) Bytes() int64 { return 16 * int64(cap(p.All)) }

// MinResolution leaves room for one point between the first and the last.
const MinResolution = 3

// largestTriangles chooses n of more points, by Largest-Triangle-Three-Buckets (Steinarsson, 2013). It keeps the
// first and the last, and divides the others into buckets. From each it takes the point that makes the largest
// triangle with the previous choice and the centre of the next bucket.
func largestTriangles(points []Point, n int) []Point {
	width := float64(len(points)-2) / float64(n-2)
	bucket := func(i int) []Point {
		return points[int(float64(i)*width)+1 : min(int(float64(i+1)*width)+1, len(points))]
	}
	chosen := append(make([]Point, 0, n), points[0])
	for i := range n - 2 {
		// Coordinates are relative to the previous choice.
		from, next := chosen[i], bucket(i+1)
		var x, y float64
		for _, p := range next {
			x, y = x+Micros(from.Time, p.Time), y+(p.Value-from.Value)
		}
		x, y = x/float64(len(next)), y/float64(len(next))
		best, largest := bucket(i)[0], -1.0
		for _, p := range bucket(i) {
			if area := math.Abs(float64(x*(p.Value-from.Value)) - float64(y*Micros(from.Time, p.Time))); area > largest {
				best, largest = p, area
			}
		}
		chosen = append(chosen, best)
	}
	return append(chosen, points[len(points)-1])
}
