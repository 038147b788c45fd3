package regex

import (
	"fmt"
	"regexp/syntax"
	"strings"
	"sync"
	"unicode"

	"github.com/dejaq/fasti/kv/base/unicode15"
)

// charClasses has what stands between the brackets of a Go regular expression for each
// class of PostgreSQL's, whose letters are those of Unicode where Go's are ASCII: as in the
// locale C.UTF-8 of glibc. Digits, \d too, are 0 to 9. Capitals are the complements.
// They are computed at the first use, because that would delay the start of every process.
var charClasses = sync.OnceValue(func() map[string]string {
	const spaces = ` \x{1680}\x{2000}-\x{2006}\x{2008}-\x{200a}\x{205f}\x{3000}`
	// An index may depend on a class, so it must not grow with Go's version of Unicode.
	unassigned := allBut(rangesOf(unicode15.Assigned))
	assigned := func(class string) string { return allBut(allBut(class) + unassigned) }
	alpha := assigned(`\p{L}\p{Nl}` + rangesOf(unicode15.OtherAlphabetic) + strings.TrimPrefix(rangesOf(unicode.Nd), `\x{30}-\x{39}`))
	alnum := `0-9` + alpha
	graph := assigned(`\p{L}\p{M}\p{N}\p{P}\p{S}\p{Cf}\p{Co}\x{a0}\x{2007}\x{202f}`)
	space := `\t-\r\x{2028}\x{2029}` + spaces
	return map[string]string{
		"alpha": alpha, "alnum": alnum, "word": alnum + "_",
		"upper": assigned(`\p{Lu}\p{Lt}` + rangesOf(unicode.Other_Uppercase)),
		"lower": assigned(rangesOf(unicode15.Ll) + `\p{Lt}` + rangesOf(unicode.Other_Lowercase)),
		"space": space, "graph": graph, "print": graph + spaces, "punct": allBut(alnum + allBut(graph)),
		"Word": allBut(alnum + "_"), "Space": allBut(space),
	}
})

// rangesOf writes a table as ranges.
func rangesOf(t *unicode.RangeTable) string {
	var b strings.Builder
	write := func(lo, hi, stride rune) {
		if stride == 1 {
			fmt.Fprintf(&b, `\x{%x}-\x{%x}`, lo, hi)
			return
		}
		for ; lo <= hi; lo += stride {
			fmt.Fprintf(&b, `\x{%x}`, lo)
		}
	}
	for _, r := range t.R16 {
		write(rune(r.Lo), rune(r.Hi), rune(r.Stride))
	}
	for _, r := range t.R32 {
		write(rune(r.Lo), rune(r.Hi), rune(r.Stride))
	}
	return b.String()
}

// allBut writes the complement of a class.
func allBut(class string) string {
	re, err := syntax.Parse("[^"+class+"]", syntax.Perl)
	if err != nil {
		panic(err)
	}
	var b strings.Builder
	for i := 0; i < len(re.Rune); i += 2 {
		fmt.Fprintf(&b, `\x{%x}-\x{%x}`, re.Rune[i], re.Rune[i+1])
	}
	return b.String()
}

// isWordChar reports whether c is of [[:word:]].
func isWordChar(c rune) bool {
	if c < 0x80 {
		return syntax.IsWordChar(c)
	}
	return unicode15.In(c, unicode.L, unicode.Nl, unicode.Nd, unicode15.OtherAlphabetic)
}

// characterNames are the names of characters in POSIX, 6.1.
var characterNames = func() map[string]rune {
	names := map[string]rune{}
	for c, list := range []string{
		"NUL", "SOH", "STX", "ETX", "EOT", "ENQ", "ACK", "BEL alert", "BS backspace", "HT tab", "LF newline", "VT vertical-tab",
		"FF form-feed", "CR carriage-return", "SO", "SI", "DLE", "DC1", "DC2", "DC3", "DC4", "NAK", "SYN", "ETB", "CAN", "EM",
		"SUB", "ESC", "IS4 FS", "IS3 GS", "IS2 RS", "IS1 US", "space", "exclamation-mark", "quotation-mark", "number-sign",
		"dollar-sign", "percent-sign", "ampersand", "apostrophe", "left-parenthesis", "right-parenthesis", "asterisk",
		"plus-sign", "comma", "hyphen hyphen-minus", "period full-stop", "slash solidus", "zero", "one", "two", "three",
		"four", "five", "six", "seven", "eight", "nine", "colon", "semicolon", "less-than-sign", "equals-sign",
		"greater-than-sign", "question-mark", "commercial-at",
	} {
		for _, name := range strings.Fields(list) {
			names[name] = rune(c)
		}
	}
	for name, c := range map[string]rune{
		"left-square-bracket": '[', "backslash": '\\', "reverse-solidus": '\\', "right-square-bracket": ']', "circumflex": '^',
		"circumflex-accent": '^', "underscore": '_', "low-line": '_', "grave-accent": '`', "left-brace": '{',
		"left-curly-bracket": '{', "vertical-line": '|', "right-brace": '}', "right-curly-bracket": '}', "tilde": '~', "DEL": 0x7f,
	} {
		names[name] = c
	}
	return names
}()
