package nested

import (
	"encoding/binary"

	"github.com/dejaq/fasti/kv/column/vector"
)

// loanMark begins a value that stands for a lent array. No encoded array begins with it.
const loanMark = "\xff"

// Loans holds arrays that an expression reads where they are. The expression gets a short value in
// place of each, so that the array is neither encoded nor copied into a vector. Only functions that
// call Open understand such a value.
type Loans []Array

// Lend adds an array, and returns the value that stands for it.
func (l *Loans) Lend(a *Array) vector.Datum {
	*l = append(*l, *a)
	return vector.StringDatum(string(binary.AppendUvarint([]byte(loanMark), uint64(len(*l)-1))))
}

// Open is OpenArray for a value that may have come from Lend.
func (l *Loans) Open(b []byte) (Array, error) {
	if len(b) == 0 || b[0] != loanMark[0] {
		return OpenArray(b)
	}
	i, size := binary.Uvarint(b[1:])
	if size <= 0 || i >= uint64(len(*l)) {
		return Array{}, ErrCorrupt
	}
	return (*l)[i], nil
}
