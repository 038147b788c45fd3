package lex

import "strings"

// QuoteIdent returns name as PostgreSQL's quote_ident does: unchanged if it reads back as the same
// identifier, otherwise in double quotes.
func QuoteIdent(name string) string {
	if !NeedsQuotes(name) {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

// NeedsQuotes reports whether name is empty, has a character that an unquoted identifier cannot
// keep, or is a keyword that is reserved in some position.
func NeedsQuotes(name string) bool {
	if name == "" || name[0] >= '0' && name[0] <= '9' {
		return true
	}
	for _, c := range []byte(name) {
		if c != '_' && (c < 'a' || c > 'z') && (c < '0' || c > '9') {
			return true
		}
	}
	return Lookup(name).Class() != Unreserved
}
