package seriesindex

import (
	"cmp"
	"iter"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// version describes the samples in a range of time at one snapshot. It is immutable.
type version struct {
	dictionary *dictionary
	at         schema.Timestamp
	shards     int64
	covered    Range
	// ids and labels are the dictionary's, as far as this version knows it.
	ids    []int64
	labels []Labels
	// pages has a life for each slot. A series whose life is not empty is a member, and only the labels
	// of members are known to be right at this snapshot.
	pages []*lifePage
}

// View is the series that may have samples in a range of time, at the snapshot of a query.
type View struct {
	version *version
	times   Range
}

// Series is an element of a View. Its Labels must not be changed.
type Series struct {
	ID     int64
	Labels Labels
	// IsProven says that the series certainly has a sample in the view's range.
	IsProven bool
}

// Proves returns Series.IsProven for an ID.
func (v *View) Proves(id int64) bool { return v.isProven(v.lifeOf(id)) }

// LastSample returns the last sample of a series in the view's range, if that is known and is a number.
func (v *View) LastSample(id int64) (at int64, value float64, ok bool) {
	l := v.lifeOf(id)
	return l.Last, l.value, v.hasLastOf(l) && l.isNumber && !l.isAmbiguous
}

// HasHistogram reports whether a series is known to have a native histogram in the view's range.
func (v *View) HasHistogram(id int64) bool {
	l := v.lifeOf(id)
	return v.hasLastOf(l) && !l.isNumber
}

// MayHaveHistograms returns false if all samples of a series in the view's range are numbers.
func (v *View) MayHaveHistograms(id int64) bool { return v.lifeOf(id).mayHaveHistograms }

func (v *View) lifeOf(id int64) *life {
	d := v.version.dictionary
	d.mu.RLock()
	defer d.mu.RUnlock()
	if slot, ok := d.slots[id]; ok && int(slot) < len(v.version.ids) {
		return v.version.life(int(slot))
	}
	return &noLife
}

func (v *View) hasLastOf(l *life) bool { return l.hasLast && v.times.has(l.Last) }
func (v *View) isProven(l *life) bool  { return v.hasLastOf(l) || v.times.has(l.witness) }

// Having returns the series that have all the given labels.
func (v *View) Having(labels map[string]string) iter.Seq[Series] {
	return func(yield func(Series) bool) { v.intersect(v.postingsOf(labels), yield) }
}

// postingsOf returns the slots for each label.
func (v *View) postingsOf(labels map[string]string) [][]int32 {
	d := v.version.dictionary
	d.mu.RLock()
	defer d.mu.RUnlock()
	lists := make([][]int32, 0, len(labels)+1)
	for name, value := range labels {
		lists = append(lists, d.values[name].of(value))
	}
	return lists
}

// intersect yields the series whose slots are in all lists. It walks the shortest and searches the others.
func (v *View) intersect(lists [][]int32, yield func(Series) bool) {
	all := v.version
	offer := func(slot int) bool {
		l := all.life(slot)
		return !l.overlaps(v.times) || all.labels[slot] == nil || yield(Series{all.ids[slot], all.labels[slot], v.isProven(l)})
	}
	if len(lists) == 0 {
		for slot := 0; slot < len(all.ids) && offer(slot); {
			slot++
		}
		return
	}
	// Short lists come first, because they exclude most. The label job often has nearly all series.
	lists = append(make([][]int32, 0, 4), lists...)
	slices.SortFunc(lists, func(a, b []int32) int { return len(a) - len(b) })
candidates:
	for _, slot := range lists[0] {
		if int(slot) >= len(all.ids) {
			return // later versions have added the rest
		}
		for _, list := range lists[1:] {
			if !hasSlot(list, slot) {
				continue candidates
			}
		}
		if !offer(int(slot)) {
			return
		}
	}
}

// hasSlot searches a list that is not empty. Slots are distinct, so in a dense list only a few positions can have one.
func hasSlot(list []int32, slot int32) bool {
	last := len(list) - 1
	if slot < list[0] || slot > list[last] {
		return false
	}
	_, ok := slices.BinarySearch(list[max(0, last-int(list[last]-slot)):min(last, int(slot-list[0]))+1], slot)
	return ok
}

// EachText calls visit with each series that has the given labels, and with its value of the label name.
// If name is empty, the texts are the names of its labels instead. visit returns false if it needs no
// further series for that text, and then mostly gets none.
func (v *View) EachText(having map[string]string, name string, visit func(text string, s Series) bool) {
	d, lists := v.version.dictionary, v.postingsOf(having)
	d.mu.RLock()
	group := &d.names
	if name != "" {
		group = cmp.Or(d.values[name], new(postings))
	}
	texts := group.texts
	d.mu.RUnlock()
	if name != "" && slices.ContainsFunc(lists, func(list []int32) bool { return len(list) <= 4*len(texts) }) {
		// There are so few series that looking at each is faster than an intersection for each value.
		v.intersect(lists, func(s Series) bool {
			visit(string(s.Labels.Get([]byte(name))), s)
			return true
		})
		return
	}
	for _, text := range texts {
		d.mu.RLock()
		holders := group.of(text)
		d.mu.RUnlock()
		v.intersect(append(lists, holders), func(s Series) bool { return visit(text, s) })
	}
}
