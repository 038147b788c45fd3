package seriesindex

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sort"
)

// These end an update, but not its query.
var (
	errTooLarge   = errors.New("the series do not fit into memory")
	errNodeIsFull = errors.New("other work holds the memory of the node")
	errTooSlow    = errors.New("the range has far more samples than expected")
	errRelabeled  = errors.New("a series has other labels than in the dictionary")
)

// update derives the version for a query's snapshot from an earlier one.
type update struct {
	source Source
	// base covers no times if the window has no version that the snapshot can build on.
	base    *version
	covered Range
	// changed has the times of base that must be read again, and added has those that it lacks.
	changed, added []Range
	// mayHaveLost says that any sample may have been dropped, so that no proof of base holds.
	mayHaveLost bool
	// changedSeries is the result of Source.ChangedSeries. Without areSeriesKnown, any may have changed.
	changedSeries  []int64
	areSeriesKnown bool

	// witnessBefore is a time shortly before the end of the query's range.
	witnessBefore int64
	// maxRows bounds the samples that run reads. grow fails unless the window may take so many bytes in all.
	maxRows int64
	grow    func(size int64) error

	rows int64
	next *version
	// joining has the lives of the series that are not members of base.
	joining map[int64]*joiner
	// lastJoiner is the one whose sample was read last.
	lastJoiner *joiner
}

// joiner is a series that becomes a member.
type joiner struct {
	life
	id int64
	// next has followed it in the rows. Each scrape repeats that order, which saves most lookups.
	next *joiner
}

// planUpdate finds the times that have to be read for a version that covers a range.
func planUpdate(ctx context.Context, source Source, base *version, wanted Range) (u *update, err error) {
	u = &update{source: source, base: base, covered: base.covered.union(wanted), areSeriesKnown: true}
	gaps := []Range{wanted}
	if old := base.covered; !old.isEmpty() {
		gaps = []Range{{wanted.First, old.First - 1}, {old.Last + 1, wanted.Last}}
		if u.changed, err = source.ChangedTimes(ctx, old, base.at); err != nil {
			return nil, err
		}
		if u.mayHaveLost = base.shards != source.Shards(); u.mayHaveLost {
			u.changed = append(u.changed, base.lastMinute())
		}
		u.changed = joinClose(u.changed)
	}
	for _, gap := range gaps {
		if gap.isEmpty() {
			continue
		}
		stored, err := source.StoredTimes(ctx, gap)
		if err != nil {
			return nil, err
		}
		u.added = append(u.added, stored...)
	}
	return u, nil
}

// lastMinute returns the times in which the series that are still alive have their last samples.
func (v *version) lastMinute() Range {
	newest := v.covered.First
	for _, p := range v.pages {
		newest = max(newest, p.newest)
	}
	return Range{max(newest-minute, v.covered.First), newest}
}

// joinClose joins ranges with short gaps. Each scrape leaves a range, and each range needs a scan.
func joinClose(ranges []Range) (joined []Range) {
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Compare(a.First, b.First) })
	for _, r := range ranges {
		if last := len(joined) - 1; last >= 0 && r.First-joined[last].Last <= minute {
			joined[last] = joined[last].union(r)
		} else {
			joined = append(joined, r)
		}
	}
	return joined
}

// findChangedSeries completes the plan. It is a step of its own, because it reads rows.
func (u *update) findChangedSeries(ctx context.Context) (err error) {
	if !u.base.covered.isEmpty() {
		u.changedSeries, u.areSeriesKnown, err = u.source.ChangedSeries(ctx, u.base.at)
	}
	return err
}

// isNeedless reports whether base serves the snapshot as it is.
func (u *update) isNeedless() bool {
	return u.covered == u.base.covered && len(u.changed) == 0 && u.areSeriesKnown && len(u.changedSeries) == 0
}

// run sets u.next. The caller must be the only one that updates the window.
func (u *update) run(ctx context.Context) error {
	d := u.base.dictionary
	v := &version{dictionary: d, at: u.source.Timestamp(), shards: u.source.Shards(), covered: u.covered, pages: slices.Clone(u.base.pages)}
	u.next, u.joining, u.lastJoiner = v, map[int64]*joiner{}, new(joiner)
	u.voidProofs()
	for _, r := range slices.Concat(u.changed, u.added) {
		var refusal error
		err := u.source.ScanSamples(ctx, r, func(batch Samples) bool {
			refusal = u.addSamples(batch)
			return refusal == nil
		})
		if err = cmp.Or(err, refusal); err != nil {
			return err
		}
	}
	if err := u.loadLabels(ctx); err != nil {
		return err
	}
	for v.ids, v.labels = d.ids, d.labels; len(v.pages)*pageLives < len(v.ids); {
		v.pages = append(v.pages, newLifePage())
	}
	for id, l := range u.joining {
		*u.changeLife(int(d.slots[id]), l.Last) = l.life
	}
	return nil
}

// voidProofs forgets the samples that may have changed. The scan proves them again if it meets them.
func (u *update) voidProofs() {
	if len(u.changed) == 0 {
		return
	}
	mayHaveChanged := func(t int64) bool {
		i := sort.Search(len(u.changed), func(i int) bool { return u.changed[i].Last >= t })
		return u.mayHaveLost || i < len(u.changed) && u.changed[i].has(t)
	}
	for n, p := range u.base.pages {
		if p.newest < u.changed[0].First && !u.mayHaveLost {
			continue
		}
		for i := range p.lives {
			l, slot := &p.lives[i], n*pageLives+i
			if l.hasLast && mayHaveChanged(l.Last) {
				u.changeLife(slot, l.Last).hasLast = false
			}
			if l.witness != noWitness && mayHaveChanged(l.witness) {
				u.changeLife(slot, l.Last).witness = noWitness
			}
		}
	}
}

// memberSlot returns the slot of a member of base, or -1.
func (u *update) memberSlot(id int64, guess int) int {
	if guess >= len(u.base.ids) || u.base.ids[guess] != id {
		slot, ok := u.base.dictionary.slots[id]
		if guess = int(slot); !ok || guess >= len(u.base.ids) {
			return -1
		}
	}
	if u.base.life(guess).isEmpty() {
		return -1
	}
	return guess
}

func (u *update) joiningLife(id int64) *life {
	j := u.lastJoiner.next
	if j == nil || j.id != id {
		if j = u.joining[id]; j == nil {
			j = &joiner{life: noLife, id: id}
			u.joining[id] = j
		}
		u.lastJoiner.next = j
	}
	u.lastJoiner = j
	return &j.life
}

func (u *update) addSamples(batch Samples) error {
	ids, times, slot := batch.IDs, batch.Times, -1
	for first, last := 0, 0; first < len(ids); first = last + 1 {
		id := ids[first]
		for last = first; last+1 < len(ids) && ids[last+1] == id && times[last+1] > times[last]; {
			last++
		}
		// Both the rows and the slots are mostly in the order of the IDs.
		var l *life
		if slot = u.memberSlot(id, slot+1); slot >= 0 {
			l = u.changeLife(slot, times[last])
		} else {
			l = u.joiningLife(id)
		}
		l.add(&batch, first, last, u.witnessBefore)
	}
	if u.rows += int64(len(ids)); u.rows > u.maxRows {
		return errTooSlow
	}
	return u.grow(u.size())
}

// size returns the memory of the window during the update.
func (u *update) size() int64 {
	const joiningBytes = 96
	return u.base.dictionary.bytes + joiningBytes*int64(len(u.joining))
}

// loadLabels reads the labels of the new members, and of the old ones that may have changed. A new member
// can be in the dictionary already, but with the labels of another snapshot.
func (u *update) loadLabels(ctx context.Context) error {
	const pageSeries = 8192
	d, ids, changed := u.base.dictionary, slices.Collect(maps.Keys(u.joining)), u.changedSeries
	if !u.areSeriesKnown {
		changed = u.base.ids
	}
	for _, id := range changed {
		if u.memberSlot(id, 0) >= 0 {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	for page := range slices.Chunk(slices.Compact(ids), pageSeries) {
		found, size := make(map[int64]Labels, len(page)), u.size()
		var refusal error
		err := u.source.ScanLabels(ctx, page, func(id int64, labels Labels) bool {
			found[id], size = bytes.Clone(labels), size+int64(len(labels))
			refusal = u.grow(size)
			return refusal == nil
		})
		if err = cmp.Or(err, refusal); err != nil {
			return err
		}
		for _, id := range page {
			if !d.add(id, found[id]) {
				return errRelabeled
			}
			if err := u.grow(u.size()); err != nil {
				return err
			}
		}
	}
	return nil
}
