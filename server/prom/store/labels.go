package store

import (
	"bytes"
	"iter"

	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/prom/seriesindex"
	"github.com/dejaq/fasti/sql/value/json"
)

// Labels is the labels of a series as they are stored.
type Labels = seriesindex.Labels

func hasKey(l Labels, key sample.Key) bool {
	n := 0
	for name, value := range key.All() {
		if n++; !bytes.Equal(l.Get(name), value) {
			return false
		}
	}
	return n == json.Value(l).Len()
}

func appendLabels[T string | []byte](dst []byte, b *json.Builder, labels iter.Seq2[T, T]) ([]byte, error) {
	b.Reset()
	b.BeginObject()
	for name, value := range labels {
		b.Key([]byte(name))
		b.String([]byte(value))
	}
	b.End()
	return b.Append(dst)
}
