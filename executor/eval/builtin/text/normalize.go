package text

import (
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/base/unicode15"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// normalForm returns the Unicode normalization form of a name. Errors: 22023.
func normalForm(name []byte) (norm.Form, error) {
	switch strings.ToUpper(kernel.StringView(name)) {
	case "NFC":
		return norm.NFC, nil
	case "NFD":
		return norm.NFD, nil
	case "NFKC":
		return norm.NFKC, nil
	case "NFKD":
		return norm.NFKD, nil
	}
	return 0, sqlerr.New(sqlerr.InvalidParameterValue, "invalid normalization form: %s", name)
}

// normalStep is kernel.WorkStep for normalization, of which one character may become 18.
const normalStep = kernel.WorkStep / 16

// normalParts calls use for parts of s of about normalStep bytes that are normalized each alone,
// until it returns false.
func normalParts(e *kernel.Env, f norm.Form, s []byte, use func(part []byte) bool) error {
	for len(s) > 0 {
		n := len(s)
		for size := normalStep; size < len(s); size += normalStep {
			if end := f.LastBoundary(s[:size]); end > 0 {
				n = end
				break
			}
		}
		if !use(s[:n]) {
			return nil
		}
		s = s[n:]
		if err := e.Work(16 * n); err != nil {
			return err
		}
	}
	return nil
}

// normalize is normalize(text, form).
func normalize(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, forms := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	for _, i := range rows.Selection() {
		f, err := normalForm(forms.Get(int(i)))
		if err != nil {
			return err
		}
		at := len(out.Arena)
		err = normalParts(e, f, x.Get(int(i)), func(part []byte) bool {
			out.Arena = unicode15.AppendNormal(out.Arena, f, part)
			return true
		})
		if err != nil {
			return err
		}
		if err := e.CheckSize(out, at); err != nil {
			return err
		}
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

// isNormalized is is_normalized(text, form).
func isNormalized(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, forms := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	for _, i := range rows.Selection() {
		f, err := normalForm(forms.Get(int(i)))
		if err != nil {
			return err
		}
		is := true
		err = normalParts(e, f, x.Get(int(i)), func(part []byte) bool {
			is = unicode15.IsNormal(f, part)
			return is
		})
		if err != nil {
			return err
		}
		kernel.SetBit(out, int(i), is)
	}
	return nil
}
