package tochar

import (
	"strings"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// numberReader is the state of NUM_processor in formatting.c of PostgreSQL 15
// when it reads a number.
type numberReader struct {
	*NumberFormat
	in        string
	at        int    // next byte of in
	sign      byte   // ' ' until one was read
	digits    []byte // digits and point read
	pre, post int    // digits read
	point     bool
}

func (r *numberReader) end() bool { return r.at >= len(r.in) }

// next returns the next byte, 0 at the end.
func (r *numberReader) next() byte {
	if r.end() {
		return 0
	}
	return r.in[r.at]
}

// skipRune passes a character.
func (r *numberReader) skipRune() { r.at += runeLen(r.in[r.at:]) }

// skipText passes up to n characters that no number has.
func (r *numberReader) skipText(n int) {
	for ; n > 0 && !r.end() && strings.IndexByte("0123456789.,+-", r.in[r.at]) < 0; n-- {
		r.skipRune()
	}
}

// read reads the number in the form that numeric takes.
func (r *numberReader) read() (string, error) {
	g := &r.flags
	switch {
	case g.sci:
		return "", sqlerr.New(sqlerr.FeatureNotSupported, `"EEEE" not supported for input`)
	case g.roman:
		return "", sqlerr.New(sqlerr.FeatureNotSupported, `"RN" not supported for input`)
	}
	r.sign = ' '
	for _, n := range r.nodes {
		if r.end() {
			break
		}
		switch n.word {
		case "":
			for range []rune(n.text) {
				if r.end() {
					break
				}
				r.skipRune()
			}
		case "9", "0", ".", "D":
			r.place(n.word)
			r.at++
		case ",", "G":
			if !g.fill && r.next() == ',' {
				r.at++
			}
		case "L":
			r.skipText(1)
		case "TH":
			if !g.decimal {
				r.skipText(2)
			}
		case "MI":
			r.anchored("-")
		case "PL":
			r.anchored("+")
		case "SG":
			r.anchored("+-")
		}
	}
	if n := len(r.digits); n > 0 && r.digits[n-1] == '.' {
		r.digits = r.digits[:n-1]
	}
	return string(r.sign) + string(r.digits), nil
}

// anchored reads a sign at its place, which other text may fill.
func (r *numberReader) anchored(signs string) {
	if strings.IndexByte(signs, r.in[r.at]) >= 0 {
		r.sign = r.in[r.at]
		r.at++
		return
	}
	r.skipText(1)
}

func isDigit(c byte) bool { return c-'0' < 10 }

// place reads for one digit or the point, leaving at on the last byte that it
// took: NUM_numpart_from_char.
func (r *numberReader) place(word string) {
	g := &r.flags
	if r.next() == ' ' {
		r.at++
	}
	if r.end() {
		return
	}
	if r.sign == ' ' && (word == "0" || word == "9") && r.pre+r.post == 0 {
		switch c := r.next(); {
		case c == '-' || c == '+':
			r.sign = c
			r.at++
		case c == '<' && g.bracket && !(g.lsign && r.lsign == signBefore):
			r.sign = '-'
			r.at++
		}
	}
	if r.end() {
		return
	}
	taken := false
	switch c := r.next(); {
	case isDigit(c):
		if r.point && r.post == r.NumberFormat.post {
			return
		}
		r.digits = append(r.digits, c)
		if r.point {
			r.post++
		} else {
			r.pre++
		}
		taken = true
	case g.decimal && !r.point && c == '.':
		r.digits = append(r.digits, c)
		r.point, taken = true, true
	}
	if r.sign != ' ' || r.pre+r.post == 0 {
		return
	}
	// A sign behind the last digit.
	switch {
	case g.lsign && taken && r.at+1 < len(r.in) && !isDigit(r.in[r.at+1]):
		if c := r.in[r.at+1]; c == '-' || c == '+' {
			r.sign = c
			r.at++
		}
	case !taken && !g.lsign && (g.plus || g.minus):
		if c := r.next(); c == '-' || c == '+' {
			r.sign = c
		}
	}
}

// Read returns the number that text has in this format.
func (f *NumberFormat) Read(text string, s *value.Settings) (d decimal.Decimal, err error) {
	r := numberReader{NumberFormat: f, in: text}
	digits, err := r.read()
	if err != nil {
		return d, err
	}
	datum, err := value.Parse(types.NumericPS(f.pre+f.multi+r.post, r.post), digits, s)
	if err != nil {
		return d, err
	}
	d, err = decimal.Decode(datum.S)
	if err == nil && f.multi > 0 {
		var unit decimal.Decimal
		if unit, err = decimal.FromInt64(10).Power(decimal.FromInt64(-int64(f.multi))); err == nil {
			d, err = d.Mul(unit)
		}
	}
	if err != nil {
		return d, value.NumericError(err)
	}
	return d, nil
}
