package tochar

import "unicode/utf8"

// Budget lets the caller end the work on a very long format, for example when the statement is
// cancelled. The first error of either method is returned to the caller.
type Budget interface {
	// Work counts n steps of work.
	Work(n int) error
	// Hold is Work for a parser that holds the given bytes of memory by now.
	Hold(n, held int) error
}

// runeLen returns the length in bytes of the first character of s.
func runeLen(s string) int {
	_, n := utf8.DecodeRuneInString(s)
	return n
}
