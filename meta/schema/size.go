package schema

import (
	"slices"
	"strconv"
	"strings"
)

// sizeUnits returns PostgreSQL's units of bytes. Each is 1024 times the one before.
func sizeUnits() []string { return []string{"B", "kB", "MB", "GB", "TB", "PB"} }

// FormatSize writes a number of bytes in the largest unit that divides it.
func FormatSize(bytes int64) string {
	units := sizeUnits()
	for ; len(units) > 1 && bytes != 0 && bytes%1024 == 0; bytes /= 1024 {
		units = units[1:]
	}
	return strconv.FormatInt(bytes, 10) + units[0]
}

// ParseSize reads a number that is followed by a unit, in any letter case. Only 0 needs no unit.
func ParseSize(text string) (bytes int64, ok bool) {
	text = strings.TrimSpace(text)
	unit := strings.TrimLeft(text, "0123456789.")
	n, err := strconv.ParseFloat(strings.TrimSuffix(text, unit), 64)
	power := slices.IndexFunc(sizeUnits(), func(u string) bool { return strings.EqualFold(u, strings.TrimSpace(unit)) })
	if err != nil || power < 0 {
		return 0, text == "0"
	}
	if n *= float64(int64(1) << (10 * power)); n >= 1<<62 || 0 < n && n < 1 {
		return 0, false
	}
	return int64(n), true
}
