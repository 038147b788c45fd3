package regex

import (
	"bytes"
	"errors"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// Flags are the options of a regular expression. The letters are PostgreSQL's.
type Flags struct {
	IgnoreCase        bool // i
	NewlineSensitive  bool // n: both of the next two
	LineAnchors       bool // w: ^ and $ match at line ends
	DotStopsAtNewline bool // p: . and [^x] do not match a newline
	Literal           bool // q: the pattern is plain text
	Expanded          bool // x: white space and comments in the pattern are ignored
	Global            bool // g: the caller wants all matches; matching itself ignores it
}

// ParseFlags reads the flags argument of the regexp functions. The flag g is valid only if global
// is set.
func ParseFlags(s []byte, global bool) (f Flags, err error) {
	for len(s) > 0 {
		_, n := utf8.DecodeRune(s)
		switch s[0] {
		case 'g':
			if !global {
				return f, InvalidFlag(s[:n])
			}
			f.Global = true
		case 'b', 'e':
			return f, sqlerr.NotSupported("regular expression option %q", string(s[:1]))
		case 'i':
			f.IgnoreCase = true
		case 'c':
			f.IgnoreCase = false
		case 'm', 'n':
			f.NewlineSensitive, f.LineAnchors, f.DotStopsAtNewline = true, false, false
		case 's':
			f.NewlineSensitive, f.LineAnchors, f.DotStopsAtNewline = false, false, false
		case 'w':
			f.NewlineSensitive, f.LineAnchors, f.DotStopsAtNewline = false, true, false
		case 'p':
			f.NewlineSensitive, f.LineAnchors, f.DotStopsAtNewline = false, false, true
		case 'q':
			f.Literal = true
		case 't':
			f.Expanded = false
		case 'x':
			f.Expanded = true
		default:
			return f, InvalidFlag(s[:n])
		}
		s = s[n:]
	}
	return f, nil
}

// InvalidFlag returns the error for the unknown flag character c.
func InvalidFlag(c []byte) *sqlerr.Error {
	return sqlerr.New(sqlerr.InvalidParameterValue, `invalid regular expression option: "%s"`, c)
}

// patternMax bounds patterns, in bytes: PostgreSQL finds less too complex, after some time.
const patternMax = 128 << 10

// translationMax bounds a pattern in Go's syntax, in which a class such as \w takes about 13 KB.
const translationMax = 64 << 20

// repetitionsMax bounds the numbers in {m,n}.
const repetitionsMax = 255

// Compile compiles a pattern. It fails with 2201B (invalid_regular_expression) or 0A000
// (feature_not_supported).
func Compile(pattern string, f Flags) (*Regexp, error) {
	if len(pattern) > patternMax {
		return nil, syntaxError(&syntax.Error{Code: syntax.ErrLarge})
	}
	var err error
	if strings.HasPrefix(pattern, "***:") {
		pattern = pattern[4:]
	} else if strings.HasPrefix(pattern, "***=") {
		pattern, f.Literal = pattern[4:], true
	} else if strings.HasPrefix(pattern, "(?") && !f.Literal {
		if pattern, err = embedded(pattern, &f); err != nil {
			return nil, err
		}
	}
	t := translator{in: pattern, flags: f}
	if f.Literal {
		for _, c := range pattern {
			at := t.out.Len()
			t.out.WriteString(regexp.QuoteMeta(string(c)))
			t.keepCases(at)
		}
	} else if err := t.run(); err != nil {
		return nil, err
	}
	source := t.out.String()
	switch {
	case f.NewlineSensitive:
		source = "(?m)" + source
	case f.LineAnchors:
		source = "(?ms)" + source
	case !f.DotStopsAtNewline:
		source = "(?s)" + source
	}
	if f.IgnoreCase {
		source = "(?i)" + source
	}
	re, err := newRegex(source)
	if err != nil {
		return nil, syntaxError(err)
	}
	return re, nil
}

// embedded takes the options of a leading (?xyz) off.
func embedded(pattern string, f *Flags) (string, error) {
	end := strings.IndexByte(pattern, ')')
	if end < 3 || strings.IndexFunc(pattern[2:end], func(r rune) bool { return r < 'a' || r > 'z' }) >= 0 {
		return pattern, nil
	}
	g, err := ParseFlags([]byte(pattern[2:end]), false)
	if err != nil {
		return pattern, sqlerr.New(sqlerr.InvalidRegularExpression, "invalid regular expression: invalid embedded option")
	}
	g.IgnoreCase = g.IgnoreCase || f.IgnoreCase
	*f = g
	return pattern[end+1:], nil
}

func invalidRegex(what string) error {
	return sqlerr.New(sqlerr.InvalidRegularExpression, "invalid regular expression: %s", what)
}

// syntaxError says in PostgreSQL's words what Go complains about.
func syntaxError(err error) error {
	what := "invalid argument to regex function"
	var e *syntax.Error
	if errors.As(err, &e) {
		switch e.Code {
		case syntax.ErrMissingParen, syntax.ErrUnexpectedParen:
			what = "parentheses () not balanced"
		case syntax.ErrMissingBracket:
			what = "brackets [] not balanced"
		case syntax.ErrInvalidCharRange:
			what = "invalid character range"
			if strings.HasPrefix(e.Expr, "[:") {
				what = "invalid character class"
			}
		case syntax.ErrInvalidCharClass:
			what = "invalid character class"
		case syntax.ErrMissingRepeatArgument, syntax.ErrInvalidRepeatOp:
			what = "quantifier operand invalid"
		case syntax.ErrTrailingBackslash, syntax.ErrInvalidEscape:
			what = `invalid escape \ sequence`
		case syntax.ErrLarge, syntax.ErrNestingDepth, syntax.ErrInvalidRepeatSize: // a product of them
			what = "regular expression is too complex"
		}
	}
	return invalidRegex(what)
}

// translator writes a Go regular expression for PostgreSQL's.
type translator struct {
	in    string
	pos   int
	out   bytes.Buffer
	flags Flags
	open  []openGroup
	// stableAtoms has the results of withStableCases.
	stableAtoms map[string]string
	// closed has for each group that captures whether it is closed, which a back reference needs.
	closed []bool

	special    int  // how many groups stand for what Go does not have
	atom       int  // where in out begins what a quantifier would repeat
	constraint bool // what was read last takes no quantifier
}

// openGroup is a group whose end has not been read.
type openGroup struct {
	start  int // in out
	number int // in closed; -1 if it captures nothing
	looks  bool
}

// standIn writes the beginning of a group for what Go does not have.
func (t *translator) standIn(name string) {
	t.special++
	t.out.WriteString("(?P<" + name + "_" + strconv.Itoa(t.special) + ">")
}

// mark writes what matches nothing, and keeps Go's parser from simplifying what is before it.
func (t *translator) mark() {
	t.standIn("Mark")
	t.out.WriteByte(')')
}

func (t *translator) run() error {
	for t.pos < len(t.in) {
		c, constraint, at := t.in[t.pos], t.constraint, t.out.Len()
		if at > translationMax {
			return syntaxError(&syntax.Error{Code: syntax.ErrLarge})
		}
		if t.constraint = c == '^' || c == '$'; constraint && (strings.IndexByte("*+?", c) >= 0 || t.bounded()) {
			return invalidRegex("quantifier operand invalid")
		}
		switch c {
		case '\\':
			if err := t.escape(false); err != nil {
				return err
			}
		case '[':
			if err := t.bracket(); err != nil {
				return err
			}
		case '(':
			if err := t.group(); err != nil {
				return err
			}
		case ')':
			if n := len(t.open); n > 0 && t.open[n-1].number < 0 {
				t.mark() // or (?:\1)? is \1?, which fails when the group has nothing
			}
			t.out.WriteByte(c)
			t.pos++
			t.close()
		case '{':
			if err := t.bound(); err != nil {
				return err
			}
		case ' ', '\t', '\n', '\r', '\v', '\f', '#':
			t.blank(c)
		case '|':
			t.mark() // or Go makes one class of a|b, which prefers nothing
			t.out.WriteByte(c)
			t.pos++
		default:
			_, size := utf8.DecodeRuneInString(t.in[t.pos:])
			t.out.WriteString(t.in[t.pos : t.pos+size])
			t.pos += size
		}
		if t.out.Len() > at && c != ')' && c != '{' {
			t.atom = at
			t.keepCases(at)
		}
	}
	return nil
}

// bounded reports whether {m}, {m,} or {m,n} comes. A brace that no digit follows is a character.
func (t *translator) bounded() bool {
	rest := t.in[t.pos:]
	return len(rest) > 1 && rest[0] == '{' && rest[1]-'0' <= 9
}

// bound copies {m}, {m,} or {m,n}.
func (t *translator) bound() error {
	if !t.bounded() {
		t.atom = t.out.Len()
		t.out.WriteString(`\{`)
		t.pos++
		return nil
	}
	within, _, closed := strings.Cut(t.in[t.pos+1:], "}")
	if !closed {
		return invalidRegex("braces {} not balanced")
	}
	low, high, two := strings.Cut(within, ",")
	m, err := strconv.ParseUint(low, 10, 16)
	n := m
	if err == nil && high != "" {
		n, err = strconv.ParseUint(high, 10, 16)
	}
	if err != nil || m > n || n > repetitionsMax || high == "" && two && m > repetitionsMax {
		return invalidRegex("invalid repetition count(s)")
	}
	t.out.WriteString("{" + within + "}")
	t.pos += len(within) + len("{}")
	if high == "" || m != n || n == 0 {
		return nil
	}
	// {m,m} prefers long matches, {m,m}? short ones, whatever the quantifiers inside say; {m} does not.
	name := "Long"
	if strings.HasPrefix(t.in[t.pos:], "?") {
		t.pos++
		name = "Short"
	}
	all := t.out.String()
	t.out.Reset()
	t.out.WriteString(all[:t.atom])
	t.standIn(name)
	t.out.WriteString(all[t.atom:] + ")")
	t.constraint = true
	return nil
}

// blank writes white space and comments, or skips them in expanded syntax.
func (t *translator) blank(c byte) {
	t.pos++
	switch {
	case !t.flags.Expanded:
		t.out.WriteByte(c)
	case c == '#':
		for t.pos < len(t.in) && t.in[t.pos] != '\n' {
			t.pos++
		}
	}
}

func (t *translator) group() error {
	rest := t.in[t.pos:]
	looks := len(t.open) > 0 && t.open[len(t.open)-1].looks // where no group captures
	t.open = append(t.open, openGroup{t.out.Len(), -1, looks})
	for _, look := range [...][2]string{{"(?=", "Ahead"}, {"(?!", "NotAhead"}, {"(?<=", "Behind"}, {"(?<!", "NotBehind"}} {
		if strings.HasPrefix(rest, look[0]) {
			t.open[len(t.open)-1].looks = true
			t.standIn(look[1])
			t.pos += len(look[0])
			return nil
		}
	}
	switch {
	case strings.HasPrefix(rest, "(?#"):
		t.open = t.open[:len(t.open)-1]
		end := strings.IndexByte(rest, ')')
		if end < 0 {
			return invalidRegex("parentheses () not balanced")
		}
		t.pos += end + 1
	case strings.HasPrefix(rest, "(?:"):
		t.out.WriteString("(?:")
		t.pos += 3
	case strings.HasPrefix(rest, "(?"):
		return invalidRegex("quantifier operand invalid")
	default:
		if !looks {
			t.open[len(t.open)-1].number = len(t.closed)
			t.closed = append(t.closed, false)
		}
		t.out.WriteByte('(')
		t.pos++
	}
	return nil
}

// close ends a group.
func (t *translator) close() {
	if len(t.open) == 0 {
		return // unbalanced, which the compiler will say
	}
	g := t.open[len(t.open)-1]
	t.open, t.atom = t.open[:len(t.open)-1], g.start
	if g.number >= 0 {
		t.closed[g.number] = true
	}
	t.constraint = g.looks && (len(t.open) == 0 || !t.open[len(t.open)-1].looks)
}

// wordEdge writes the constraint that a word begins, or ends.
func (t *translator) wordEdge(end bool) {
	name := "Word"
	if end {
		name = "NotWord"
	}
	t.standIn(name)
	t.out.WriteByte(')')
	t.constraint = true
}

// bracket copies a bracket expression.
func (t *translator) bracket() error {
	rest := t.in[t.pos:]
	if strings.HasPrefix(rest, "[[:<:]]") || strings.HasPrefix(rest, "[[:>:]]") {
		t.wordEdge(rest[3] == '>')
		t.pos += len("[[:<:]]")
		return nil
	}
	t.out.WriteByte('[')
	t.pos++
	if t.pos < len(t.in) && t.in[t.pos] == '^' {
		t.out.WriteByte('^')
		t.pos++
		if t.flags.NewlineSensitive || t.flags.DotStopsAtNewline {
			t.out.WriteString(`\n`)
		}
	}
	if t.pos < len(t.in) && t.in[t.pos] == ']' {
		t.out.WriteString(`\]`)
		t.pos++
	}
	for t.pos < len(t.in) {
		switch c := t.in[t.pos]; c {
		case ']':
			t.out.WriteByte(']')
			t.pos++
			return nil
		case '\\':
			if err := t.escape(true); err != nil {
				return err
			}
		case '[':
			rest := t.in[t.pos:]
			switch {
			case strings.HasPrefix(rest, "[:"):
				end := strings.Index(rest, ":]")
				if end < 0 {
					return invalidRegex("brackets [] not balanced")
				}
				if class := charClasses()[rest[2:end]]; class != "" && rest[2] >= 'a' {
					t.out.WriteString(class)
				} else {
					t.out.WriteString(rest[:end+2])
				}
				t.pos += end + 2
			case strings.HasPrefix(rest, "[."), strings.HasPrefix(rest, "[="):
				if err := t.element(rest); err != nil {
					return err
				}
			default:
				t.out.WriteString(`\[`)
				t.pos++
			}
		default:
			t.out.WriteByte(c)
			t.pos++
		}
	}
	return invalidRegex("brackets [] not balanced")
}

// element translates a collating element [.x.] or an equivalence class [=x=]: in the locale C
// both are one character, which may have a name.
func (t *translator) element(rest string) error {
	kind := rest[1:2]
	name, behind, ok := strings.Cut(rest[2:], kind+"]")
	if !ok {
		return invalidRegex("brackets [] not balanced")
	}
	c, size := utf8.DecodeRuneInString(name)
	if size == 0 || size < len(name) {
		if c, ok = characterNames[name]; !ok {
			return invalidRegex("invalid collating element")
		}
	}
	ranged := strings.HasPrefix(behind, "-") && !strings.HasPrefix(behind, "-]") || bytes.HasSuffix(t.out.Bytes(), []byte("-"))
	if kind == "=" && ranged {
		return invalidRegex("invalid character range")
	}
	t.char(c)
	t.pos += len(rest) - len(behind)
	return nil
}

// escape translates a backslash and what follows.
func (t *translator) escape(inBracket bool) error {
	t.pos++
	if t.pos == len(t.in) {
		return invalidRegex(`invalid escape \ sequence`)
	}
	c := t.in[t.pos]
	t.pos++
	switch c {
	case 'a', 'f', 'n', 'r', 't', 'v', 'd', 'D':
		t.out.WriteString(`\` + string(c))
	case 's', 'S', 'w', 'W':
		class := charClasses()[map[byte]string{'s': "space", 'S': "Space", 'w': "word", 'W': "Word"}[c]]
		if !inBracket {
			class = "[" + class + "]"
		}
		t.out.WriteString(class)
	case 'b':
		t.out.WriteString(`\x08`)
	case 'B':
		t.out.WriteString(`\\`)
	case 'e':
		t.out.WriteString(`\x1b`)
	case 'c':
		if t.pos == len(t.in) {
			return invalidRegex(`invalid escape \ sequence`)
		}
		t.char(rune(t.in[t.pos] & 31))
		t.pos++
	case 'u':
		return t.hex(4, 4)
	case 'U':
		return t.hex(8, 8)
	case 'x':
		return t.hex(1, 255)
	case '0':
		t.pos--
		return t.octal()
	case 'A', 'Z', 'y', 'Y':
		if inBracket {
			return invalidRegex(`invalid escape \ sequence`)
		}
		t.constraint = true
		t.out.WriteString(map[byte]string{'A': `\A`, 'Z': `\z`, 'y': `\b`, 'Y': `\B`}[c])
	case 'm', 'M':
		if inBracket {
			return invalidRegex(`invalid escape \ sequence`)
		}
		t.wordEdge(c == 'M')
	case '1', '2', '3', '4', '5', '6', '7', '8', '9':
		return t.reference(inBracket)
	default:
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' {
			return invalidRegex(`invalid escape \ sequence`)
		}
		if c >= utf8.RuneSelf {
			t.pos-- // an escaped letter beyond ASCII is itself
			r, n := utf8.DecodeRuneInString(t.in[t.pos:])
			t.pos += n
			t.char(r)
			return nil
		}
		t.char(rune(c))
	}
	return nil
}

// reference translates a back reference, whose first digit was read. Several digits are an octal
// number when there are not so many groups.
func (t *translator) reference(inBracket bool) error {
	start := t.pos - 1
	for t.pos < len(t.in) && t.in[t.pos]-'0' <= 9 {
		t.pos++
	}
	n, err := strconv.Atoi(t.in[start:t.pos])
	if t.pos > start+1 && (err != nil || n > len(t.closed)) {
		t.pos = start
		return t.octal()
	}
	if inBracket {
		return invalidRegex(`invalid escape \ sequence`)
	}
	if n > len(t.closed) || !t.closed[n-1] || len(t.open) > 0 && t.open[len(t.open)-1].looks {
		return invalidRegex("invalid backreference number")
	}
	t.standIn("Ref" + strconv.Itoa(n))
	t.out.WriteByte(')')
	return nil
}

// octal translates up to three octal digits.
func (t *translator) octal() error {
	start, v := t.pos, rune(0)
	for ; t.pos < min(start+3, len(t.in)) && t.in[t.pos]-'0' <= 7; t.pos++ {
		v = v<<3 | rune(t.in[t.pos]-'0')
	}
	if t.pos == start {
		return invalidRegex(`invalid escape \ sequence`)
	}
	t.char(v)
	return nil
}

// char writes a character that stands for itself.
func (t *translator) char(r rune) {
	t.out.WriteString(`\x{` + strconv.FormatInt(int64(r), 16) + `}`)
}

func (t *translator) hex(atLeast, atMost int) error {
	n := 0
	v := rune(0)
	for n < atMost && t.pos < len(t.in) {
		d, err := strconv.ParseUint(t.in[t.pos:t.pos+1], 16, 8)
		if err != nil {
			break
		}
		v = (v<<4 | rune(d)) & 0x7fffffff
		t.pos++
		n++
	}
	if n < atLeast || v > utf8.MaxRune {
		return invalidRegex(`invalid escape \ sequence`)
	}
	t.char(v)
	return nil
}
