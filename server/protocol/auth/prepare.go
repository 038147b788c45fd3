package auth

import (
	"slices"
	"unicode/utf8"

	"github.com/xdg-go/stringprep"
	"golang.org/x/text/unicode/norm"
)

// prepare normalizes a password as libpq does before it hashes it. The server must do exactly
// the same, or the password can be set but never proved.
//
// This is SASLprep (RFC 4013), but the library's profile differs from libpq in two ways. libpq
// turns U+200B, which is both a space and "mapped to nothing", into a space. It also looks for
// prohibited characters before normalizing, not after. A password that SASLprep refuses is used
// unchanged.
func prepare(password string) string {
	if !utf8.ValidString(password) {
		return password
	}
	const softHyphen = 0x1806 // in table B.1 of RFC 3454, but missing from the library's copy
	var mapped []rune
	for _, r := range password {
		_, dropped := stringprep.TableB1.Map(r)
		switch {
		case stringprep.TableC1_2.Contains(r):
			mapped = append(mapped, ' ')
		case !dropped && r != softHyphen:
			mapped = append(mapped, r)
		}
	}
	check := stringprep.Profile{Prohibits: stringprep.SASLprep.Prohibits}
	if _, err := check.Prepare(string(mapped)); err != nil || len(mapped) == 0 || mixesDirections(mapped) {
		return password
	}
	return norm.NFKC.String(string(mapped))
}

// mixesDirections applies section 6 of RFC 3454: a text with a right-to-left character must begin
// and end with one, and must have no left-to-right character.
func mixesDirections(text []rune) bool {
	rightToLeft, leftToRight := stringprep.TableD1.Contains, stringprep.TableD2.Contains
	return slices.ContainsFunc(text, rightToLeft) &&
		(slices.ContainsFunc(text, leftToRight) || !rightToLeft(text[0]) || !rightToLeft(text[len(text)-1]))
}
