package query

import (
	"slices"
	"strings"
	"unsafe"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/dejaq/fasti/server/prom/store"
)

// labelDecoder converts stored labels to Prometheus's form. The series of a selector mostly have the same
// names, so it reuses the names and their order from the previous series.
// The zero value is ready to use.
type labelDecoder struct {
	// pairs has the labels of the last series in their stored order, and order has their indexes by name.
	pairs   []labels.Label
	order   []int
	builder labels.ScratchBuilder
}

func (d *labelDecoder) decode(stored store.Labels) labels.Labels {
	n, hasSameNames := 0, true
	for name, value := range stored.All() {
		if n == len(d.pairs) {
			d.pairs = append(d.pairs, labels.Label{})
		}
		pair := &d.pairs[n]
		if pair.Name != string(name) {
			pair.Name, hasSameNames = string(name), false
		}
		pair.Value = unsafe.String(unsafe.SliceData(value), len(value)) // the builder copies it below
		n++
	}
	if d.pairs = d.pairs[:n]; !hasSameNames || n != len(d.order) {
		d.order = d.order[:0]
		for i := range n {
			d.order = append(d.order, i)
		}
		slices.SortFunc(d.order, func(a, b int) int { return strings.Compare(d.pairs[a].Name, d.pairs[b].Name) })
	}
	d.builder.Reset()
	d.builder.SetUnsafeAdd(true)
	for _, i := range d.order {
		d.builder.Add(d.pairs[i].Name, d.pairs[i].Value)
	}
	return d.builder.Labels()
}
