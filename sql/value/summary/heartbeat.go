package summary

import (
	"cmp"
	"slices"
	"sort"
)

// Period is the times from Start up to, but not including, End.
type Period struct{ Start, End int64 }

// Within returns the part of p that lies in o. Its End is not after its Start if there is none.
func (p Period) Within(o Period) Period { return Period{max(p.Start, o.Start), min(p.End, o.End)} }

// Heartbeats is the result and the state of heartbeat_agg. They merge in any order. The zero value is empty.
type Heartbeats struct {
	// Covered is the time about which the summary knows.
	Covered Period
	// live has the periods that heartbeats vouch for. The last may end after Covered, and then counts
	// in a rollup or an interpolation. The first settled of them are in order, with gaps between them.
	live    []Period
	settled int
}

// Add notes that the system was live for a period, which begins within covered.
func (h *Heartbeats) Add(covered, live Period) {
	h.cover(covered)
	h.add(live)
}

func (h *Heartbeats) isEmpty() bool { return h.Covered == Period{} }

func (h *Heartbeats) cover(p Period) {
	if h.isEmpty() {
		h.Covered = p
	}
	h.Covered = Period{min(h.Covered.Start, p.Start), max(h.Covered.End, p.End)}
}

func (h *Heartbeats) add(p Period) {
	const leastUnsettled = 64
	if p.Start >= p.End {
		return
	}
	if last := len(h.live) - 1; last >= 0 && h.live[last].Start <= p.Start && p.Start <= h.live[last].End {
		h.live[last].End = max(h.live[last].End, p.End)
		return
	}
	if h.live = append(h.live, p); len(h.live) > 2*h.settled+leastUnsettled {
		h.settle()
	}
}

// settle sorts the periods, and joins those that touch.
func (h *Heartbeats) settle() {
	slices.SortFunc(h.live, func(a, b Period) int { return cmp.Compare(a.Start, b.Start) })
	all := h.live
	h.live, h.settled = all[:0], len(all)
	for _, p := range all {
		h.add(p)
	}
	h.settled = len(h.live)
}

// Merge adds the heartbeats of o. The time between the two counts as dead.
func (h *Heartbeats) Merge(o *Heartbeats) {
	h.cover(o.Covered)
	for _, p := range o.live {
		h.add(p)
	}
}

// Continue lets the last heartbeat of an earlier summary vouch for the beginning of h.
func (h *Heartbeats) Continue(earlier *Heartbeats) {
	if last := len(earlier.live) - 1; last >= 0 {
		h.live = slices.Clone(h.live) // a copy of h may share it
		h.add(Period{max(h.Covered.Start, earlier.live[last].Start), earlier.live[last].End})
		h.settle()
	}
}

// Trim narrows h to a part of the time that it covers.
func (h *Heartbeats) Trim(p Period) {
	h.Covered = p
	h.live = h.Live()
}

// Live returns the covered periods in which the system was live, in order.
func (h *Heartbeats) Live() (live []Period) {
	for _, p := range h.live {
		if p = p.Within(h.Covered); p.Start < p.End {
			live = append(live, p)
		}
	}
	return live
}

// IsLive reports whether a time lies in one of the periods that Live returns.
func (h *Heartbeats) IsLive(time int64) bool {
	ended := sort.Search(len(h.live), func(i int) bool { return h.live[i].End > time })
	return ended < len(h.live) && max(h.live[ended].Start, h.Covered.Start) <= time && time < h.Covered.End
}

// Dead returns the other covered periods.
func (h *Heartbeats) Dead() (dead []Period) {
	from := h.Covered.Start
	for _, p := range append(h.Live(), Period{Start: h.Covered.End}) {
		if from < p.Start {
			dead = append(dead, Period{from, p.Start})
		}
		from = p.End
	}
	return dead
}

func (h *Heartbeats) code(c *coder) {
	period := func(p *Period) {
		c.int(&p.Start)
		c.int(&p.End)
	}
	c.expect(Heartbeat)
	period(&h.Covered)
	list(c, &h.live, period)
}

// DecodeHeartbeats reads a heartbeatagg.
func DecodeHeartbeats(b []byte) (h Heartbeats, err error) {
	c := coder{b: b, reading: true}
	if h.code(&c); !c.complete() || !IsFinite(h.Covered.Start) || !IsFinite(h.Covered.End) || h.Covered.Start >= h.Covered.End {
		return h, invalid()
	}
	for i, p := range h.live {
		if p.Start >= p.End || i > 0 && p.Start <= h.live[i-1].End {
			return h, invalid()
		}
	}
	return h, nil
}

// AppendState appends the summary, or nothing if there were no rows.
func (h *Heartbeats) AppendState(dst []byte) []byte {
	h.settle()
	return appendIf(!h.isEmpty(), dst, h.code)
}

// MergeState adds a state or a summary.
func (h *Heartbeats) MergeState(b []byte) error { return mergeEncoded(b, DecodeHeartbeats, h.Merge) }

// AppendResult implements State.
func (h *Heartbeats) AppendResult(dst []byte) ([]byte, error) { return h.AppendState(dst), nil }

// Bytes implements State.
func (h *Heartbeats) Bytes() int64 { return 16 * int64(cap(h.live)) }
