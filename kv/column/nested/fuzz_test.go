package nested

import (
	"testing"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// Any bytes are an error, or an array or a record all of which can be read.
func FuzzOpen(f *testing.F) {
	for kind, d := range map[vector.Kind]vector.Datum{vector.Int64: vector.IntDatum(7), vector.Bytes: vector.StringDatum("seven")} {
		var b Builder
		b.Reset(kind)
		b.Append(d)
		b.Append(vector.NullDatum)
		f.Add(b.AppendTo(nil))
	}
	f.Add(AppendField(AppendRecord(nil, 1), types.Text, vector.StringDatum("seven")))
	f.Fuzz(func(_ *testing.T, b []byte) {
		if a, err := OpenArray(b); err == nil {
			for i := range a.Len() {
				a.Datum(i)
			}
		}
		r, err := OpenRecord(b)
		for i := 0; err == nil && i < r.Len(); i++ {
			_, _, err = r.Next()
		}
	})
}
