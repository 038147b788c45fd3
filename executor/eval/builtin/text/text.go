package text

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/base/unicode15"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Text is UTF-8; lengths and positions in SQL are characters. Bytes that are no
// UTF-8 cannot get in, but nothing here relies on it.

// runeCount returns the characters of s, which are the bytes that begin one.
func runeCount(s []byte) int {
	n := len(s)
	for ; len(s) >= 8; s = s[8:] {
		n -= inner(s)
	}
	for _, c := range s {
		if !utf8.RuneStart(c) {
			n--
		}
	}
	return n
}

// inner counts those of the first eight bytes that begin no character: 10xxxxxx.
func inner(s []byte) int {
	x := binary.LittleEndian.Uint64(s)
	return bits.OnesCount64(x >> 7 &^ (x >> 6) & 0x0101010101010101)
}

// skipRunes returns the bytes of the first n characters of s, all for less.
func skipRunes(s []byte, n int) int {
	if n <= 0 {
		return 0
	}
	i := 0
	for ; n > 8 && i+8 <= len(s); i += 8 {
		n -= 8 - inner(s[i:])
	}
	for ; i < len(s); i++ {
		if utf8.RuneStart(s[i]) {
			if n--; n < 0 {
				return i
			}
		}
	}
	return len(s)
}

// Adapters that make kernels of functions over one value.

// fitRows is after how many values textToText asks whether they fit: after each
// costs a tenth of upper.
const fitRows = 16

// textToText is a row kernel that appends results about as long as the arguments, which
// are short or f is fast.
func textToText(f func(dst, s []byte) []byte) kernel.Func {
	return longToText(f, func(_ *kernel.Env, out *vector.Vector, s []byte) error {
		out.Arena = f(out.Arena, s)
		return nil
	})
}

// mapText is textToText of an f that maps each character alone.
func mapText(f func(dst, s []byte) []byte) kernel.Func {
	return longToText(f, func(e *kernel.Env, out *vector.Vector, s []byte) error {
		if err := e.Reserve(out, len(s)); err != nil {
			return err
		}
		return e.EachChunk(s, func(part []byte) { out.Arena = f(out.Arena, part) })
	})
}

// longToText is textToText of an f that has a second form, long, for texts of more than
// kernel.WorkStep bytes.
func longToText(f func(dst, s []byte) []byte, long func(e *kernel.Env, out *vector.Vector, s []byte) error) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for sel := rows.Selection(); len(sel) > 0; {
			part := sel[:min(fitRows, len(sel))]
			sel = sel[len(part):]
			at := 0
			for _, i := range part {
				s := x.Get(int(i))
				at = len(out.Arena)
				if len(s) <= kernel.WorkStep {
					out.Arena = f(out.Arena, s)
				} else if err := long(e, out, s); err != nil {
					return err
				}
				kernel.EndValue(out, int(i), at)
			}
			if err := e.CheckSize(out, at); err != nil {
				return err
			}
		}
		return nil
	}
}

// textToInt is a row kernel of a number that depends on a text.
func textToInt(f func(s []byte) int) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			out.I32[i] = int32(f(x.Get(int(i))))
		}
		return nil
	}
}

// part is a row kernel whose result is the stretch [from, to) of the text.
func part(f func(s []byte) (from, to int)) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		out.Arena = args[0].Arena
		for _, i := range rows.Selection() {
			from, to := f(x.Get(int(i)))
			setPart(out, &x, int(i), from, to)
		}
		return nil
	}
}

func setPart(out *vector.Vector, x *kernel.Spans, i, from, to int) {
	p := x.Spans[i&x.Mask]
	out.Spans[i] = vector.Span{Off: p.Off + uint32(from), Len: uint32(to - from)}
}

// partInt is part with an integer argument.
func partInt(f func(s []byte, n int) (from, to int)) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		m := kernel.Mask(args[1])
		out.Arena = args[0].Arena
		for _, i := range rows.Selection() {
			from, to := f(x.Get(int(i)), int(args[1].I32[int(i)&m]))
			setPart(out, &x, int(i), from, to)
		}
		return nil
	}
}

// partText is part with a text argument.
func partText(f func(e *kernel.Env, s, t []byte) (from, to int, err error)) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		out.Arena = args[0].Arena
		for _, i := range rows.Selection() {
			from, to, err := f(e, x.Get(int(i)), y.Get(int(i)))
			if err != nil {
				return err
			}
			setPart(out, &x, int(i), from, to)
		}
		return nil
	}
}

// textsToText binds a row kernel over texts that appends results; bound says how
// many bytes it appends at most.
func textsToText(bound func(args [][]byte) int, f func(e *kernel.Env, dst []byte, args [][]byte) ([]byte, error)) func(kernel.Site) kernel.Func {
	return func(kernel.Site) kernel.Func {
		var in []kernel.Spans
		var vals [][]byte
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			in, vals = in[:0], vals[:0]
			for _, a := range args {
				in = append(in, kernel.SpansOf(a))
				vals = append(vals, nil)
			}
			for _, i := range rows.Selection() {
				for k := range in {
					vals[k] = in[k].Get(int(i))
				}
				if err := e.Reserve(out, bound(vals)); err != nil {
					return err
				}
				at := len(out.Arena)
				var err error
				if out.Arena, err = f(e, out.Arena, vals); err != nil {
					return err
				}
				kernel.EndValue(out, int(i), at)
			}
			return nil
		}
	}
}

// joinTexts is || of texts, byteas or bits: a row kernel.
func joinTexts(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	for _, i := range rows.Selection() {
		a, b := x.Get(int(i)), y.Get(int(i))
		if err := e.Reserve(out, len(a)+len(b)); err != nil {
			return err
		}
		at := len(out.Arena)
		out.Arena = append(append(out.Arena, a...), b...)
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

// isASCII reports whether s has no byte above 127.
func isASCII(s []byte) bool {
	for _, c := range s {
		if c >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

func appendLower(dst, s []byte) []byte {
	if isASCII(s) {
		return appendOtherCase(dst, s, 'A')
	}
	return appendMapped(dst, s, unicode15.ToLower)
}

func appendUpper(dst, s []byte) []byte {
	if isASCII(s) {
		return appendOtherCase(dst, s, 'a')
	}
	return appendMapped(dst, s, unicode15.ToUpper)
}

func appendMapped(dst, s []byte, f func(rune) rune) []byte {
	for len(s) > 0 {
		r, n := utf8.DecodeRune(s)
		dst = utf8.AppendRune(dst, f(r))
		s = s[n:]
	}
	return dst
}

// appendInitcap writes the first letter of each word upper, the others lower.
func appendInitcap(dst, s []byte) []byte {
	dst, _ = appendWords(dst, s, false)
	return dst
}

func longInitcap(e *kernel.Env, out *vector.Vector, s []byte) error {
	if err := e.Reserve(out, len(s)); err != nil {
		return err
	}
	word := false
	return e.EachChunk(s, func(part []byte) { out.Arena, word = appendWords(out.Arena, part, word) })
}

// appendWords is appendInitcap of a part of a text; word says that it begins within a word,
// and the result that it ends so.
func appendWords(dst, s []byte, word bool) ([]byte, bool) {
	for len(s) > 0 {
		r, n := utf8.DecodeRune(s)
		if word {
			r = unicode15.ToLower(r)
		} else {
			r = unicode15.ToUpper(r)
		}
		word = unicode15.IsLetterOrDigit(r)
		dst = utf8.AppendRune(dst, r)
		s = s[n:]
	}
	return dst, word
}

func longReverse(e *kernel.Env, out *vector.Vector, s []byte) error {
	if err := e.Reserve(out, len(s)); err != nil {
		return err
	}
	for len(s) > 0 {
		_, n := utf8.DecodeLastRune(s)
		out.Arena = append(out.Arena, s[len(s)-n:]...)
		s = s[:len(s)-n]
		if err := e.Work(n); err != nil {
			return err
		}
	}
	return nil
}

func appendReverse(dst, s []byte) []byte {
	for len(s) > 0 {
		_, n := utf8.DecodeLastRune(s)
		dst = append(dst, s[len(s)-n:]...)
		s = s[:len(s)-n]
	}
	return dst
}

// leftPart and rightPart take n characters, or all but -n.
func leftPart(s []byte, n int) (int, int) {
	if n < 0 {
		n = max(0, runeCount(s)+n)
	}
	return 0, skipRunes(s, n)
}

func rightPart(s []byte, n int) (int, int) {
	if n == math.MinInt32 {
		return 0, len(s) // as PostgreSQL, where it has no opposite
	}
	if n < 0 {
		return skipRunes(s, -n), len(s)
	}
	return skipRunes(s, max(0, runeCount(s)-n)), len(s)
}

// fromPart is substr(s, start), counted from 1.
func fromPart(s []byte, start int) (int, int) { return skipRunes(s, max(start, 1)-1), len(s) }

// bytesFrom is fromPart of bytea.
func bytesFrom(s []byte, start int) (int, int) {
	return min(max(start, 1)-1, len(s)), len(s)
}

// substr is substr(s, start, count); skip counts characters, or bytes.
func substr(skip func(s []byte, n int) int) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		m, n := kernel.Mask(args[1]), kernel.Mask(args[2])
		out.Arena = args[0].Arena
		for _, i := range rows.Selection() {
			start, count := int(args[1].I32[int(i)&m]), int(args[2].I32[int(i)&n])
			if count < 0 {
				return sqlerr.New(sqlerr.SubstringError, "negative substring length not allowed")
			}
			s := x.Get(int(i))
			end := start + count // exclusive; int holds it
			start = max(start, 1)
			from := skip(s, start-1)
			to := from
			if end > start {
				to += skip(s[from:], end-start)
			}
			setPart(out, &x, int(i), from, to)
		}
		return nil
	}
}

func skipBytes(s []byte, n int) int { return min(n, len(s)) }

// trimSet is trim of the characters in set at the ends that are asked for.
func trimSet(left, right bool) func(e *kernel.Env, s, set []byte) (int, int, error) {
	return func(e *kernel.Env, s, set []byte) (from, to int, err error) {
		to = len(s)
		for left && from < to && err == nil {
			n := kernel.RuneLen(s[from:to])
			if !hasRune(set, s[from:from+n]) {
				break
			}
			from += n
			err = e.Work(1 + len(set)/searchRate)
		}
		for right && from < to && err == nil {
			_, n := utf8.DecodeLastRune(s[from:to])
			if !hasRune(set, s[to-n:to]) {
				break
			}
			to -= n
			err = e.Work(1 + len(set)/searchRate)
		}
		return from, to, err
	}
}

// searchRate is how many bytes bytes.IndexByte searches in the time that other work on one takes.
const searchRate = 16

// hasRune reports whether the character c is in set.
func hasRune(set, c []byte) bool {
	if len(c) == 1 {
		return bytes.IndexByte(set, c[0]) >= 0
	}
	return bytes.Contains(set, c) // UTF-8: no character begins inside another
}

// trimBytes is trimSet of bytea.
func trimBytes(left, right bool) func(e *kernel.Env, s, set []byte) (int, int, error) {
	return func(e *kernel.Env, s, set []byte) (from, to int, err error) {
		to = len(s)
		for left && from < to && err == nil && bytes.IndexByte(set, s[from]) >= 0 {
			from++
			err = e.Work(1 + len(set)/searchRate)
		}
		for right && from < to && err == nil && bytes.IndexByte(set, s[to-1]) >= 0 {
			to--
			err = e.Work(1 + len(set)/searchRate)
		}
		return from, to, err
	}
}

// trimBlanks is trimSet of the blank.
func trimBlanks(left, right bool) func(s []byte) (int, int) {
	return func(s []byte) (int, int) {
		from, to := 0, len(s)
		for left && from < to && s[from] == ' ' {
			from++
		}
		for right && from < to && s[to-1] == ' ' {
			to--
		}
		return from, to
	}
}

// textsToInt is a row kernel of a number over two texts.
func textsToInt(f func(s, t []byte) int) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			out.I32[i] = int32(f(x.Get(int(i)), y.Get(int(i))))
		}
		return nil
	}
}

// positionOf is the first place of t in s in characters from 1, 0 for none.
func positionOf(s, t []byte) int {
	i := bytes.Index(s, t)
	if i < 0 {
		return 0
	}
	return runeCount(s[:i]) + 1
}

func startsWith(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	for _, i := range rows.Selection() {
		kernel.SetBit(out, int(i), bytes.HasPrefix(x.Get(int(i)), y.Get(int(i))))
	}
	return nil
}

// pad is lpad or rpad; without a third argument the fill is a blank.
func pad(left bool) kernel.Func {
	blank := []byte{' '}
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		m := kernel.Mask(args[1])
		var y kernel.Spans
		if len(args) > 2 {
			y = kernel.SpansOf(args[2])
		}
		for _, i := range rows.Selection() {
			s, n, fill := x.Get(int(i)), max(0, int(args[1].I32[int(i)&m])), blank
			if len(args) > 2 {
				fill = y.Get(int(i))
			}
			have := runeCount(s)
			missing := max(0, n-have)
			if len(fill) == 0 {
				missing = 0
			}
			if missing > kernel.MaxValueSize/utf8.UTFMax {
				return kernel.TooLarge()
			}
			if err := e.Reserve(out, len(s)+fillSize(fill, missing)); err != nil {
				return err
			}
			at := len(out.Arena)
			if !left {
				out.Arena = append(out.Arena, s[:skipRunes(s, n)]...)
			}
			step := missing
			if missing > kernel.WorkStep { // whole fills at a time
				n := runeCount(fill)
				step = (kernel.WorkStep/n + 1) * n
			}
			for missing > 0 {
				part := min(missing, step)
				out.Arena = appendFill(out.Arena, fill, part)
				if err := e.Work(part); err != nil {
					return err
				}
				missing -= part
			}
			if left {
				out.Arena = append(out.Arena, s[:skipRunes(s, n)]...)
			}
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}

// fillSize is about how many bytes n characters of fill have, no fewer.
func fillSize(fill []byte, n int) int {
	if n == 0 {
		return 0
	}
	return (n/runeCount(fill) + 1) * len(fill)
}

// appendFill appends n characters of fill, over and over.
func appendFill(dst, fill []byte, n int) []byte {
	if n <= 0 {
		return dst
	}
	// Whole repetitions are appended by doubling what is there already.
	runes, start := runeCount(fill), len(dst)
	if end := start + n/runes*len(fill); end > start {
		for dst = append(dst, fill...); len(dst) < end; {
			dst = append(dst, dst[start:start+min(len(dst)-start, end-len(dst))]...)
		}
	}
	for range n % runes {
		k := kernel.RuneLen(fill)
		dst, fill = append(dst, fill[:k]...), fill[k:]
	}
	return dst
}

func repeat(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	m := kernel.Mask(args[1])
	for _, i := range rows.Selection() {
		s, n := x.Get(int(i)), max(0, int(args[1].I32[int(i)&m]))
		if err := e.Reserve(out, len(s)*n); err != nil {
			return err
		}
		at := len(out.Arena)
		if total := len(s) * n; total > 0 {
			out.Arena = append(slices.Grow(out.Arena, total), s...)
			unit := len(s)
			for have := len(s); have < total; have = len(out.Arena) - at {
				if unit < kernel.WorkStep {
					unit = have // twice as much each time
				}
				out.Arena = append(out.Arena, out.Arena[at:at+min(unit, total-have)]...)
				if err := e.Work(unit); err != nil {
					return err
				}
			}
		}
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func appendReplace(e *kernel.Env, dst []byte, args [][]byte) ([]byte, error) {
	s, from, to := args[0], args[1], args[2]
	if len(from) == 0 {
		return append(dst, s...), nil
	}
	for {
		i := bytes.Index(s, from)
		if i < 0 {
			return append(dst, s...), nil
		}
		if err := e.Work(i + len(from) + len(to)); err != nil {
			return dst, err
		}
		dst = append(append(dst, s[:i]...), to...)
		s = s[i+len(from):]
	}
}

// replaceBound is what replace gives at most.
func replaceBound(args [][]byte) int {
	s, from, to := args[0], args[1], args[2]
	if len(from) == 0 || len(to) <= len(from) {
		return len(s)
	}
	return len(s) + bytes.Count(s, from)*(len(to)-len(from))
}

func appendTranslate(e *kernel.Env, dst []byte, args [][]byte) ([]byte, error) {
	s, from, to := args[0], args[1], args[2]
	for len(s) > 0 {
		n := kernel.RuneLen(s)
		c := s[:n]
		s = s[n:]
		at := -1
		for f, k := from, 0; len(f) > 0; k++ {
			m := kernel.RuneLen(f)
			if bytes.Equal(f[:m], c) {
				at = k
				break
			}
			f = f[m:]
			if err := e.Work(1); err != nil {
				return dst, err
			}
		}
		if err := e.Work(n); err != nil {
			return dst, err
		}
		if at < 0 {
			dst = append(dst, c...)
			continue
		}
		t := to[skipRunes(to, at):]
		if len(t) > 0 {
			dst = append(dst, t[:kernel.RuneLen(t)]...)
		}
	}
	return dst, nil
}

// sumOf bounds results that repeat their arguments at most times.
func sumOf(times int) func(args [][]byte) int {
	return func(args [][]byte) int {
		n := 0
		for _, a := range args {
			n += len(a)
		}
		return n * times
	}
}

// overlay replaces count characters from start on; count is that of the new text
// without a fourth argument.
func overlay(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	m := kernel.Mask(args[2])
	for _, i := range rows.Selection() {
		s, t, start := x.Get(int(i)), y.Get(int(i)), int(args[2].I32[int(i)&m])
		count := runeCount(t)
		if len(args) > 3 {
			count = int(args[3].I32[int(i)&kernel.Mask(args[3])])
		}
		if start <= 0 {
			return sqlerr.New(sqlerr.SubstringError, "negative substring length not allowed")
		}
		if start+count > math.MaxInt32 {
			return kernel.OutOfRange(types.Int4)
		}
		if err := e.Reserve(out, 2*len(s)+len(t)); err != nil {
			return err
		}
		at := len(out.Arena)
		out.Arena = append(append(out.Arena, s[:skipRunes(s, start-1)]...), t...)
		from, _ := fromPart(s, start+count)
		out.Arena = append(out.Arena, s[from:]...)
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

// splitPart is split_part(s, delimiter, n); n below 0 counts from the end.
func splitPart(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	m := kernel.Mask(args[2])
	out.Arena = args[0].Arena
	for _, i := range rows.Selection() {
		s, d, n := x.Get(int(i)), y.Get(int(i)), int(args[2].I32[int(i)&m])
		if n == 0 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "field position must not be zero")
		}
		from, to, err := fieldOf(e, s, d, n)
		if err != nil {
			return err
		}
		setPart(out, &x, int(i), from, to)
	}
	return nil
}

func fieldOf(e *kernel.Env, s, d []byte, n int) (from, to int, err error) {
	if len(d) == 0 {
		if n == 1 || n == -1 {
			return 0, len(s), nil
		}
		return 0, 0, nil
	}
	if n < 0 {
		end := len(s)
		for {
			i := bytes.LastIndex(s[:end], d)
			switch {
			case n == -1 && i < 0:
				return 0, end, nil
			case n == -1:
				return i + len(d), end, nil
			case i < 0:
				return 0, 0, nil
			}
			if err := e.Work(end - i); err != nil {
				return 0, 0, err
			}
			end = i
			n++
		}
	}
	for {
		i := bytes.Index(s[from:], d)
		switch {
		case n == 1 && i < 0:
			return from, len(s), nil
		case n == 1:
			return from, from + i, nil
		case i < 0:
			return 0, 0, nil
		}
		if err := e.Work(i + len(d)); err != nil {
			return 0, 0, err
		}
		from += i + len(d)
		n--
	}
}

// ascii is the code point of the first character, 0 of the empty text.
func ascii(s []byte) int {
	if len(s) == 0 {
		return 0
	}
	r, _ := utf8.DecodeRune(s)
	return int(r)
}

func chr(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, i := range rows.Selection() {
		c := args[0].I32[i]
		switch {
		case c < 0:
			return sqlerr.New(sqlerr.InvalidParameterValue, "character number must be positive")
		case c == 0:
			return sqlerr.New(sqlerr.ProgramLimitExceeded, "null character not permitted")
		case c > unicode.MaxRune:
			return sqlerr.New(sqlerr.ProgramLimitExceeded, "requested character too large for encoding: %d", c)
		case !utf8.ValidRune(c):
			return sqlerr.New(sqlerr.ProgramLimitExceeded, "requested character not valid for encoding: %d", c)
		}
		at := len(out.Arena)
		out.Arena = utf8.AppendRune(out.Arena, c)
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

// appendOtherCase appends the ASCII string s, with the other case for the 26 letters from first on.
func appendOtherCase(dst, s []byte, first byte) []byte {
	const ones, caseBit = 0x0101010101010101, 'a' - 'A'
	for ; len(s) >= 8; s = s[8:] {
		// No byte has its top bit set, so the sums do not carry. They set the top bit of the bytes
		// that are at least first, and of those that are beyond the last letter.
		w := binary.LittleEndian.Uint64(s)
		letters := (w + ones*uint64(0x80-first)) &^ (w + ones*uint64(0x80-first-26)) & (ones * 0x80)
		dst = binary.LittleEndian.AppendUint64(dst, w^letters/(0x80/caseBit))
	}
	for _, c := range s {
		if c-first < 26 {
			c ^= caseBit
		}
		dst = append(dst, c)
	}
	return dst
}
