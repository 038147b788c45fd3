package literal

import (
	"bytes"
	"math/big"
	"strconv"
)

// groupSeparators may stand between groups of three digits, whatever the decimal mark is.
var groupSeparators = []string{" ", "\u00a0", "\u202f", "\u2009", "'", "\u2019"}

func isDigit(c byte) bool { return c-'0' <= 9 }

// CountDigits returns the number of digits at the start of s.
func CountDigits(s []byte) int {
	n := 0
	for n < len(s) && isDigit(s[n]) {
		n++
	}
	return n
}

func hasPrefix(s []byte, prefix string) bool {
	return len(s) >= len(prefix) && string(s[:len(prefix)]) == prefix
}

// AppendNumber appends the number s in SQL's form, and reports whether s is a number when mark
// ('.' or ',') is the decimal mark. The other of the two characters may group thousands.
func AppendNumber(dst, s []byte, mark byte) ([]byte, bool) {
	switch {
	case hasPrefix(s, "-"):
		dst, s = append(dst, '-'), s[1:]
	case hasPrefix(s, "\u2212"):
		dst, s = append(dst, '-'), s[len("\u2212"):]
	case hasPrefix(s, "+"):
		s = s[1:]
	}
	whole := CountDigits(s)
	mayBeGrouped := whole >= 1 && whole <= 3 && s[0] != '0'
	dst, s = append(dst, s[:whole]...), s[whole:]
	if mayBeGrouped && len(s) > 3 && s[0] != mark {
		separator := groupSeparator(s)
		for separator != "" && hasPrefix(s, separator) && CountDigits(s[len(separator):]) == 3 {
			s = s[len(separator):]
			dst, s = append(dst, s[:3]...), s[3:]
		}
	}
	fraction := 0
	if len(s) > 0 && s[0] == mark {
		fraction = CountDigits(s[1:])
		// "1." is a number in many programs, but "1," is more likely part of a list.
		if mark == ',' && fraction == 0 {
			return dst, false
		}
		dst = append(append(dst, '.'), s[1:1+fraction]...)
		s = s[1+fraction:]
	}
	if whole+fraction == 0 {
		return dst, false
	}
	if len(s) > 1 && s[0]|0x20 == 'e' {
		exponent := s[1:]
		if exponent[0] == '+' || exponent[0] == '-' {
			exponent = exponent[1:]
		}
		n := CountDigits(exponent)
		return append(append(dst, 'e'), s[1:]...), n == len(exponent) && n >= 1 && n <= 3
	}
	return dst, len(s) == 0
}

func groupSeparator(s []byte) string {
	switch s[0] {
	case '.':
		return "."
	case ',':
		return ","
	}
	for _, separator := range groupSeparators {
		if hasPrefix(s, separator) {
			return separator
		}
	}
	return ""
}

// IsNonFinite reports whether s spells NaN or an infinity.
func IsNonFinite(s []byte) bool {
	if len(s) > 0 && (s[0] == '-' || s[0] == '+') {
		return equalsAny(s[1:], "inf", "infinity")
	}
	return equalsAny(s, "nan", "inf", "infinity")
}

// IsMissing reports whether s is a usual word for a missing value.
func IsMissing(s []byte) bool {
	return len(s) == 0 || equalsAny(s, "na", "n/a", "#n/a", "nat", "null", "none")
}

// IsBool reports whether s is true or false, in any letter case.
func IsBool(s []byte) bool { return equalsAny(s, "true", "false") }

func equalsAny(s []byte, words ...string) bool {
	for _, word := range words {
		if len(s) == len(word) && bytes.EqualFold(s, []byte(word)) {
			return true
		}
	}
	return false
}

// FitsFloat reports whether a float8 keeps all digits of a number that AppendNumber wrote.
func FitsFloat(number []byte) bool {
	if len(number) <= 15 && bytes.IndexByte(number, 'e') < 0 {
		return true
	}
	f, err := strconv.ParseFloat(string(number), 64)
	if err != nil {
		return false
	}
	var wanted, kept, printed [40]byte
	digits := significantDigits(wanted[:0], number)
	if bytes.Equal(digits, significantDigits(kept[:0], strconv.AppendFloat(printed[:0], f, 'e', -1, 64))) {
		return true
	}
	// C programs print floats with 17 digits, as in 0.10000000000000001. An integer of that length
	// is more likely an ID, whose last digit matters.
	return len(digits) == 17 && bytes.IndexByte(number, '.') >= 0 &&
		bytes.Equal(digits, significantDigits(kept[:0], strconv.AppendFloat(printed[:0], f, 'e', 16, 64)))
}

func significantDigits(dst, number []byte) []byte {
	for _, c := range number {
		if c == 'e' {
			break
		}
		if isDigit(c) {
			dst = append(dst, c)
		}
	}
	return bytes.Trim(dst, "0")
}

// Integer returns a number that AppendNumber wrote without its fraction and exponent, and reports
// whether it is a whole number, as 5.0 and 1e3 are.
func Integer(number []byte) ([]byte, bool) {
	if !bytes.ContainsAny(number, ".e") {
		return number, true
	}
	r, ok := exact(number)
	if !ok || !r.IsInt() {
		return nil, false
	}
	return r.Num().Append(nil, 10), true
}

// exact returns the value of a number. It refuses very long ones, which would take quadratic time.
func exact(number []byte) (*big.Rat, bool) {
	if len(number) > 1000 {
		return nil, false
	}
	return new(big.Rat).SetString(string(number))
}
