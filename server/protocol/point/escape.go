package point

import (
	"bytes"
	"strings"
)

// The lineprotocol library has other escapes than InfluxDB's servers. This file translates lines for it.

// The library cannot read an escaped backslash in a name, so a pair of noncharacters stands for it while
// InfluxDB 3's lines are parsed. Another pair stands for the marker itself.
const marker = "\ufdd0"

var (
	hider    = strings.NewReplacer(`\\`, marker+"\ufdd1", marker, marker+"\ufdd2")
	revealer = strings.NewReplacer(marker+"\ufdd1", `\`, marker+"\ufdd2", marker)
)

func (d *lineDecoder) reveal(text []byte) []byte {
	if d.hasHidden && bytes.Contains(text, []byte(marker)) {
		return []byte(revealer.Replace(string(text)))
	}
	return text
}

// forLibrary escapes the backslashes in string fields that the library would read as in \n, and the bare = in
// the tag values of InfluxDB 3.
func (d *lineDecoder) forLibrary(line []byte, seriesEnd int) []byte {
	series := line[:seriesEnd]
	mayHaveBareEquals := d.isVersion3 && (bytes.Count(series, []byte{'='}) > bytes.Count(series, []byte{','}) || bytes.IndexByte(series, '\\') >= 0)
	if !mayHaveBareEquals && bytes.IndexByte(line[seriesEnd:], '\\') < 0 {
		return line
	}
	out := make([]byte, 0, len(line)+16)
	// isInValue says that the = of the current tag or field has come.
	isInTags, isInValue, isInString := false, false, false
	for i := 0; i < len(line); i++ {
		c := line[i]
		switch {
		case c == '\\' && i+1 < len(line):
			next := line[i+1]
			if isInString && next != '"' && next != '\\' {
				out = append(out, c)
			} else if isInString || next != '\\' {
				out, c = append(out, c), next
				i++
			}
		case isInString:
			isInString = c != '"'
		case c == ',' || c == ' ':
			isInTags, isInValue = i < seriesEnd, false
		case c == '=' && isInValue && isInTags && d.isVersion3:
			out = append(out, '\\')
		case c == '=':
			isInValue = true
		case c == '"':
			isInString = i > seriesEnd && isInValue
		}
		out = append(out, c)
	}
	return out
}
