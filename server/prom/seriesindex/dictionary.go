package seriesindex

import (
	"bytes"
	"sync"
)

// These estimate the memory of a series in a dictionary and its versions, of one of its labels, and of a
// distinct text. They leave out the texts themselves.
const seriesBytes, postingBytes, textBytes = 80 + 40*maxVersions, 12, 128

// dictionary numbers the series of a window in the order in which they were added. That number is a slot.
// Its slices only grow, so a reader can go on using one after it has released the lock. Only the query that
// updates the window changes the dictionary, and that query reads it without the lock.
type dictionary struct {
	mu     sync.RWMutex
	ids    []int64
	labels []Labels // nil for an ID that has samples, but no row in prometheus.series
	slots  map[int64]int32
	// names has the series that have each label, and values has those for each value of a label.
	names  postings
	values map[string]*postings
	bytes  int64
}

// postings has the ascending slots of the series for each of some texts.
type postings struct {
	texts []string
	slots map[string]*[]int32
}

// add returns the memory that it has taken.
func (p *postings) add(text []byte, slot int32) (size int64) {
	list := p.slots[string(text)]
	if list == nil {
		if p.slots == nil {
			p.slots = map[string]*[]int32{}
		}
		list, size = new([]int32), textBytes+int64(len(text))
		p.texts = append(p.texts, string(text))
		p.slots[p.texts[len(p.texts)-1]] = list
	}
	*list = append(*list, slot)
	return size
}

// of returns the slots for a text. p may be nil.
func (p *postings) of(text string) []int32 {
	if p != nil {
		if list := p.slots[text]; list != nil {
			return *list
		}
	}
	return nil
}

func newDictionary() *dictionary {
	return &dictionary{slots: map[int64]int32{}, values: map[string]*postings{}}
}

// add adds a series and keeps its labels. It returns false if the series is known with other labels.
func (d *dictionary) add(id int64, labels Labels) bool {
	if slot, isKnown := d.slots[id]; isKnown {
		return bytes.Equal(d.labels[slot], labels)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	slot := int32(len(d.ids))
	d.ids, d.labels, d.slots[id] = append(d.ids, id), append(d.labels, labels), slot
	if d.bytes += seriesBytes + int64(len(labels)); labels == nil {
		return true
	}
	for name, value := range labels.All() {
		values := d.values[string(name)]
		if values == nil {
			values = new(postings)
			d.values[string(name)] = values
			d.bytes += 3*textBytes + int64(len(name))
		}
		d.bytes += postingBytes + d.names.add(name, slot) + values.add(value, slot)
	}
	return true
}
