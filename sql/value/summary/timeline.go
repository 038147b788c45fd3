package summary

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Change says that a system has entered a state. An integer state is the result of IntState.
type Change struct {
	Time  int64
	State string
}

// IntState returns the bytes of an integer state, which sort like the integers.
func IntState(n int64) string { return string(binary.BigEndian.AppendUint64(nil, uint64(n)^1<<63)) }

// StateInt is the inverse of IntState.
func StateInt(state string) int64 { return int64(binary.BigEndian.Uint64([]byte(state)) ^ 1<<63) }

// Timeline is the result of state_agg.
type Timeline struct {
	Kind Kind // TextStates or IntStates
	// Changes is in the order of time and not empty. The last state lasts until End.
	Changes []Change
	End     int64
}

// Period returns the time that the state of change i has lasted.
func (t *Timeline) Period(i int) Period {
	if i+1 < len(t.Changes) {
		return Period{t.Changes[i].Time, t.Changes[i+1].Time}
	}
	return Period{t.Changes[i].Time, t.End}
}

// Interpolate extends t to the bounds of its bucket. The bucket begins in the last state of prev, which may be nil.
func (t *Timeline) Interpolate(bucket Period, prev *Timeline) {
	if t.End = max(t.End, bucket.End); prev != nil && bucket.Start < t.Changes[0].Time {
		t.Changes = slices.CompactFunc(append([]Change{{bucket.Start, prev.Changes[len(prev.Changes)-1].State}}, t.Changes...), isSameState)
	}
}

func isSameState(a, b Change) bool { return a.State == b.State }

func (c *coder) change(v *Change) {
	c.int(&v.Time)
	c.text(&v.State)
}

func (t *Timeline) code(c *coder) {
	c.header(&t.Kind)
	c.int(&t.End)
	list(c, &t.Changes, c.change)
}

// DecodeTimeline reads a stateagg.
func DecodeTimeline(b []byte) (t Timeline, err error) {
	c := coder{b: b, reading: true}
	if t.code(&c); !c.complete() || t.Kind != TextStates && t.Kind != IntStates || len(t.Changes) == 0 || !IsFinite(t.End) {
		return t, invalid()
	}
	for i, change := range t.Changes {
		isValid := t.Kind == IntStates && len(change.State) == 8 || t.Kind == TextStates && isText(change.State)
		if !isValid || !IsFinite(change.Time) || t.Period(i).End < change.Time {
			return t, invalid()
		}
	}
	return t, nil
}

// Observations is the state of state_agg and of its rollup. Its input may come in any order.
type Observations struct {
	kind Kind
	seen []Change
	// spans has the times of the summaries in a rollup, which must not overlap.
	spans []Period
	text  int64 // the bytes of the states in seen
	fault fault
}

// Add notes the state at a time.
func (o *Observations) Add(k Kind, time int64, state []byte) {
	if last := len(o.seen) - 1; last >= 0 && o.seen[last].State == string(state) {
		o.add(k, Change{time, o.seen[last].State})
		return
	}
	o.add(k, Change{time, string(state)})
	o.text += int64(len(state))
}

func (o *Observations) add(k Kind, c Change) {
	if o.kind != 0 && o.kind != k {
		o.fault = mixedStates
	}
	o.kind, o.seen = k, append(o.seen, c)
}

// AddInOrder is Add for rows in ascending or descending order of time. It forgets those that repeat a state.
// Two remain at each end of a repetition, because another row at the time of the outer one may replace that.
func (o *Observations) AddInOrder(k Kind, time int64, state []byte) {
	const kept = 4
	if o.Add(k, time, state); len(o.seen) <= kept {
		return
	}
	last := o.seen[len(o.seen)-kept-1:]
	for i := range kept {
		if last[i].Time == last[i+1].Time || last[i].State != last[i+1].State {
			return
		}
	}
	last[2], last[3] = last[3], last[4]
	o.seen = o.seen[:len(o.seen)-1]
}

// AddSummary adds an encoded Timeline.
func (o *Observations) AddSummary(b []byte) error {
	return mergeEncoded(b, DecodeTimeline, func(t *Timeline) {
		for _, c := range append(t.Changes, Change{t.End, t.Changes[len(t.Changes)-1].State}) {
			o.add(t.Kind, c)
		}
		o.spans, o.text = append(o.spans, Period{t.Changes[0].Time, t.End}), o.text+int64(len(b))
	})
}

func (o *Observations) code(c *coder) {
	c.header(&o.kind)
	c.int(&o.fault)
	list(c, &o.seen, c.change)
	list(c, &o.spans, func(p *Period) {
		c.int(&p.Start)
		c.int(&p.End)
	})
}

// AppendState implements State.
func (o *Observations) AppendState(dst []byte) []byte { return appendIf(true, dst, o.code) }

// MergeState implements State.
func (o *Observations) MergeState(b []byte) error {
	var other Observations
	c := coder{b: b, reading: true}
	if other.code(&c); !c.complete() {
		return invalid()
	}
	for _, change := range other.seen {
		o.add(other.kind, change)
	}
	o.spans, o.text, o.fault = append(o.spans, other.spans...), o.text+int64(len(b)), max(o.fault, other.fault)
	return nil
}

// AppendResult implements State. Of several states at one time, the least counts.
func (o *Observations) AppendResult(dst []byte) ([]byte, error) {
	slices.SortFunc(o.spans, func(a, b Period) int { return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.End, b.End)) })
	for i := 1; i < len(o.spans); i++ {
		if o.spans[i].Start < o.spans[i-1].End {
			return nil, faultError(overlap)
		}
	}
	if o.fault != noFault {
		return nil, faultError(o.fault)
	}
	if len(o.seen) == 0 {
		return dst, nil
	}
	seen := slices.Clone(o.seen) // a window goes on adding rows in its own order
	slices.SortFunc(seen, func(a, b Change) int { return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.State, b.State)) })
	t := Timeline{Kind: o.kind, End: seen[len(seen)-1].Time}
	t.Changes = slices.CompactFunc(slices.CompactFunc(seen, func(a, b Change) bool { return a.Time == b.Time }), isSameState)
	return appendIf(true, dst, t.code), nil
}

// Bytes implements State.
func (o *Observations) Bytes() int64 { return 24*int64(cap(o.seen)) + 16*int64(cap(o.spans)) + o.text }
