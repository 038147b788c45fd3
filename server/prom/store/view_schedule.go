package store

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// This file decides when views are updated. A catalog change makes all sessions plan their
// statements again, so metrics that arrive one by one have to share their changes.

const (
	// After a quiet period, a node updates the views updateBurst times without delay, and then once
	// in each updateInterval.
	updateBurst, updateInterval = 10, 30 * time.Second
	// maxPrompt is how many requests in a minute may look for missing views themselves.
	maxPrompt = 10
	// maxViewDelay is how many calls of MaintainViews may pass while more series keep arriving.
	maxViewDelay = 5
	// warnInterval is the least time between two warnings about the limit of views.
	warnInterval = time.Minute
)

// viewState says which series may lack a view or a column. The zero value stands for all series,
// because the node may have stopped before it created their views.
type viewState struct {
	// isBlocked says that the log has the warning of mayCreateViews.
	isBlocked atomic.Bool

	mu sync.Mutex
	// from is the least ID of such a series, or math.MaxInt64.
	from int64
	// isGrowing says that series have arrived since the last MaintainViews, which has waited delay times.
	isGrowing bool
	delay     int
	// prompt counts the requests that have created their own views in minute.
	prompt, minute int64
	// nextUpdate is the earliest time of the next update.
	nextUpdate time.Time
	// hasSkipped says that the limit has left metrics without views. There was still no room at the
	// catalog revision fullAt.
	hasSkipped bool
	fullAt     int64
	warnedAt   time.Time
}

func (v *viewState) markPending(from int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.from, v.isGrowing = min(v.from, from), true
}

func (v *viewState) takePending(now time.Time) (from int64, isDue bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.isGrowing && v.delay < maxViewDelay || now.Before(v.nextUpdate) {
		v.isGrowing, v.delay = false, v.delay+1
		return 0, false
	}
	from, v.from, v.delay = v.from, math.MaxInt64, 0
	return from, from != math.MaxInt64
}

func (v *viewState) allowPrompt(now time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if minute := now.Unix() / 60; minute != v.minute {
		v.minute, v.prompt = minute, 0
	}
	v.prompt++
	return v.prompt <= maxPrompt && !now.Before(v.nextUpdate)
}

// countUpdate follows an update that has changed the catalog.
func (v *viewState) countUpdate(now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	saved := min(max(now.Sub(v.nextUpdate), 0), (updateBurst-1)*updateInterval)
	v.nextUpdate = now.Add(updateInterval - saved)
}

// markSkipped records that the limit has left a metric without a view.
func (v *viewState) markSkipped(now time.Time) (shouldWarn bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.hasSkipped, v.fullAt = true, 0
	if shouldWarn = now.Sub(v.warnedAt) >= warnInterval; shouldWarn {
		v.warnedAt = now
	}
	return shouldWarn
}

// shouldCheckRoom returns true once for each catalog revision while metrics are skipped.
func (v *viewState) shouldCheckRoom(revision int64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	isNew := revision != v.fullAt
	v.fullAt = revision
	return isNew && v.hasSkipped
}

// retrySkipped makes the next update look at all series.
func (v *viewState) retrySkipped() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.from, v.hasSkipped = 0, false
}
