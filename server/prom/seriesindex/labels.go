package seriesindex

import (
	"iter"

	"github.com/dejaq/fasti/sql/value/json"
)

// Labels is the labels of a series as they are stored: a jsonb object of strings.
type Labels []byte

// All returns the names and values. They are not in alphabetical order.
func (l Labels) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		object := json.Value(l)
		if object.Kind() != json.Object {
			return
		}
		for i := range object.Len() {
			if v := object.Elem(i); v.Kind() == json.String && !yield(object.KeyAt(i), v.Bytes()) {
				return
			}
		}
	}
}

// Get returns the value of a label, which is empty if the series does not have it.
func (l Labels) Get(name []byte) []byte {
	if v, ok := json.Value(l).Get(name); ok && v.Kind() == json.String {
		return v.Bytes()
	}
	return nil
}
