package vector

// Remove takes rows out of v, which owns the memory of its values; at most MaxRows rows are
// left of it. rows are ascending and distinct; row 0 of v has the number first
// among them. It costs little when they are few: what lies
// between them moves as a whole.
func (v *Vector) Remove(first int, rows []uint16) {
	if len(rows) == 0 {
		return
	}
	n := v.Len
	v.Len -= len(rows)
	if v.Nulls != nil && v.Form != Const {
		v.Nulls = removeBits(v.Nulls, n, first, rows)
	}
	switch {
	case v.Form == Const:
	case v.Form == Dict:
		v.Codes = remove(v.Codes, first, rows)
	case v.Form == Scaled:
		v.I64 = remove(v.I64, first, rows)
	case v.Kind == Bool:
		v.Bits = removeBits(v.Bits, n, first, rows)
	case v.Kind == Int32:
		v.I32 = remove(v.I32, first, rows)
	case v.Kind == Int64:
		v.I64 = remove(v.I64, first, rows)
	case v.Kind == Float64:
		v.F64 = remove(v.F64, first, rows)
	case v.Kind == Word128:
		v.W128 = remove(v.W128, first, rows)
	case v.Kind == Bytes:
		v.Spans = remove(v.Spans, first, rows)
	}
}

// runs calls f with the stretches [from, to) of n rows between the removed ones.
func runs(n, first int, removed []uint16, f func(from, to int)) {
	from := 0
	for _, r := range removed {
		f(from, int(r)-first)
		from = int(r) - first + 1
	}
	f(from, n)
}

func remove[T any](s []T, first int, rows []uint16) []T {
	at := 0
	runs(len(s), first, rows, func(from, to int) { at += copy(s[at:], s[from:to]) })
	return s[:at]
}

// removeBits is remove for n bits; those behind the last are zero.
func removeBits(b []uint64, n, first int, rows []uint16) []uint64 {
	var buf [MaxRows / 64]uint64
	out := growBits(buf[:0], n-len(rows))
	at := 0
	runs(n, first, rows, func(from, to int) {
		CopyBits(out, at, b, from, to-from)
		at += to - from
	})
	return append(b[:0], out...)
}
