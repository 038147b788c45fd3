package path

import (
	"github.com/dejaq/fasti/sql/value/json"
	"github.com/dejaq/fasti/sql/value/regex"
)

// Compile compiles a pattern of like_regex with the options f.
func (f Flags) Compile(pattern string) (*regex.Regexp, error) {
	flags := regex.Flags{IgnoreCase: f&IgnoreCase != 0}
	switch {
	case f&Quote != 0:
		flags.Literal = true
	case f&DotAll == 0 && f&MultiLine != 0:
		flags.NewlineSensitive = true
	case f&DotAll == 0:
		flags.DotStopsAtNewline = true
	case f&MultiLine != 0:
		flags.LineAnchors = true
	}
	return regex.Compile(pattern, flags)
}

// CheckPatterns returns the error of the first invalid pattern of like_regex in a parsed path.
// Parse leaves this out because it also reads paths that are stored already. progress may be nil;
// its error ends the check.
func (p *Path) CheckPatterns(progress json.Progress) error {
	for _, it := range p.patterns {
		if _, err := it.Flags.Compile(it.Text); err != nil {
			return err
		}
		if progress != nil {
			if err := progress(0); err != nil {
				return err
			}
		}
	}
	return nil
}
