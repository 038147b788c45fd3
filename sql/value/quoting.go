package value

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Each enclosing row or array doubles the quotes and backslashes in a text, so a value of a few
// hundred bytes can have a text of terabytes. The writers of rows and arrays therefore project how
// far their quotes will grow, and give up before they have written much.
const (
	// maxQuoting bounds what the quotes of one row or array become in the text of the whole value.
	maxQuoting = 128 << 20
	// maxTextDepth stops the recursion. At least every other level adds quotes, so a deeper value
	// exceeds maxQuoting.
	maxTextDepth = 64

	// TextTooLong is the size that Settings.Progress is given when a text has been abandoned for its
	// quotes. The owner of Progress must then fail with ErrTextTooLong, or accept a partial text.
	TextTooLong = 1 << 50
)

// ErrTextTooLong returns the error for TextTooLong.
func ErrTextTooLong() error {
	return sqlerr.New(sqlerr.ProgramLimitExceeded, "the text of a nested row or array is too long").
		WithDetail("Each level of nesting doubles the quotes, and those of one row or array may grow to %d MiB.", maxQuoting>>20).
		WithHint("Convert the value with to_jsonb instead.")
}

// mayQuote reports whether a row or array inside depth others may add so many bytes of quoting.
func (s *Settings) mayQuote(bytes, depth int) bool {
	if bytes <= maxQuoting>>depth && depth <= maxTextDepth {
		return true
	}
	if progress := s.progress(); progress != nil {
		_ = progress(TextTooLong) // its owner remembers the error
	}
	return false
}

// appendNested is Append for a value inside depth rows and arrays. It reports whether the text is complete.
func appendNested(dst []byte, t types.Type, d vector.Datum, s *Settings, depth int) (_ []byte, complete bool) {
	switch {
	case !t.ID.IsArray() && t.ID != types.Record:
		return Append(dst, t, d, s), true
	case !s.mayQuote(0, depth):
		return dst, false
	case t.ID == types.Record:
		return appendRecord(dst, t, d.S, s, depth)
	}
	return appendArray(dst, t, d.S, s, depth)
}
