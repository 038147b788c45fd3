package tso

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// Much goes by the differences of timestamps, so they must go on at the pace of real time when the clock is set
// back. They then differ from dates by an offset. This file keeps that pace, and a record of the offsets.

const (
	// maxStep is the largest step backward for which timestamps stand still. Within a term, half of it begins a new offset.
	maxStep = 5 * time.Second
	// offsetNoise is how much two readings of one offset differ by their rounding.
	offsetNoise = 2 * time.Millisecond
	// MaxAhead is how far timestamps can be ahead of dates without an offset, because of the bound and of bookings.
	MaxAhead = ahead + MaxLead + maxStep
	// observeEvery is how often a busy oracle compares timestamps with dates.
	observeEvery = 100 * time.Millisecond
	// maxEras and maxStops bound the record.
	maxEras, maxStops = 64, 256
	timelineVersion   = 1
)

// Before returns these for a time that has no timestamp. No table has rows at either.
const (
	// Stopped is for a time at which the clock stood still under an earlier leader.
	Stopped schema.Timestamp = iota
	// Ambiguous is for a date that the clock has shown twice or never.
	Ambiguous
)

// Timeline connects an oracle to the dates that clients see, and to the place of its record. Any field may be nil.
type Timeline struct {
	Date func() time.Time
	// Load returns what Save has stored last, or nil.
	Load func(context.Context) ([]byte, error)
	Save func(context.Context, []byte) error
}

// KeepTimeline must be called before the first Now. Without it, dates are those of the oracle's own clock.
func (o *Oracle) KeepTimeline(t Timeline) { o.line.Timeline = t }

// era is a period in which timestamps were ahead of dates by Offset. It lasts until the next one. All times in
// this file are milliseconds, and are those of timestamps unless they are called dates.
type era struct {
	From, Offset int64
	// Leap is how far timestamps have leapt at its start.
	Leap int64 `json:",omitzero"`
	// Resumed is the first timestamp of a term that began with the era, or 0. Any time may have passed before it.
	Resumed schema.Timestamp `json:",omitzero"`
}

// at returns the timestamp of a date by the era's offset. The date may precede the oldest era of the record.
func (e era) at(date int64) schema.Timestamp {
	moment := LastOfMillisecond(time.UnixMilli(date + e.Offset))
	if date+e.Offset >= e.From && moment < e.Resumed {
		return e.Resumed - 1 // the clock has resumed below the last commits of the term before
	}
	return moment
}

// stop is a period in which a booking may have stopped the clock.
type stop struct{ From, To int64 }

// record is stored as JSON in a schema record.
type record struct {
	Eras  []era
	Stops []stop
}

// timeline is the oracle's part of this file.
type timeline struct {
	Timeline
	base time.Time
	// pace is the time at base that the timestamps go by, and observed when observe ran last.
	pace, observed atomic.Int64

	mu sync.Mutex
	record
	// inherited is the time at which the present term began. The marks of lag.go cover the later stops.
	inherited int64
	// resumed is the first timestamp of the term until its first observation. lastPace is the pace at the last one.
	resumed  schema.Timestamp
	lastPace int64
	// saving keeps the saves in order, and isUnsaved says that the last one has failed or is yet to come.
	saving    sync.Mutex
	isUnsaved atomic.Bool
}

func millisOf(ts uint64) int64 { return int64(ts >> schema.LogicalBits) }

// wall returns the first timestamp of the present millisecond.
func (o *Oracle) wall() uint64 {
	t := &o.line
	// The order of these two lines keeps a pause of the process from passing for a step.
	before := time.Since(t.base).Milliseconds()
	now, pace := o.now().UnixMilli(), t.pace.Load()
	switch {
	case now-before < pace-maxStep.Milliseconds():
		now = pace + before
	case now-before > pace+time.Second.Milliseconds(), now-before < pace-time.Second.Milliseconds():
		t.pace.CompareAndSwap(pace, now-time.Since(t.base).Milliseconds())
	}
	if last := t.observed.Load(); before-last >= observeEvery.Milliseconds() && t.observed.CompareAndSwap(last, before) {
		o.observe(now, before)
	}
	return uint64(max(0, now)) << schema.LogicalBits
}

// observe begins a new era if the offset has changed. It was now at so many milliseconds after base.
func (o *Oracle) observe(now, elapsed int64) {
	t, clock := &o.line, o.now
	if t.Date != nil {
		clock = t.Date
	}
	date := clock().UnixMilli()
	offset := now + time.Since(t.base).Milliseconds() - elapsed - date
	if max(offset, -offset) <= maxStep.Milliseconds()/2 {
		offset = 0
	}
	t.mu.Lock()
	if len(t.Eras) == 0 {
		t.Eras = []era{{}}
	}
	ignored := maxStep / 2
	// A clock in doubt goes on from its stored time, so it loses each downtime, however short.
	if t.resumed != 0 && offset != 0 {
		ignored = offsetNoise
	}
	if change := offset - t.Eras[len(t.Eras)-1].Offset; max(change, -change) > ignored.Milliseconds() {
		t.Eras = append(t.Eras[max(0, len(t.Eras)+1-maxEras):], era{now, offset, now - elapsed - t.lastPace, t.resumed})
		t.isUnsaved.Store(true)
	}
	t.resumed, t.lastPace = 0, now-elapsed
	t.mu.Unlock()
	if t.isUnsaved.Swap(false) && o.ctx.Err() == nil {
		o.wg.Go(func() { o.saveTimeline(o.ctx) })
	}
}

// saveTimeline stores the record. A failure only costs the precision of reads of the past after a change of the
// leader, so it fails no commit. The next observation tries again.
func (o *Oracle) saveTimeline(ctx context.Context) {
	t := &o.line
	if t.Save == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	t.saving.Lock()
	defer t.saving.Unlock()
	t.mu.Lock()
	body, err := json.Marshal(t.record)
	t.mu.Unlock()
	if o.group.Serving() == 0 {
		return // the next leader has read the record
	}
	if err != nil || t.Save(ctx, schema.AppendRecord(nil, timelineVersion, func(b []byte) []byte { return append(b, body...) })) != nil {
		t.isUnsaved.Store(true)
	}
}

// resumeTimeline begins a term, whose timestamps are at or above bound.
func (o *Oracle) resumeTimeline(ctx context.Context, bound uint64) error {
	t := &o.line
	var stored record
	if t.Load != nil {
		data, err := t.Load(ctx)
		if err != nil {
			return err
		}
		// A record that cannot be read must not stop all transactions.
		if _, body, err := schema.OpenRecord(data, timelineVersion); err != nil || json.Unmarshal(body, &stored) != nil {
			stored = record{}
		}
	}
	now := o.now().UnixMilli()
	// Timestamps go on from the bound at once, unless they are about to meet the dates there.
	lagsDates := t.Date != nil && t.Date().UnixMilli() > now+MaxAhead.Milliseconds()
	if millisOf(bound) > now+MaxAhead.Milliseconds() || lagsDates && millisOf(bound) > now {
		now = millisOf(bound)
	}
	t.pace.Store(now - time.Since(t.base).Milliseconds())
	t.observed.Store(math.MinInt32)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.record, t.inherited, t.resumed, t.lastPace = stored, now, schema.Timestamp(bound), t.pace.Load()
	if n := len(t.Stops); n > 0 && t.Stops[n-1].To > now { // a crash has left it open
		t.Stops[n-1].To = now
		t.isUnsaved.Store(true)
	}
	return nil
}

// noteStop records whether bookings may be stopping the clock from now on. The record of a stop precedes it, so
// that a crash cannot lose it.
func (o *Oracle) noteStop(ctx context.Context, l *lease) {
	t, now := &o.line, millisOf(o.wall())
	l.mu.Lock()
	isStopping := slices.ContainsFunc(l.bookings, func(b *booking) bool { return !b.isReleased })
	t.mu.Lock()
	l.mu.Unlock()
	n := len(t.Stops)
	isOpen := n > 0 && t.Stops[n-1].To > now
	switch {
	case isOpen && !isStopping:
		t.Stops[n-1].To = now
	case isOpen:
		t.Stops[n-1].To = now + maxAge.Milliseconds()
	case isStopping:
		t.Stops = append(withRoom(t.Stops), stop{now, now + maxAge.Milliseconds()})
	}
	t.mu.Unlock()
	if isOpen || isStopping {
		o.saveTimeline(ctx)
	}
}

// withRoom joins the two stops that are closest to each other, if there is no room for another.
func withRoom(stops []stop) []stop {
	if len(stops) < maxStops {
		return stops
	}
	closest := 1
	for i := 2; i < len(stops); i++ {
		if stops[i].From-stops[i-1].To < stops[closest].From-stops[closest-1].To {
			closest = i
		}
	}
	stops[closest].From = stops[closest-1].From
	return slices.Delete(stops, closest-1, closest)
}

// Ago marks a result of LastOfMillisecond as the present minus an interval. Before then measures that interval
// in the time that has passed, and leaves out the steps of the clock. An earlier release ignores the mark.
func Ago(moment schema.Timestamp) schema.Timestamp { return moment &^ 1 }

// momentOf converts a date in the form of LastOfMillisecond or Ago to the timestamp that the clock stood for
// then. It may return Stopped or Ambiguous. now is the present.
func (t *timeline) momentOf(date schema.Timestamp, now int64) schema.Timestamp {
	t.mu.Lock()
	defer t.mu.Unlock()
	moment := LastOfMillisecond(time.UnixMilli(millisOf(uint64(date))))
	switch {
	case len(t.Eras) <= 1:
	case date == Ago(date):
		moment = t.walkBack(millisOf(uint64(date)))
	default:
		moment = t.findDate(millisOf(uint64(date)), now)
	}
	at := millisOf(uint64(moment))
	if slices.ContainsFunc(t.Stops, func(s stop) bool { return s.From <= at && at < min(s.To, t.inherited) }) {
		return Stopped
	}
	return moment
}

// downtime returns the dates [from, to) before the era i at which no oracle ran. There may be none.
func (t *timeline) downtime(i int) (from, to int64) {
	e := t.Eras[i]
	if to = e.From - e.Offset; e.Resumed == 0 || i == 0 {
		return to, to
	}
	// Resumed is a bound, which was ahead of the timestamps in use. So a small overlap is no step backward.
	if from = millisOf(uint64(e.Resumed)) - t.Eras[i-1].Offset; from-to <= maxStep.Milliseconds() {
		from = min(from, to)
	}
	return from, to
}

// findDate returns the only timestamp that belongs to a date, or Ambiguous.
func (t *timeline) findDate(date, now int64) schema.Timestamp {
	var found, whileOff []schema.Timestamp
	for i, e := range t.Eras {
		end := now + MaxAhead.Milliseconds()
		if i+1 < len(t.Eras) {
			if end = t.Eras[i+1].From; t.Eras[i+1].Resumed != 0 {
				stopped, _ := t.downtime(i + 1)
				end = stopped + e.Offset
			} else {
				end -= t.Eras[i+1].Leap
			}
		}
		if e.From <= date+e.Offset && date+e.Offset < end {
			found = append(found, e.at(date))
		} else if from, to := t.downtime(i); from <= date && date < to {
			whileOff = append(whileOff, e.Resumed-1) // nothing has changed while the node was off
		}
	}
	// A downtime may really be a step of the clock between two terms. So it counts only for dates that no era has shown.
	if len(found) == 0 {
		found = whileOff
	}
	if len(found) != 1 {
		return Ambiguous
	}
	return found[0]
}

// walkBack returns the timestamp of a date by the present clock, which earlier eras may have shown differently.
func (t *timeline) walkBack(date int64) schema.Timestamp {
	i := len(t.Eras) - 1
	for ; i > 0 && date < t.Eras[i].From-t.Eras[i].Offset; i-- {
		e := t.Eras[i]
		switch from, to := t.downtime(i); {
		case e.Resumed == 0:
			date -= e.Leap - (e.Offset - t.Eras[i-1].Offset) // the step of the clock
		case from > to: // it was set back, by at least so much
			date += from - to
		case date >= from:
			return e.Resumed - 1
		}
	}
	return t.Eras[i].at(date)
}
