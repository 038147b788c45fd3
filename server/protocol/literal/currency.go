package literal

import (
	"bytes"
	"slices"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/currency"
)

// maxAmountBytes keeps CutCurrency from searching long texts.
const maxAmountBytes = 64

// currencyWords are the usual signs that consist of letters, apart from the codes of ISO 4217.
var currencyWords = []string{"kr", "kr.", "Kr", "zł", "Kč", "Ft", "Fr.", "lei", "Rs", "Rs.", "Rp", "R", "руб.", "грн", "円", "元", "원"}

// CutCurrency splits an amount such as -$2.25, ($2.25), 12,50 € or USD 5 into its number and its currency. It appends
// the number to dst, and leaves it to AppendNumber to check that. ok is false if there is no currency.
func CutCurrency(dst, s []byte) (number, sign []byte, ok bool) {
	if len(s) > maxAmountBytes {
		return dst, nil, false
	}
	first := bytes.IndexAny(s, "0123456789")
	if first < 0 {
		return dst, nil, false
	}
	if first > 0 && s[first-1] == '.' && !bytes.ContainsFunc(s[:first], unicode.IsLetter) { // $.50, but not Rs.50
		first--
	}
	end := bytes.LastIndexAny(s, "0123456789") + 1
	before, after := s[:first], s[end:]
	// The minus, or the parentheses of accountants, may stand on either side of the currency.
	negatives := 0
	cut := func(part []byte, mark string) ([]byte, bool) {
		if rest, found := bytes.CutPrefix(bytes.TrimSpace(part), []byte(mark)); found {
			return rest, true
		}
		return bytes.CutSuffix(bytes.TrimSpace(part), []byte(mark))
	}
	before, opens := cut(before, "(")
	after, closes := cut(after, ")")
	for _, minus := range []string{"-", "\u2212"} {
		var found bool
		if before, found = cut(before, minus); found {
			negatives++
		}
	}
	if opens {
		negatives++
	}
	if negatives == 0 {
		before, _ = cut(before, "+")
	}
	before, after = bytes.TrimSpace(before), bytes.TrimSpace(after)
	if sign = before; len(before) == 0 {
		sign = after
	}
	if opens != closes || negatives > 1 || len(before) > 0 && len(after) > 0 || !isCurrency(sign) {
		return dst, nil, false
	}
	if negatives == 1 {
		dst = append(dst, '-')
	}
	return append(dst, s[first:end]...), sign, true
}

func isCurrency(sign []byte) bool {
	// Up to three capitals may name the country, as in US$ and R$. A cent is no whole unit.
	symbol := bytes.TrimLeft(sign, "ABCDEFGHIJKLMNOPQRSTUVWXYZ")
	if r, size := utf8.DecodeRune(symbol); size == len(symbol) && len(sign)-size <= 3 && unicode.Is(unicode.Sc, r) {
		return r != '¢'
	}
	if len(sign) == 3 && len(symbol) == 0 {
		_, err := currency.ParseISO(string(sign))
		return err == nil
	}
	return slices.Contains(currencyWords, string(sign))
}
