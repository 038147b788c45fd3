package record

import (
	"errors"
	"fmt"
	"strings"
)

// A Reading is one way to understand a part of a file.
type Reading struct {
	// Value shows the user what would be loaded.
	Value string
	// Flag chooses this reading. If no flag can, it is empty, and Value says what to do instead.
	Flag string
	// IsChosen means that the user has passed the flag.
	IsChosen bool
	// IsRuledOut means that something in the file contradicts this reading.
	IsRuledOut bool
}

// Choose is the importer's one rule for doubts, and returns the index of a reading. The user's flag
// decides, or else the file does by ruling readings out. If those that remain differ, the import stops.
func Choose(doubt string, readings ...Reading) (int, error) {
	var open []Reading
	choice, differ := -1, false
	for i, r := range readings {
		switch {
		case r.IsChosen:
			return i, nil
		case r.IsRuledOut:
			continue
		case choice < 0:
			choice = i
		}
		open, differ = append(open, r), differ || r.Value != readings[choice].Value
	}
	switch {
	case choice < 0: // the file contradicts itself
		return 0, Undecided(doubt, readings...)
	case differ:
		return 0, Undecided(doubt, open...)
	}
	return choice, nil
}

// Undecided returns the error of Choose, which shows each reading with its flag. It is for a caller
// that knows already that nothing decides.
func Undecided(doubt string, readings ...Reading) error {
	var flags []string
	var shown strings.Builder
	for _, r := range readings {
		if r.Flag == "" {
			fmt.Fprintf(&shown, "\n  or else: %s", r.Value)
			continue
		}
		flags = append(flags, r.Flag)
		fmt.Fprintf(&shown, "\n  %s: %s", r.Flag, r.Value)
	}
	return errors.New(doubt + "; use " + strings.Join(flags, " or ") + shown.String())
}
