package textsearch

import (
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dejaq/fasti/kv/base/unicode15"
)

const (
	// maxLookahead bounds the search for the end of a host name or a tag, which may fail and is then
	// repeated from the next token.
	maxLookahead = 2048
	// tokenCost is the work that is reported for a token, in addition to its length.
	tokenCost = 64
)

// tokens returns the tokens of a text by the rules of PostgreSQL's default parser. The second value
// says whether a token is a word of a language, as opposed to a number, a path or an address. URLs
// and hyphenated words are followed by their parts. An empty token only reports progress.
//
// In this file, a function that looks for something at the start of a string returns its length,
// or 0 if it is not there.
func tokens(text string) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		for text != "" {
			n, more := nextTokens(text, yield)
			if !more {
				return
			}
			text = text[n:]
		}
	}
}

// nextTokens yields the token at the start of s and its parts, and returns how many bytes it has read.
func nextTokens(s string, yield func(string, bool) bool) (n int, more bool) {
	if n, hasDigit := plainToken(s); n > 0 {
		return n, yield(s[:n], !hasDigit)
	}
	if s[0] == ' ' && isASCIIAlphanumeric(byteAt(s, 1)) {
		return 1, yield("", false)
	}
	return nextTokensByRules(s, yield)
}

// plainToken reads an ASCII word or an integer that a space or the end follows. Most tokens are like
// that, and none of the rules for longer tokens can apply to them.
func plainToken(s string) (n int, hasDigit bool) {
	digits := 0
	for ; n < len(s) && isASCIIAlphanumeric(s[n]); n++ {
		if isDigit(s[n]) {
			digits++
		}
	}
	if n < len(s) && s[n] != ' ' || isDigit(s[0]) && digits < n { // 1e5x is a number and a word
		return 0, false
	}
	return n, digits > 0
}

// nextTokensByRules is nextTokens for any text.
func nextTokensByRules(s string, yield func(string, bool) bool) (n int, more bool) {
	n = word(s)
	if n == 0 {
		if n = max(signedNumber(s), path(s)); n > 0 {
			return n, yield(s[:n], false)
		}
		if n = max(tagWithCode(s), entity(s)); n == 0 {
			_, n = utf8.DecodeRuneInString(s)
			n += span(s[n:], func(r rune) bool { return !isAlphanumeric(r) && !strings.ContainsRune("<-+&/", r) })
		}
		return n, yield("", false)
	}
	first := s[:n]
	if host, isEmail := hostOrEmail(s); host > 0 {
		rest := 0
		if !isEmail && byteAt(s, host) == '/' {
			rest = span(s[host:], func(r rune) bool { return r > ' ' && r < 0x7f && !strings.ContainsRune("\"<>\\^`{|}", r) })
		}
		if rest <= 1 {
			return host, yield(s[:host], false)
		}
		return host + rest, yield(s[:host+rest], false) && yield(s[:host], false) && yield(s[host:host+rest], false)
	}
	digits := span(s, isASCIIDigit)
	if number := unsignedNumber(s); number > digits {
		return number, yield(s[:number], false)
	}
	isPlain, hasDigit := span(first, isASCIILetter) == n, strings.ContainsAny(first, "0123456789")
	if isPlain && strings.HasPrefix(s[n:], "://") {
		return n + len("://"), yield("", false)
	}
	if isPlain || hasDigit {
		if rest := pathAfterName(s[n:]); rest > 0 && (digits < n || s[n] == '/') {
			return n + rest, yield(s[:n+rest], false)
		}
	}
	if digits < n {
		n += hyphenatedParts(s[n:])
	}
	if !yield(s[:n], !strings.ContainsAny(s[:n], "0123456789")) {
		return n, false
	}
	if n == len(first) {
		return n, true
	}
	for part := range strings.SplitSeq(s[:n], "-") {
		if !yield(part, !strings.ContainsAny(part, "0123456789")) {
			return n, false
		}
	}
	if byteAt(s, n) == '-' && isDigit(byteAt(s, n+1)) {
		n++ // one more hyphen is no minus sign
	}
	return n, true
}

// word reads letters and digits. A combining mark, such as the variation selector of an emoji, continues
// a word but does not begin one.
func word(s string) int {
	if span(s, isAlphanumeric) == 0 {
		return 0
	}
	return span(s, func(r rune) bool { return isAlphanumeric(r) || r >= utf8.RuneSelf && unicode15.In(r, unicode.Mark) })
}

// hyphenatedParts reads the further parts of a hyphenated word. Each must have a letter.
func hyphenatedParts(s string) (n int) {
	for byteAt(s, n) == '-' {
		part := word(s[n+1:])
		if part == span(s[n+1:], isASCIIDigit) {
			break
		}
		n += 1 + part
	}
	return n
}

func hostOrEmail(s string) (n int, isEmail bool) {
	s = s[:min(len(s), maxLookahead)]
	n, labels := hostName(s)
	if byteAt(s, labels) == '@' {
		if domain, _ := hostName(s[labels+1:]); domain > 0 {
			return labels + 1 + domain, true
		}
	}
	return n, false
}

// hostName reads labels that are joined by dots, hyphens or underscores, and returns their length too.
// The host name ends with the last label that could be a top-level domain, or with its port.
func hostName(s string) (n, labels int) {
	for at := 0; ; at++ {
		label := span(s[at:], func(r rune) bool { return isASCIILetter(r) || isASCIIDigit(r) })
		if label == 0 {
			break
		}
		if labels = at + label; at > 0 && s[at-1] == '.' && label >= 2 && span(s[at:], isASCIILetter) == label {
			n = labels
		}
		if at = labels; !strings.ContainsRune(".-_", rune(byteAt(s, at))) {
			break
		}
	}
	if n > 0 && byteAt(s, n) == ':' && isDigit(byteAt(s, n+1)) {
		n += 1 + span(s[n+1:], isASCIIDigit)
	}
	return n, labels
}

// unsignedNumber reads an integer, a decimal number with an optional exponent, or a version such as 1.2.3.
func unsignedNumber(s string) int {
	n, dots := dottedDigits(s)
	if n == 0 || dots > 1 || byteAt(s, n)|0x20 != 'e' {
		return n
	}
	exponent := n + 1
	if c := byteAt(s, exponent); c == '+' || c == '-' {
		exponent++
	}
	if digits := span(s[exponent:], isASCIIDigit); digits > 0 {
		return exponent + digits
	}
	return n
}

func dottedDigits(s string) (n, dots int) {
	for n = span(s, isASCIIDigit); n > 0 && byteAt(s, n) == '.' && isDigit(byteAt(s, n+1)); dots++ {
		n += 1 + span(s[n+1:], isASCIIDigit)
	}
	return n, dots
}

func signedNumber(s string) int {
	if s[0] != '-' && s[0] != '+' {
		return 0
	}
	if n, dots := dottedDigits(s[1:]); n == 0 || dots > 1 { // a version has no sign
		return 0
	}
	return 1 + unsignedNumber(s[1:])
}

// path reads a file name that begins with a slash, a dot or a tilde.
func path(s string) int {
	switch {
	case s[0] == '/':
		return pathAfterName(s)
	case s[0] == '~' && isNameStart(byteAt(s, 1)):
		n := 1 + span(s[1:], isInName)
		return n + pathAfterName(s[n:])
	case strings.HasPrefix(s, "..") && (len(s) == 2 || s[2] == '/' || isBlank(s[2])):
		return 2 + pathAfterName(s[2:])
	case strings.HasPrefix(s, "./"), strings.HasPrefix(s, "~/"):
		if n := pathAfterName(s[1:]); n > 0 {
			return 1 + n
		}
	}
	return 0
}

// pathAfterName reads the extensions and further components of a path.
func pathAfterName(s string) (n int) {
	for at := 0; ; {
		rest, lead := s[at:], 1
		switch {
		case strings.HasPrefix(rest, "/..") && (len(rest) == 3 || rest[3] == '/' || isBlank(rest[3])):
			at += len("/..")
			n = at
			continue
		case (strings.HasPrefix(rest, "/./") || strings.HasPrefix(rest, "/~/")) && at-n < maxLookahead:
			at += len("/.")
			continue
		case strings.HasPrefix(rest, "/."), strings.HasPrefix(rest, "/~"):
			lead = 2
		case !strings.HasPrefix(rest, "/") && !strings.HasPrefix(rest, "."):
			return n
		}
		if !isNameStart(byteAt(rest, lead)) {
			return n
		}
		at += lead + span(rest[lead:], isInName)
		n = at
	}
}

// tagWithCode reads a tag. After <script> or <style> it also reads the code, up to the closing tag.
func tagWithCode(s string) int {
	isNamed := func(s, opening string) bool {
		return slices.ContainsFunc([]string{opening + "script", opening + "style"}, func(name string) bool {
			next := byteAt(s, len(name))
			return (next == '>' || isBlank(next)) && strings.EqualFold(s[:len(name)], name)
		})
	}
	n := tag(s)
	if n == 0 || !isNamed(s, "<") {
		return n
	}
	for n < len(s) && (s[n] != '<' || !isNamed(s[n:], "</")) {
		n++
	}
	return n
}

// tag reads an XML tag or comment.
func tag(s string) int {
	s = s[:min(len(s), maxLookahead)]
	if strings.HasPrefix(s, "<!--") {
		if end := strings.Index(s[4:], "-->"); end >= 0 {
			return 4 + end + len("-->")
		}
		return 0
	}
	name := strings.TrimPrefix(strings.TrimPrefix(s, "<"), "/")
	if s[0] != '<' || !isASCIILetter(rune(byteAt(name, 0))) && !strings.HasPrefix(s, "<?x") && !strings.HasPrefix(s, "<!D") && !strings.HasPrefix(s, "<!d") {
		return 0
	}
	at := len(s) - len(name) + 1
	at += span(s[at:], func(r rune) bool { return isAlphanumeric(r) || strings.ContainsRune(":_.-", r) })
	if c := byteAt(s, at); c != '>' && !isBlank(c) && !strings.HasPrefix(s[at:], "/>") {
		return 0
	}
	for ; at < len(s); at++ {
		switch c := s[at]; {
		case c == '>':
			return at + 1
		case c == '"' || c == '\'':
			end := strings.IndexByte(s[at+1:], c)
			if end < 0 {
				return 0
			}
			at += 1 + end
		case !isNameStart(c) && !isBlank(c) && !strings.ContainsRune("=-#/:.&?%~", rune(c)):
			return 0
		}
	}
	return 0
}

// entity reads an XML entity such as &amp; or &#38;.
func entity(s string) int {
	if s[0] != '&' || !isASCIILetter(rune(byteAt(s, 1))) && byteAt(s, 1) != '#' {
		return 0
	}
	if n := 2 + span(s[2:], isInName); byteAt(s, n) == ';' {
		return n + 1
	}
	return 0
}

// span returns the length of the longest prefix of s whose characters all satisfy is.
func span(s string, is func(rune) bool) int {
	for i, r := range s {
		if !is(r) {
			return i
		}
	}
	return len(s)
}

// byteAt returns s[i], or 0 beyond the end.
func byteAt(s string, i int) byte {
	if i >= len(s) {
		return 0
	}
	return s[i]
}

func isASCIILetter(r rune) bool { return uint32(r|0x20-'a') < 26 }
func isASCIIDigit(r rune) bool  { return uint32(r-'0') < 10 }
func isNameStart(c byte) bool   { return isASCIILetter(rune(c)) || isDigit(c) || c == '_' }
func isInName(r rune) bool      { return r == '-' || r < utf8.RuneSelf && isNameStart(byte(r)) }

func isASCIIAlphanumeric(c byte) bool { return isASCIILetter(rune(c)) || isDigit(c) }

func isAlphanumeric(r rune) bool {
	if r < utf8.RuneSelf {
		return isASCIILetter(r) || isASCIIDigit(r)
	}
	return unicode15.In(r, unicode.Letter, unicode.Digit, unicode.Nl, unicode15.OtherAlphabetic)
}
