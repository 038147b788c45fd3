package wire

import (
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
)

// Datum appends a value of any kind.
func (w *Writer) Datum(d vector.Datum) {
	w.Bool(d.Null)
	w.Int(d.I)
	w.Uint(math.Float64bits(d.F))
	w.Uint(d.W[0])
	w.Uint(d.W[1])
	w.String(d.S)
}

// Datum reads what Writer.Datum has appended.
func (r *Reader) Datum() vector.Datum {
	return vector.Datum{Null: r.Bool(), I: r.Int(), F: math.Float64frombits(r.Uint()), W: [2]uint64{r.Uint(), r.Uint()}, S: r.String()}
}
