package regex

import (
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/base/unicode15"
)

// Go's parser folds cases by Go's own version of Unicode, while stored constraints and partial indexes need the
// same matches in every release. This file undoes the pairs of cases that are newer than Unicode 15.0.

// withStableCases returns a character or a class, in Go's syntax, for a pattern that ignores case. It returns
// other parts of a pattern unchanged, and so most characters and classes too.
func withStableCases(atom string) string {
	exact, folded := parseSet(atom, 0), parseSet(atom, syntax.FoldCase)
	var ranges []rune
	isChanged := false
	for _, c := range unicode15.LaterCases() {
		if has(exact, c) != has(folded, c) {
			isChanged = true
			if has(exact, c) {
				ranges = append(ranges, c, c)
			} else {
				folded = without(folded, c)
			}
		}
	}
	if !isChanged {
		return atom
	}
	var text strings.Builder
	for pair := range slices.Chunk(append(ranges, folded...), 2) {
		fmt.Fprintf(&text, `\x{%x}-\x{%x}`, pair[0], pair[1])
	}
	return "(?-i:[" + text.String() + "])"
}

// parseSet returns the ranges of a character or a class, and nil for anything else.
func parseSet(atom string, flags syntax.Flags) []rune {
	re, err := syntax.Parse(atom, syntax.Perl|flags)
	if err != nil || re.Op == syntax.OpLiteral && len(re.Rune) != 1 {
		return nil
	}
	return rangesIn(re)
}

func has(ranges []rune, c rune) bool {
	for i := 0; i < len(ranges); i += 2 {
		if ranges[i] <= c && c <= ranges[i+1] {
			return true
		}
	}
	return false
}

func without(ranges []rune, c rune) (rest []rune) {
	for pair := range slices.Chunk(ranges, 2) {
		if pair[0] < c {
			rest = append(rest, pair[0], min(pair[1], c-1))
		}
		if pair[1] > c {
			rest = append(rest, max(pair[0], c+1), pair[1])
		}
	}
	return rest
}

// keepCases applies withStableCases to the atom that the translator has written from a position on.
func (t *translator) keepCases(from int) {
	atom := string(t.out.Bytes()[from:])
	if !t.flags.IgnoreCase || len(atom) < 2 || atom[0] == '(' { // ASCII has no later pairs
		return
	}
	// A class such as \w is long, and a pattern may repeat it many times.
	stable, ok := t.stableAtoms[atom]
	if !ok {
		if stable = withStableCases(atom); t.stableAtoms == nil {
			t.stableAtoms = map[string]string{}
		}
		t.stableAtoms[atom] = stable
	}
	if stable != atom {
		t.out.Truncate(from)
		t.out.WriteString(stable)
	}
}
