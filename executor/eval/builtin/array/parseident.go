package array

import (
	"strings"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// bindParseIdent is parse_ident(text, strict): the parts of a qualified name, folded
// and without their quotes (manual table 9.10). What follows the name is refused when
// strict.
func bindParseIdent(kernel.Site) kernel.Func {
	var to nested.Builder
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, r := range rows.Selection() {
			i := int(r)
			e.StartArray(&to, vector.Bytes)
			if err := parseIdent(e, &to, kernel.StringView(args[0].Bytes(i)), args[1].Bool(i)); err != nil {
				return err
			}
			kernel.PutArray(out, i, &to)
		}
		return nil
	}
}

func parseIdent(e *kernel.Env, to *nested.Builder, name string, strict bool) error {
	const space = " \t\n\r\f"
	invalid := sqlerr.New(sqlerr.InvalidParameterValue, "string is not a valid identifier: \"%s\"", name)
	rest := strings.TrimLeft(name, space)
	for afterDot := false; ; afterDot = true {
		if err := e.Work(16); err != nil {
			return err
		}
		var part string
		switch {
		case strings.HasPrefix(rest, `"`):
			end := 1
			for {
				n := strings.IndexByte(rest[end:], '"')
				if n < 0 {
					return invalid.WithDetail("String has unclosed double quotes.")
				}
				if end += n + 1; !strings.HasPrefix(rest[end:], `"`) {
					break
				}
				end++
			}
			part, rest = strings.ReplaceAll(rest[1:end-1], `""`, `"`), rest[end:]
			if part == "" {
				return invalid.WithDetail("Quoted identifier must not be empty.")
			}
		case rest != "" && identStart(rest[0]):
			end := 1
			for end < len(rest) && (identStart(rest[end]) || rest[end] >= '0' && rest[end] <= '9' || rest[end] == '$') {
				end++
			}
			part, rest = value.LowerASCII(rest[:end]), rest[end:]
		case strings.HasPrefix(rest, "."):
			return invalid.WithDetail("No valid identifier before \".\".")
		case afterDot:
			return invalid.WithDetail("No valid identifier after \".\".")
		default:
			return invalid
		}
		to.Append(vector.StringDatum(part))
		rest = strings.TrimLeft(rest, space)
		if !strings.HasPrefix(rest, ".") {
			if rest != "" && strict {
				return invalid
			}
			return nil
		}
		rest = strings.TrimLeft(rest[1:], space)
	}
}

// identStart reports whether c begins an identifier; bytes of characters beyond ASCII do.
func identStart(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '_' || c >= 0x80
}
