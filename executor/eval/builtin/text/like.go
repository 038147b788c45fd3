package text

import (
	"bytes"
	"unicode/utf8"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// likePattern is a compiled pattern of LIKE. A pattern without _ is matched by searching for its literal
// parts. The others run likeMatch.
type likePattern struct {
	parts [][]byte // the literal text before, between and after the % signs; nil for likeMatch
	text  []byte   // the pattern
	bytes bool     // over bytea: _ is a byte
}

// compileLike never fails: a bad end shows only when a match gets there.
func compileLike(pattern []byte, overBytes bool) *likePattern {
	p := &likePattern{text: bytes.Clone(pattern), bytes: overBytes}
	parts := [][]byte{nil}
	for i := 0; i < len(pattern); i++ {
		switch pattern[i] {
		case '_':
			return p
		case '%':
			if len(parts) == 1 || parts[len(parts)-1] != nil { // %% is the same as %
				parts = append(parts, nil)
			}
			continue
		case '\\':
			if i++; i == len(pattern) {
				return p
			}
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], pattern[i])
	}
	p.parts = parts
	return p
}

// match reports whether s matches. Errors: 22025.
func (p *likePattern) match(e *kernel.Env, s []byte) (bool, error) {
	switch len(p.parts) {
	case 0:
		return likeMatch(e, s, p.text, p.bytes)
	case 1:
		return bytes.Equal(s, p.parts[0]), nil
	}
	last := len(p.parts) - 1
	s, found := bytes.CutPrefix(s, p.parts[0])
	// Taking the first occurrence of each part leaves the most text for the others.
	for i := 1; found && i < last; i++ {
		_, s, found = bytes.Cut(s, p.parts[i])
	}
	return found && bytes.HasSuffix(s, p.parts[last]), nil
}

// likeMatch matches by going back to the last % only: what an earlier one could
// take, the last can too. Time is at most the product of the lengths.
func likeMatch(e *kernel.Env, s, p []byte, overBytes bool) (bool, error) {
	i, k := 0, 0
	backS, backP := 0, -1 // where to go on after the last %
	for i < len(s) {
		if k < len(p) {
			switch c := p[k]; {
			case c == '%':
				backS, backP = i, k+1
				k++
				continue
			case c == '_':
				if overBytes {
					i++
				} else {
					i += kernel.RuneLen(s[i:])
				}
				k++
				continue
			case c == '\\':
				if k+1 == len(p) {
					return false, sqlerr.New(sqlerr.InvalidEscapeSequence, "LIKE pattern must not end with escape character")
				}
				if s[i] == p[k+1] {
					i++
					k += 2
					continue
				}
			case s[i] == c:
				i++
				k++
				continue
			}
		}
		if backP < 0 {
			return false, nil
		}
		if err := e.Work(i - backS + 1); err != nil {
			return false, err
		}
		if overBytes {
			backS++
		} else {
			backS += kernel.RuneLen(s[backS:])
		}
		i, k = backS, backP
	}
	for k < len(p) && p[k] == '%' {
		k++
	}
	return k == len(p), nil
}

// likeKind says what an operator of the family does.
type likeKind struct {
	not, fold, bytes bool
}

// likeMemo is the pattern compiled last.
type likeMemo struct {
	p      *likePattern
	source []byte
}

func (m *likeMemo) get(e *kernel.Env, pattern []byte, kind likeKind) *likePattern {
	if m.p != nil && bytes.Equal(m.source, pattern) {
		return m.p
	}
	if len(pattern) > kernel.WorkStep { // not worth copies
		if kind.fold {
			e.Buf2 = appendLower(e.Buf2[:0], pattern)
			pattern = e.Buf2
		}
		return &likePattern{text: pattern, bytes: kind.bytes}
	}
	m.source = append(m.source[:0], pattern...)
	if kind.fold {
		e.Buf = appendLower(e.Buf[:0], pattern)
		pattern = e.Buf
	}
	m.p = compileLike(pattern, kind.bytes)
	return m.p
}

// bindLike returns the kernels of a LIKE operator. A constant pattern is compiled
// once, another one as long as it stays the same from row to row.
func bindLike(kind likeKind) func(kernel.Site) kernel.Func {
	return func(kernel.Site) kernel.Func {
		memo := new(likeMemo)
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			return matchLike(e, out, args, rows, kind, memo)
		}
	}
}

func matchLike(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows, kind likeKind, memo *likeMemo) error {
	x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	var p *likePattern
	if y.Mask == 0 {
		p = memo.get(e, y.Get(0), kind)
	}
	for _, i := range rows.Selection() {
		s := x.Get(int(i))
		if y.Mask != 0 {
			p = memo.get(e, y.Get(int(i)), kind)
		}
		if kind.fold {
			e.Buf = e.Buf[:0]
			if err := e.EachChunk(s, func(part []byte) { e.Buf = appendLower(e.Buf, part) }); err != nil {
				return err
			}
			s = e.Buf
		}
		ok, err := p.match(e, s)
		if err != nil {
			return err
		}
		kernel.SetBit(out, int(i), ok != kind.not)
	}
	return nil
}

// likeEscape rewrites a pattern with another escape character, or with none, to
// one with the backslash. A row kernel.
func likeEscape(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	for _, i := range rows.Selection() {
		p, esc := x.Get(int(i)), y.Get(int(i))
		if err := checkEscape(esc); err != nil {
			return err
		}
		at := len(out.Arena)
		var err error
		if out.Arena, err = appendLikeEscape(e, out.Arena, p, esc); err != nil {
			return err
		}
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func checkEscape(esc []byte) error {
	if utf8.RuneCount(esc) > 1 {
		return sqlerr.New(sqlerr.InvalidEscapeSequence, "invalid escape string").
			WithHint("Escape string must be empty or one character.")
	}
	return nil
}

func appendLikeEscape(e *kernel.Env, dst, p, esc []byte) ([]byte, error) {
	if len(esc) == 1 && esc[0] == '\\' {
		return append(dst, p...), nil
	}
	after := false // an escape character came before
	for len(p) > 0 {
		n := kernel.RuneLen(p)
		switch c := p[:n]; {
		case len(esc) > 0 && bytes.Equal(c, esc) && !after:
			dst = append(dst, '\\')
			after = true
		case c[0] == '\\':
			dst = append(dst, '\\')
			if !after {
				dst = append(dst, '\\')
			}
			after = false
		default:
			dst = append(dst, c...)
			after = false
		}
		p = p[n:]
		if err := e.Work(n); err != nil {
			return dst, err
		}
	}
	return dst, nil
}
