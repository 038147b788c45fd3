package rollup

import (
	"cmp"
	"math"
	"slices"
)

// span is a range of values of a time column. It includes both ends, so that it can include
// infinity and the largest integer. It is empty if from > to.
type span struct{ from, to int64 }

// noSpan returns an empty span.
func noSpan() span { return span{1, 0} }

func (s span) empty() bool { return s.from > s.to }

func (s span) intersect(o span) span { return span{max(s.from, o.from), min(s.to, o.to)} }

// spans is a set of times. Its spans are sorted, not empty, and neither overlap nor touch.
type spans []span

// union returns the times that are in a or in one of more, which may be any spans.
func (a spans) union(more ...span) spans {
	all := slices.DeleteFunc(slices.Concat(a, more), span.empty)
	slices.SortFunc(all, func(x, y span) int { return cmp.Compare(x.from, y.from) })
	var out spans
	for _, s := range all {
		if n := len(out); n > 0 && (out[n-1].to == math.MaxInt64 || s.from <= out[n-1].to+1) {
			out[n-1].to = max(out[n-1].to, s.to)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// minus returns the times of a that are not in b.
func (a spans) minus(b spans) spans {
	var out spans
	for _, s := range a {
		for len(b) > 0 && b[0].to < s.from {
			b = b[1:]
		}
		for _, cut := range b {
			if cut.from > s.to {
				break
			}
			if cut.from > s.from {
				out = append(out, span{s.from, cut.from - 1})
			}
			if cut.to >= s.to {
				s = noSpan()
				break
			}
			s.from = cut.to + 1
		}
		if !s.empty() {
			out = append(out, s)
		}
	}
	return out
}

// contains reports whether a has the time t. It is fastest for times after all spans.
func (a spans) contains(t int64) bool {
	if len(a) == 0 || t > a[len(a)-1].to {
		return false
	}
	i, _ := slices.BinarySearchFunc(a, t, func(s span, t int64) int { return cmp.Compare(s.to, t) })
	return a[i].from <= t
}

// overlaps reports whether a has a time of s.
func (a spans) overlaps(s span) bool {
	i, _ := slices.BinarySearchFunc(a, s.from, func(x span, t int64) int { return cmp.Compare(x.to, t) })
	return i < len(a) && !a[i].intersect(s).empty()
}

// intersect returns the times that are in both a and b.
func (a spans) intersect(b spans) spans { return a.minus(a.minus(b)) }

// aligned returns the union of align(s) for each span s of a.
func (a spans) aligned(align func(span) span) (out spans) {
	for _, s := range a {
		out = append(out, align(s))
	}
	return out.union()
}

// hull returns the shortest span that contains a.
func (a spans) hull() span {
	if len(a) == 0 {
		return noSpan()
	}
	return span{a[0].from, a[len(a)-1].to}
}

// longest returns the n longest spans of a, in order.
func (a spans) longest(n int) spans {
	if len(a) <= n {
		return a
	}
	byLength := slices.Clone(a)
	slices.SortStableFunc(byLength, func(x, y span) int { return cmp.Compare(uint64(y.to-y.from), uint64(x.to-x.from)) })
	return spans(nil).union(byLength[:n]...)
}

// bridged returns at most n spans that contain a, by closing its narrowest gaps.
func (a spans) bridged(n int) spans {
	if len(a) <= n {
		return a
	}
	all := spans{a.hull()}
	return all.minus(all.minus(a).longest(n - 1))
}
