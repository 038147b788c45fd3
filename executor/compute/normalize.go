package compute

import (
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// normalForm returns the Unicode normalization form of a name. Errors: 22023.
func normalForm(name []byte) (norm.Form, error) {
	switch strings.ToUpper(view(name)) {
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

// normalStep is workStep for normalization, of which one character may become 18.
const normalStep = workStep / 16

// normalParts calls use for parts of s of about normalStep bytes that are normalized each alone,
// until it returns false.
func (e *Env) normalParts(f norm.Form, s []byte, use func(part []byte) bool) error {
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
func normalize(e *Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, forms := spansOf(args[0]), spansOf(args[1])
	for _, i := range rows.Selection() {
		f, err := normalForm(forms.get(int(i)))
		if err != nil {
			return err
		}
		at := len(out.Arena)
		err = e.normalParts(f, x.get(int(i)), func(part []byte) bool {
			out.Arena = append(out.Arena, f.Bytes(part)...)
			return true
		})
		if err != nil {
			return err
		}
		if err := e.fits(out, at); err != nil {
			return err
		}
		appendSpan(out, int(i), at)
	}
	return nil
}

// isNormalized is is_normalized(text, form).
func isNormalized(e *Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, forms := spansOf(args[0]), spansOf(args[1])
	for _, i := range rows.Selection() {
		f, err := normalForm(forms.get(int(i)))
		if err != nil {
			return err
		}
		is := true
		err = e.normalParts(f, x.get(int(i)), func(part []byte) bool {
			is = f.IsNormal(part)
			return is
		})
		if err != nil {
			return err
		}
		setBit(out, int(i), is)
	}
	return nil
}
