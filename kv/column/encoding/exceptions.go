package encoding

import (
	"encoding/binary"
	"math"
	"sort"

	"github.com/dejaq/fasti/kv/column/vector"
)

const (
	// exceptionLen is the bytes of an exception: its row, its bits.
	exceptionLen = 2 + 8
	// exceptionsRare says how many rows a chunk has for each exception at least.
	exceptionsRare = 16
	// exceptionSample is how many floats choose the exponent of decimals with exceptions.
	exceptionSample = 64
)

// except is decimals for floats of which a few are none, as NaN, -0 or a third: it sets exponent, vals
// and exceptions. It reports false, and sets no exceptions, when those would be too many.
func (e *Encoder) except(vals []float64) bool {
	// The sample decides, and the search ends early where it is of no use.
	stride, fewest := max(1, len(vals)/exceptionSample), 2*exceptionSample/exceptionsRare
	exponent := -1
	for x, unit := range vector.FloatUnits[:vector.FloatScale+1] {
		n := 0
		for i := 0; i < len(vals) && n < fewest; i += stride {
			if !decimals(vals[i:i+1], e.vals[i:], unit) {
				n++
			}
		}
		if n < fewest {
			exponent, fewest = x, n
		}
	}
	if exponent < 0 {
		return false
	}
	unit := vector.FloatUnits[exponent]
	for from := 0; from < len(vals); from += blockLen {
		to := min(from+blockLen, len(vals))
		if decimals(vals[from:to], e.vals[from:], unit) {
			continue
		}
		for i := from; i < to; i++ {
			if !decimals(vals[i:i+1], e.vals[i:], unit) {
				e.exceptions = append(e.exceptions, uint16(i))
			}
		}
		if len(e.exceptions)*exceptionsRare > len(vals) {
			e.exceptions = e.exceptions[:0]
			return false
		}
	}
	// Their slots repeat a neighbour, as those under NULL do.
	first := 0
	for first < len(e.exceptions) && int(e.exceptions[first]) == first {
		first++
	}
	for _, row := range e.exceptions {
		e.vals[row] = e.vals[max(int(row)-1, first)]
	}
	e.exponent = byte(exponent)
	return true
}

// exceptions are those of a chunk as it has them.
type exceptions []byte

func (x exceptions) row(i int) int { return int(binary.LittleEndian.Uint16(x[i*exceptionLen:])) }

// valid reports whether the rows rise, and are below so many.
func (x exceptions) valid(rows int) bool {
	for i := len(x)/exceptionLen - 1; i >= 0; i-- {
		if x.row(i) >= rows {
			return false
		}
		rows = x.row(i)
	}
	return true
}

// within returns those of rows [from, to).
func (x exceptions) within(from, to int) exceptions {
	if len(x) == 0 {
		return nil
	}
	at := func(row int) int {
		return exceptionLen * sort.Search(len(x)/exceptionLen, func(i int) bool { return x.row(i) >= row })
	}
	return x[at(from):at(to)]
}

// patch puts them into dst, the floats of rows from on.
func (x exceptions) patch(dst []float64, from int) {
	for x = x.within(from, from+len(dst)); len(x) > 0; x = x[exceptionLen:] {
		dst[x.row(0)-from] = math.Float64frombits(binary.LittleEndian.Uint64(x[2:]))
	}
}
