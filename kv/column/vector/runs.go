package vector

import "slices"

// Heads returns a row for each run of v, which is in Form Runs, in the memory of v.
func (v *Vector) Heads() Vector {
	heads := *v
	heads.Form, heads.Len = Flat, len(v.Ends)
	if v.Dict != nil {
		heads.Form = Dict
	}
	return heads
}

// expand gives each row of v, which is in Form Runs, a value of its own.
func (v *Vector) expand() {
	switch v.Form = Flat; {
	case v.Dict != nil:
		v.Form, v.Codes = Dict, repeat(v.Codes, v.Ends)
	case v.Kind == Int32:
		v.I32 = repeat(v.I32, v.Ends)
	default:
		v.I64 = repeat(v.I64, v.Ends)
	}
}

// repeat makes rows of runs in place, from the last one on.
func repeat[T any](vals []T, ends []uint16) []T {
	n := int(ends[len(ends)-1])
	vals = slices.Grow(vals[:len(ends)], n-len(ends))[:n]
	for i := len(ends) - 1; i > 0; i-- {
		Fill(vals[ends[i-1]:ends[i]], vals[i])
	}
	Fill(vals[:ends[0]], vals[0])
	return vals
}

// Fill sets all of s to x.
func Fill[T any](s []T, x T) {
	for ; len(s) >= 8; s = s[8:] {
		d := (*[8]T)(s)
		d[0], d[1], d[2], d[3], d[4], d[5], d[6], d[7] = x, x, x, x, x, x, x, x
	}
	for i := range s {
		s[i] = x
	}
}
