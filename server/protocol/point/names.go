package point

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"unicode/utf8"
)

// The columns that a table has in addition to those of its tags and fields.
const (
	TimeColumn   = "time"
	SeriesColumn = "series_id"
	// NanosColumn has the 0 to 999 nanoseconds for which TimeColumn has no room.
	NanosColumn = "time_ns"
	// ValueColumn has the samples of a Prometheus metric.
	ValueColumn = "value"
)

// maxName is the length of the longest SQL identifier.
const maxName = 63

// Shorten returns an SQL identifier for a name. A name that is too long ends with its hash, because
// plain truncation would merge names that begin alike.
func Shorten(name string) string {
	if len(name) <= maxName {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	suffix := "_" + hex.EncodeToString(sum[:6])
	end := maxName - len(suffix)
	for !utf8.RuneStart(name[end]) {
		end--
	}
	return name[:end] + suffix
}

// columnName returns the column of a tag, field or Prometheus label. A reserved name gets an
// underscore. So does a reserved name that already ends with underscores, or the two would collide.
func columnName(name string, isLabel bool) string {
	switch strings.TrimRight(name, "_") {
	case TimeColumn, SeriesColumn, NanosColumn, "ctid", "xmin", "xmax", "cmin", "cmax", "tableoid":
		name += "_"
	case ValueColumn:
		if isLabel {
			name += "_"
		}
	}
	return Shorten(name)
}
