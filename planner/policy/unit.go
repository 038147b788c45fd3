package policy

import (
	"regexp"

	"github.com/dejaq/fasti/sql/sqlerr"
)

var (
	// bareNumber matches an interval that would be read as seconds.
	bareNumber = regexp.MustCompile(`^[\s@+]*[\d.]*[1-9][\d.]*\s*$`)
	// shortM matches the unit m, which is read as minutes in either case.
	shortM = regexp.MustCompile(`(?i)\d\s*m(\d|\b)`)
	// unambiguous matches ISO 8601, and an m that follows hours.
	unambiguous = regexp.MustCompile(`(?i)^\s*P|\d\s*h[a-z]*\s*[\d.]+\s*m`)
)

// CheckUnit refuses the text of a period for which data is kept if its unit is missing or may be mistaken. name is
// that of the option.
func CheckUnit(name, text string) error {
	if !bareNumber.MatchString(text) && (!shortM.MatchString(text) || unambiguous.MatchString(text)) {
		return nil
	}
	return sqlerr.New(sqlerr.InvalidParameterValue, "the unit of \"%s\" is unclear: %s", name, text).
		WithHint("Spell out the unit, as in '30 days', '6 months' or '6 min'.")
}
