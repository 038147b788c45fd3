package seriesindex

import (
	"math"
	"slices"
)

// life is a range around the samples of a series.
type life struct {
	Range
	// witness is the time of an earlier sample that certainly exists, or noWitness. It proves the series for
	// a range that ends before Last.
	witness int64
	// hasLast says that the series still has the sample at Last, and isAmbiguous that it may have several.
	hasLast, isAmbiguous, isNumber bool
	// mayHaveHistograms is false if all samples in the version's range are numbers.
	mayHaveHistograms bool
	value             float64
}

const noWitness = math.MinInt64

var noLife = life{Range: noTimes, witness: noWitness}

// add takes the rows from first to last of a batch, whose times increase.
func (l *life) add(batch *Samples, first, last int, witnessBefore int64) {
	// A witness follows its series in steps that keep it within the last hour.
	const witnessStep = 30 * minute
	times := batch.Times
	if times[first] < witnessBefore {
		n, _ := slices.BinarySearch(times[first:last+1], witnessBefore)
		l.witness = max(l.witness, times[first+n-1])
	} else if l.hasLast && l.witness < l.Last-witnessStep {
		l.witness = l.Last
	}
	for row := first; row <= last && batch.Numbers != nil; row++ {
		l.mayHaveHistograms = l.mayHaveHistograms || !batch.isNumber(row)
	}
	if l.First = min(l.First, times[first]); times[last] >= l.Last {
		// Of the rows that SQL has put into one millisecond, a scan takes the first.
		l.isAmbiguous = l.hasLast && times[last] == l.Last || times[last]%1000 != 0
		l.Last, l.hasLast, l.value, l.isNumber = times[last], true, batch.Values[last], batch.isNumber(last)
	}
}

// pageLives is the number of slots in a lifePage.
const pageLives = 128

// lifePage has the lives of neighbouring slots. Versions share the pages that do not differ, because one write
// mostly has the series of a few targets.
type lifePage struct {
	lives [pageLives]life
	// newest is the greatest Last.
	newest int64
}

func newLifePage() *lifePage {
	p := &lifePage{newest: math.MinInt64}
	for i := range p.lives {
		p.lives[i] = noLife
	}
	return p
}

// life returns the life of a slot, which must not be changed.
func (v *version) life(slot int) *life {
	return &v.pages[uint(slot)/pageLives].lives[uint(slot)%pageLives]
}

// changeLife returns the life of a slot in u.next, for a change that may extend it up to a time.
func (u *update) changeLife(slot int, last int64) *life {
	n := uint(slot) / pageLives
	p := u.next.pages[n]
	if int(n) < len(u.base.pages) && p == u.base.pages[n] {
		p = new(*p)
		u.next.pages[n] = p
	}
	p.newest = max(p.newest, last)
	return &p.lives[uint(slot)%pageLives]
}
