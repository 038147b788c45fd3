package compare

import (
	"bytes"
	"cmp"
	"unicode/utf8"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/base/unicode15"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/json"
)

// The loops below write one bit per row, 64 rows to a word. Each has its
// operation in the body: a method of a type parameter would not be inlined. They
// compare integers, and some also floats with a constant that is not NaN.

func eqVV[T kernel.Integer](d []uint64, a, b []T) {
	b = b[:len(a)]
	for len(a) >= 64 {
		x, y := (*[64]T)(a), (*[64]T)(b)
		var m uint64
		for j := 0; j < 64; j += 4 {
			var b0, b1, b2, b3 uint64
			if x[j] == y[j] {
				b0 = 1
			}
			if x[j+1] == y[j+1] {
				b1 = 2
			}
			if x[j+2] == y[j+2] {
				b2 = 4
			}
			if x[j+3] == y[j+3] {
				b3 = 8
			}
			m |= (b0 | b1 | b2 | b3) << uint(j)
		}
		d[0] = m
		a, b, d = a[64:], b[64:], d[1:]
	}
	if len(a) > 0 {
		var m uint64
		for j, x := range a {
			if x == b[j] {
				m |= 1 << uint(j)
			}
		}
		d[0] = m
	}
}

func ltVV[T kernel.Integer](d []uint64, a, b []T) {
	b = b[:len(a)]
	for len(a) >= 64 {
		x, y := (*[64]T)(a), (*[64]T)(b)
		var m uint64
		for j := 0; j < 64; j += 4 {
			var b0, b1, b2, b3 uint64
			if x[j] < y[j] {
				b0 = 1
			}
			if x[j+1] < y[j+1] {
				b1 = 2
			}
			if x[j+2] < y[j+2] {
				b2 = 4
			}
			if x[j+3] < y[j+3] {
				b3 = 8
			}
			m |= (b0 | b1 | b2 | b3) << uint(j)
		}
		d[0] = m
		a, b, d = a[64:], b[64:], d[1:]
	}
	if len(a) > 0 {
		var m uint64
		for j, x := range a {
			if x < b[j] {
				m |= 1 << uint(j)
			}
		}
		d[0] = m
	}
}

// EqualsConst sets bit i of d to whether a[i] equals c.
func EqualsConst[T kernel.Integer | float64](d []uint64, a []T, c T) {
	for len(a) >= 64 {
		x := (*[64]T)(a)
		var m uint64
		for j := 0; j < 64; j += 4 {
			var b0, b1, b2, b3 uint64
			if x[j] == c {
				b0 = 1
			}
			if x[j+1] == c {
				b1 = 2
			}
			if x[j+2] == c {
				b2 = 4
			}
			if x[j+3] == c {
				b3 = 8
			}
			m |= (b0 | b1 | b2 | b3) << uint(j)
		}
		d[0] = m
		a, d = a[64:], d[1:]
	}
	if len(a) > 0 {
		var m uint64
		for j, x := range a {
			if x == c {
				m |= 1 << uint(j)
			}
		}
		d[0] = m
	}
}

func ltVC[T kernel.Integer | float64](d []uint64, a []T, c T) {
	for len(a) >= 64 {
		x := (*[64]T)(a)
		var m uint64
		for j := 0; j < 64; j += 4 {
			var b0, b1, b2, b3 uint64
			if x[j] < c {
				b0 = 1
			}
			if x[j+1] < c {
				b1 = 2
			}
			if x[j+2] < c {
				b2 = 4
			}
			if x[j+3] < c {
				b3 = 8
			}
			m |= (b0 | b1 | b2 | b3) << uint(j)
		}
		d[0] = m
		a, d = a[64:], d[1:]
	}
	if len(a) > 0 {
		var m uint64
		for j, x := range a {
			if x < c {
				m |= 1 << uint(j)
			}
		}
		d[0] = m
	}
}

func gtVC[T kernel.Integer](d []uint64, a []T, c T) {
	for len(a) >= 64 {
		x := (*[64]T)(a)
		var m uint64
		for j := 0; j < 64; j += 4 {
			var b0, b1, b2, b3 uint64
			if x[j] > c {
				b0 = 1
			}
			if x[j+1] > c {
				b1 = 2
			}
			if x[j+2] > c {
				b2 = 4
			}
			if x[j+3] > c {
				b3 = 8
			}
			m |= (b0 | b1 | b2 | b3) << uint(j)
		}
		d[0] = m
		a, d = a[64:], d[1:]
	}
	if len(a) > 0 {
		var m uint64
		for j, x := range a {
			if x > c {
				m |= 1 << uint(j)
			}
		}
		d[0] = m
	}
}

// Floats: NaN equals NaN and is above all numbers.

func feqVV(d []uint64, a, b []float64) {
	b = b[:len(a)]
	for k := 0; len(a) > 0; k++ {
		n := min(64, len(a))
		var m uint64
		for j, x := range a[:n] {
			if y := b[j]; x == y || x != x && y != y {
				m |= 1 << uint(j)
			}
		}
		d[k] = m
		a, b = a[n:], b[n:]
	}
}

func fltVV(d []uint64, a, b []float64) {
	b = b[:len(a)]
	for k := 0; len(a) > 0; k++ {
		n := min(64, len(a))
		var m uint64
		for j, x := range a[:n] {
			if y := b[j]; x < y || y != y && x == x {
				m |= 1 << uint(j)
			}
		}
		d[k] = m
		a, b = a[n:], b[n:]
	}
}

// fleVC is a <= c: its complement, a > c, holds for NaN.
func fleVC(d []uint64, a []float64, c float64) {
	for len(a) >= 64 {
		x := (*[64]float64)(a)
		var m uint64
		for j := 0; j < 64; j += 4 {
			var b0, b1, b2, b3 uint64
			if x[j] <= c {
				b0 = 1
			}
			if x[j+1] <= c {
				b1 = 2
			}
			if x[j+2] <= c {
				b2 = 4
			}
			if x[j+3] <= c {
				b3 = 8
			}
			m |= (b0 | b1 | b2 | b3) << uint(j)
		}
		d[0] = m
		a, d = a[64:], d[1:]
	}
	if len(a) > 0 {
		var m uint64
		for j, x := range a {
			if x <= c {
				m |= 1 << uint(j)
			}
		}
		d[0] = m
	}
}

// isNaNs sets the bits of NaNs.
func isNaNs(d []uint64, a []float64) {
	for k := 0; len(a) > 0; k++ {
		n := min(64, len(a))
		var m uint64
		for j, x := range a[:n] {
			if x != x {
				m |= 1 << uint(j)
			}
		}
		d[k] = m
		a = a[n:]
	}
}

// Op is one of the six operators.
type Op uint8

// The operators, in the order of Names.
const (
	EQ Op = iota
	NE
	LT
	LE
	GT
	GE
)

// Ints returns the bulk kernel of an operator over integers, dates or
// timestamps.
func Ints[T kernel.Integer](op Op) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		a, b := args[0], args[1]
		x, y := vector.Values[T](a), vector.Values[T](b)
		d := out.Bits
		op := op
		if a.Form == vector.Const && b.Form != vector.Const {
			// c < x is x > c.
			a, b, x, y = b, a, y, x
			op = [...]Op{EQ, NE, GT, GE, LT, LE}[op]
		}
		x = x[:rows.N]
		if b.Form == vector.Const {
			switch op {
			case EQ, NE:
				EqualsConst(d, x, y[0])
			case LT, GE:
				ltVC(d, x, y[0])
			default:
				gtVC(d, x, y[0])
			}
		} else {
			switch op {
			case EQ, NE:
				eqVV(d, x, y)
			case LT, GE:
				ltVV(d, x, y)
			default:
				ltVV(d, y[:rows.N], x)
			}
		}
		if op == NE || op == GE || op == LE {
			vector.NotBits(d)
		}
		return nil
	}
}

// Floats is Ints for floats.
func Floats(op Op) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		a, b := args[0], args[1]
		x, y := a.F64, b.F64
		d := out.Bits
		op := op
		if a.Form == vector.Const && b.Form != vector.Const {
			a, b, x, y = b, a, y, x
			op = [...]Op{EQ, NE, GT, GE, LT, LE}[op]
		}
		x = x[:rows.N]
		not := op == NE || op == GE || op == LE
		switch {
		case b.Form == vector.Const && y[0] != y[0]:
			// Only NaN is not below NaN.
			switch op {
			case EQ, NE:
				isNaNs(d, x)
			case LT, GE:
				isNaNs(d, x)
				not = !not
			default: // nothing is above
				clear(d)
			}
		case b.Form == vector.Const:
			switch op {
			case EQ, NE:
				EqualsConst(d, x, y[0])
			case LT, GE:
				ltVC(d, x, y[0])
			default:
				fleVC(d, x, y[0])
				not = !not
			}
		default:
			switch op {
			case EQ, NE:
				feqVV(d, x, y)
			case LT, GE:
				fltVV(d, x, y)
			default:
				fltVV(d, y[:rows.N], x)
			}
		}
		if not {
			vector.NotBits(d)
		}
		return nil
	}
}

// Holds reports whether the operator holds for values that compare as c.
func (op Op) Holds(c int) bool {
	switch op {
	case EQ:
		return c == 0
	case NE:
		return c != 0
	case LT:
		return c < 0
	case LE:
		return c <= 0
	case GT:
		return c > 0
	}
	return c >= 0
}

// compareBytes is a row kernel over text and bytea: bytewise, as collation "C".
func compareBytes(op Op) kernel.Func {
	if op == EQ || op == NE {
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
			if y.Mask == 0 {
				eqBytesConst(out, &x, y.Get(0), rows, op == EQ)
				return nil
			}
			for _, i := range rows.Selection() {
				kernel.SetBit(out, int(i), string(x.Get(int(i))) == string(y.Get(int(i))) == (op == EQ))
			}
			return nil
		}
	}
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			kernel.SetBit(out, int(i), op.Holds(bytes.Compare(x.Get(int(i)), y.Get(int(i)))))
		}
		return nil
	}
}

// eqBytesConst compares with a constant; most values differ in length already,
// which the span tells.
func eqBytesConst(out *vector.Vector, x *kernel.Spans, c []byte, rows vector.Rows, equal bool) {
	for _, i := range rows.Selection() {
		p := x.Spans[int(i)&x.Mask]
		same := int(p.Len) == len(c) && string(x.Arena[p.Off:p.Off+p.Len]) == string(c)
		kernel.SetBit(out, int(i), same == equal)
	}
}

// Numerics returns the row kernel of an operator over numerics.
func Numerics(op Op) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			c, err := NumericOrder(x.Get(int(i)), y.Get(int(i)))
			if err != nil {
				return err
			}
			kernel.SetBit(out, int(i), op.Holds(c))
		}
		return nil
	}
}

// NumericOrder compares two encoded numerics.
func NumericOrder(a, b []byte) (int, error) {
	if x, s, ok := decimal.DecodeInt64(a); ok {
		if y, t, ok := decimal.DecodeInt64(b); ok && s == t {
			return cmp.Compare(x, y), nil
		}
	}
	x, err := decimal.Decode(a)
	if err != nil {
		return 0, value.NumericError(err)
	}
	y, err := decimal.Decode(b)
	if err != nil {
		return 0, value.NumericError(err)
	}
	return x.Cmp(y), nil
}

// compareWords is a bulk kernel over uuids and intervals.
func compareWords(op Op, order func(a, b [2]uint64) int) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := args[0].W128, args[1].W128
		m, n := kernel.Mask(args[0]), kernel.Mask(args[1])
		for i := range rows.N {
			kernel.SetBit(out, i, op.Holds(order(x[i&m], y[i&n])))
		}
		return nil
	}
}

// compareUUIDs is compareWords with a faster test for equality, by which scans find the rows of a device.
func compareUUIDs(op Op) kernel.Func {
	if op != EQ {
		return compareWords(op, WordOrder)
	}
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := args[0].W128, args[1].W128
		m, n := kernel.Mask(args[0]), kernel.Mask(args[1])
		clear(out.Bits)
		for i := range rows.N {
			if a, b := &x[i&m], &y[i&n]; a[0] == b[0] && a[1] == b[1] {
				kernel.SetBit(out, i, true)
			}
		}
		return nil
	}
}

// WordOrder compares two 128-bit values, such as UUIDs, as unsigned integers.
func WordOrder(a, b [2]uint64) int {
	if a[0] != b[0] {
		return cmp.Compare(a[0], b[0])
	}
	return cmp.Compare(a[1], b[1])
}

// compareBools is a bulk kernel; FALSE is below TRUE.
func compareBools(op Op) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, _ vector.Rows) error {
		a, b := kernel.BoolWordsOf(args[0]), kernel.BoolWordsOf(args[1])
		for k := range out.Bits {
			x, _ := a.Get(k)
			y, _ := b.Get(k)
			switch op {
			case EQ:
				out.Bits[k] = ^(x ^ y)
			case NE:
				out.Bits[k] = x ^ y
			case LT:
				out.Bits[k] = ^x & y
			case LE:
				out.Bits[k] = ^x | y
			case GT:
				out.Bits[k] = x &^ y
			default:
				out.Bits[k] = x | ^y
			}
		}
		return nil
	}
}

// FloatOrder orders floats as PostgreSQL does.
func FloatOrder(a, b float64) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	case a == b:
		return 0
	case a == a:
		return -1
	case b == b:
		return 1
	}
	return 0
}

// IsUnsigned reports whether values of t are OIDs, which have no sign.
func IsUnsigned(t types.Type) bool {
	switch t.ID {
	case types.Int2, types.Int4, types.Date, types.Enum:
		return false
	}
	return vector.KindOf(t) == vector.Int32
}

// orderOf returns how values of a type compare, for kernels that are not hot.
// The rows are not NULL; numerics that do not decode are equal.
func orderOf(t types.Type) func(a *vector.Vector, i int, b *vector.Vector, j int) int {
	switch vector.KindOf(t) {
	case vector.Bool:
		return func(a *vector.Vector, i int, b *vector.Vector, j int) int {
			return int(kernel.BoolToInt(a.Bool(i))) - int(kernel.BoolToInt(b.Bool(j)))
		}
	case vector.Int32, vector.Int64:
		if IsUnsigned(t) {
			return func(a *vector.Vector, i int, b *vector.Vector, j int) int {
				return cmp.Compare(uint32(a.Int(i)), uint32(b.Int(j)))
			}
		}
		return func(a *vector.Vector, i int, b *vector.Vector, j int) int { return cmp.Compare(a.Int(i), b.Int(j)) }
	case vector.Float64:
		return func(a *vector.Vector, i int, b *vector.Vector, j int) int { return FloatOrder(a.Float(i), b.Float(j)) }
	case vector.Word128:
		if t.ID == types.Interval {
			return func(a *vector.Vector, i int, b *vector.Vector, j int) int {
				return compareInterval(a.Word(i), b.Word(j))
			}
		}
		return func(a *vector.Vector, i int, b *vector.Vector, j int) int { return WordOrder(a.Word(i), b.Word(j)) }
	}
	if t.ID == types.Numeric {
		return func(a *vector.Vector, i int, b *vector.Vector, j int) int {
			c, _ := NumericOrder(a.Bytes(i), b.Bytes(j))
			return c
		}
	}
	if t.ID == types.Citext {
		return func(a *vector.Vector, i int, b *vector.Vector, j int) int { return citextOrder(a.Bytes(i), b.Bytes(j)) }
	}
	if t.ID == types.Bpchar {
		return func(a *vector.Vector, i int, b *vector.Vector, j int) int {
			return bytes.Compare(TrimPadding(a.Bytes(i)), TrimPadding(b.Bytes(j)))
		}
	}
	if t.ID == types.JSONB || t.ID == types.NumRange || keys.IsNested(t) {
		var x, y []byte
		return func(a *vector.Vector, i int, b *vector.Vector, j int) int {
			if bytes.Equal(a.Bytes(i), b.Bytes(j)) {
				return 0
			}
			x, y = json.AppendKey(x[:0], t, a.Bytes(i), nil), json.AppendKey(y[:0], t, b.Bytes(j), nil)
			return bytes.Compare(x, y)
		}
	}
	return func(a *vector.Vector, i int, b *vector.Vector, j int) int {
		return bytes.Compare(a.Bytes(i), b.Bytes(j))
	}
}

// Extreme returns the row kernel of GREATEST or LEAST, which ignore NULL arguments.
func Extreme(t types.Type, greatest bool) kernel.Func {
	order := orderOf(t)
	sign := -1
	if greatest {
		sign = 1
	}
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			i := int(i)
			var best *vector.Vector
			for _, a := range args {
				if !a.IsNull(i) && (best == nil || order(a, i, best, i)*sign > 0) {
					best = a
				}
			}
			if best == nil {
				kernel.SetNull(out, i, rows.N)
				continue
			}
			copyRow(out, best, i)
		}
		return nil
	}
}

// copyRow copies the value of row i.
func copyRow(out, a *vector.Vector, i int) {
	k := i & kernel.Mask(a)
	switch out.Kind {
	case vector.Bool:
		kernel.SetBit(out, i, a.Bool(i))
	case vector.Int32:
		out.I32[i] = a.I32[k]
	case vector.Int64:
		out.I64[i] = a.I64[k]
	case vector.Float64:
		out.F64[i] = a.F64[k]
	case vector.Word128:
		out.W128[i] = a.W128[k]
	case vector.Bytes:
		at := len(out.Arena)
		out.Arena = append(out.Arena, a.Bytes(i)...)
		kernel.EndValue(out, i, at)
	}
}

// TrimPadding removes trailing spaces, which char(n) ignores in comparisons and in its cast to
// text.
func TrimPadding(s []byte) []byte {
	n := len(s)
	for n > 0 && s[n-1] == ' ' {
		n--
	}
	return s[:n]
}

// compareBpchars is a row kernel.
func compareBpchars(op Op) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			kernel.SetBit(out, int(i), op.Holds(bytes.Compare(TrimPadding(x.Get(int(i))), TrimPadding(y.Get(int(i))))))
		}
		return nil
	}
}

// citextOrder compares the lower cases of two strings without making them.
func citextOrder(a, b []byte) int {
	for len(a) > 0 && len(b) > 0 {
		x, n := utf8.DecodeRune(a)
		y, m := utf8.DecodeRune(b)
		if order := int(unicode15.ToLower(x) - unicode15.ToLower(y)); order != 0 {
			return cmp.Compare(order, 0)
		}
		a, b = a[n:], b[m:]
	}
	return cmp.Compare(len(a), len(b))
}

func compareCitexts(op Op) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			kernel.SetBit(out, int(i), op.Holds(citextOrder(x.Get(int(i)), y.Get(int(i)))))
		}
		return nil
	}
}
