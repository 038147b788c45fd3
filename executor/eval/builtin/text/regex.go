package text

import (
	"bytes"
	"strings"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/regex"
)

// regexMemo is the expression compiled last.
type regexMemo struct {
	re             *regex.Regexp
	flags          regex.Flags
	pattern, given []byte
}

// get compiles a pattern with the options in flags, nil for none. It is called for each text.
func (m *regexMemo) get(e *kernel.Env, pattern, flags []byte, fold, global bool) (*regex.Regexp, error) {
	if m.re != nil && bytes.Equal(m.pattern, pattern) && bytes.Equal(m.given, flags) {
		m.re.Reset(e) // of the program, or of the compiler that folds
		return m.re, nil
	}
	f, err := regex.ParseFlags(flags, global)
	if err != nil {
		return nil, err
	}
	f.IgnoreCase = f.IgnoreCase || fold
	re, err := regex.Compile(string(pattern), f)
	if err != nil {
		return nil, err
	}
	re.Reset(e)
	m.re, m.flags = re, f
	m.pattern, m.given = append(m.pattern[:0], pattern...), append(m.given[:0], flags...)
	return re, nil
}

// bindMatch returns the kernels of ~ and its relatives.
func bindMatch(not, fold bool) func(kernel.Site) kernel.Func {
	return func(kernel.Site) kernel.Func {
		memo := new(regexMemo)
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
			for _, i := range rows.Selection() {
				re, err := memo.get(e, y.Get(int(i)), nil, fold, false)
				if err != nil {
					return err
				}
				found, err := re.Match(x.Get(int(i)))
				if err != nil {
					return err
				}
				kernel.SetBit(out, int(i), found != not)
			}
			return nil
		}
	}
}

// appendReplacement writes to with \1 … \9 and \& for parts of the match m.
func appendReplacement(dst, s, to []byte, m []int) []byte {
	for i := 0; i < len(to); i++ {
		if to[i] != '\\' || i+1 == len(to) {
			dst = append(dst, to[i])
			continue
		}
		i++
		switch c := to[i]; {
		case c == '&':
			dst = append(dst, s[m[0]:m[1]]...)
		case c >= '1' && c <= '9':
			if k := 2 * int(c-'0'); k < len(m) && m[k] >= 0 {
				dst = append(dst, s[m[k]:m[k+1]]...)
			}
		case c == '\\':
			dst = append(dst, '\\')
		default:
			dst = append(dst, '\\', c)
		}
	}
	return dst
}

// bindExtract returns the kernel of substring(text, pattern), which prefers the
// first group. No match is NULL.
func bindExtract(kernel.Site) kernel.Func {
	memo := new(regexMemo)
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		out.Arena = args[0].Arena
		for _, i := range rows.Selection() {
			re, err := memo.get(e, y.Get(int(i)), nil, false, false)
			if err != nil {
				return err
			}
			m, err := re.Find(x.Get(int(i)), 0)
			if err != nil {
				return err
			}
			k := 0
			if len(m) > 2 {
				k = 2
			}
			if m == nil || m[k] < 0 {
				kernel.SetNull(out, int(i), rows.N)
				continue
			}
			setPart(out, &x, int(i), m[k], m[k+1])
		}
		return nil
	}
}

// similarEscape turns a pattern of SIMILAR TO into a regular expression. A row
// kernel; without a second argument the escape is the backslash.
func similarEscape(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	esc := []byte{'\\'}
	var y kernel.Spans
	if len(args) > 1 {
		y = kernel.SpansOf(args[1])
	}
	for _, i := range rows.Selection() {
		if len(args) > 1 {
			esc = y.Get(int(i))
			if err := checkEscape(esc); err != nil {
				return err
			}
		}
		at := len(out.Arena)
		var err error
		if out.Arena, err = appendSimilar(e, out.Arena, x.Get(int(i)), esc); err != nil {
			return err
		}
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

// appendSimilar writes p as a regular expression: similar_escape_internal. Two
// separators, the escape and a quote, make a group of what is between them.
func appendSimilar(e *kernel.Env, dst, p, esc []byte) ([]byte, error) {
	dst = append(dst, "^(?:"...)
	after, quotes := false, 0
	// depth counts brackets. seen is what of a bracket expression has been: 1 its
	// start, 2 a caret, 3 more; a closing bracket ends it only then.
	depth, seen := 0, 0
	for len(p) > 0 {
		n := kernel.RuneLen(p)
		c := p[:n]
		p = p[n:]
		if err := e.Work(n); err != nil {
			return dst, err
		}
		switch {
		case after && c[0] == '"' && depth == 0:
			switch quotes {
			case 0:
				dst = append(dst, "){1,1}?("...)
			case 1:
				dst = append(dst, "){1,1}(?:"...)
			default:
				return dst, sqlerr.New(sqlerr.InvalidUseOfEscapeCharacter, "SQL regular expression may not contain more than two escape-double-quote separators")
			}
			quotes++
			after = false
		case after:
			dst = append(append(dst, '\\'), c...)
			after, seen = false, 3
		case len(esc) > 0 && bytes.Equal(c, esc):
			after = true
		case depth > 0:
			if c[0] == '\\' {
				dst = append(dst, '\\')
			}
			dst = append(dst, c...)
			switch {
			case c[0] == ']' && seen > 2:
				depth--
			case c[0] == '[':
				depth++
			}
			if seen++; c[0] != '^' {
				seen = 3
			}
		case c[0] == '[':
			dst = append(dst, '[')
			depth, seen = 1, 1
		case c[0] == '%':
			dst = append(dst, ".*"...)
		case c[0] == '_':
			dst = append(dst, '.')
		case c[0] == '(':
			dst = append(dst, "(?:"...)
		case strings.IndexByte(`\.^$`, c[0]) >= 0:
			dst = append(dst, '\\', c[0])
		default:
			dst = append(dst, c...)
		}
	}
	return append(dst, ")$"...), nil
}
