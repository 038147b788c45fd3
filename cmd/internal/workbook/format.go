package workbook

import (
	"bytes"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/xuri/excelize/v2"
	"github.com/xuri/nfp"

	"github.com/dejaq/fasti/server/protocol/literal"
)

// styleTypes returns the type of a number in each style. A workbook stores a date as a number of days,
// and only the format shows that it is one.
func styleTypes(f *excelize.File) (types []cellType) {
	if f.Styles == nil || f.Styles.CellXfs == nil {
		return nil
	}
	custom := map[int]cellType{}
	if f.Styles.NumFmts != nil {
		for _, format := range f.Styles.NumFmts.NumFmt {
			custom[format.NumFmtID] = customType(format.FormatCode)
		}
	}
	for _, style := range f.Styles.CellXfs.Xf {
		id := 0
		if style.NumFmtID != nil {
			id = *style.NumFmtID
		}
		typ, ok := custom[id]
		if !ok {
			typ = builtInType(id)
		}
		types = append(types, typ)
	}
	return types
}

// builtInType knows the formats of ECMA-376, part 1, section 18.8.30. Those from 27 to 36 and above 49 are Asian.
func builtInType(id int) cellType {
	switch {
	case id == 22 || id == 77:
		return timestampCell
	case id == 46 || id == 79:
		return durationCell
	case id >= 18 && id <= 21, id == 32, id == 33, id == 45, id == 47, id == 75, id == 76, id == 78, id == 80:
		return clockCell
	case id >= 14 && id <= 17, id >= 27 && id <= 36, id >= 50 && id <= 58, id >= 71 && id <= 74, id == 81:
		return dateCell
	}
	return numberCell
}

var (
	// notDigits matches the parts of a format in which a 0 stands for no digit of the number: literals,
	// conditions, fractions of seconds, a fixed minute, and all sections but the first.
	notDigits        = regexp.MustCompile(`(?i)"[^"]*"|[\\_*].|(\bs|ss|\[s+\])\\?[.,]0+|\[[^\]]*\]|:00|;.*`)
	digitPlaceholder = regexp.MustCompile(`(?i)[0#?]|general`)
	surelyDate       = regexp.MustCompile(`(?i)yy|mmm|hh`)
)

func customType(code string) cellType {
	// Beside digits, letters are a unit that lacks its quotes, as in 0.0 kWh.
	if bare := notDigits.ReplaceAllString(code, ""); digitPlaceholder.MatchString(bare) && !surelyDate.MatchString(bare) {
		return numberCell
	}
	parser := nfp.NumberFormatParser()
	sections := parser.Parse(code)
	if len(sections) == 0 {
		return numberCell
	}
	var letters strings.Builder
	for _, token := range sections[0].Items {
		switch {
		case token.TType == nfp.TokenTypeElapsedDateTimes:
			return durationCell
		case token.TType == nfp.TokenTypeDateTimes && !strings.Contains(token.TValue, "/"): // not AM/PM
			letters.WriteString(strings.ToLower(token.TValue))
		}
	}
	// The letter m is the minute beside an hour or a second, and otherwise the month.
	switch hasClock := strings.ContainsAny(letters.String(), "hs"); {
	case hasClock && strings.ContainsAny(letters.String(), "dy"):
		return timestampCell
	case hasClock:
		return clockCell
	case strings.ContainsAny(letters.String(), "dmy"):
		return dateCell
	}
	return numberCell
}

// appendValue appends a cell that is not empty. epoch1904 means that the workbook counts days from 1904.
func appendValue(dst []byte, value string, typ cellType, epoch1904 bool) []byte {
	const lastDay = 2958465 // 31 December 9999
	trimmed := strings.TrimSpace(value)
	if typ == boolCell {
		return strconv.AppendBool(dst, trimmed == "1" || trimmed == "true")
	}
	if typ == textCell || typ == sharedTextCell {
		return appendText(dst, value)
	}
	number, err := strconv.ParseFloat(trimmed, 64)
	switch size := math.Abs(number); {
	case err != nil:
		return appendText(dst, value)
	case typ != numberCell && number >= 0 && number <= lastDay:
		return appendTime(dst, number, typ, epoch1904)
	case strings.Trim(trimmed, "-0123456789") == "": // an ID may have more digits than a float keeps
		return append(dst, trimmed...)
	case size != 0 && (size < 1e-9 || size >= 1e15):
		return strconv.AppendFloat(dst, number, 'e', -1, 64)
	}
	// Excel stores 7.6 as 7.5999999999999996, which a numeric column would keep.
	return strconv.AppendFloat(dst, number, 'f', -1, 64)
}

func appendTime(dst []byte, days float64, typ cellType, epoch1904 bool) []byte {
	const millisPerDay, unixEpoch, daysTo1904, march1900 = 86_400_000, 25569, 1462, 61
	// The fraction of a day is inexact, and spreadsheets show no more than milliseconds.
	millis := int64(math.Round(days * millisPerDay))
	if typ == durationCell || typ == clockCell && days < march1900 || days < 1 && !epoch1904 {
		return time.UnixMilli(millis).UTC().AppendFormat(fmt.Appendf(dst, "%02d", millis/3_600_000), ":04:05.999")
	}
	switch {
	case epoch1904:
		millis += daysTo1904 * millisPerDay
	case days < march1900-1: // Excel counts 29 February 1900, which did not exist
		millis += millisPerDay
	}
	layout := "2006-01-02 15:04:05.999"
	if typ == dateCell && millis%millisPerDay == 0 {
		layout = time.DateOnly
	}
	return time.UnixMilli(millis-unixEpoch*millisPerDay).UTC().AppendFormat(dst, layout)
}

var lineBreaks = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// appendText quotes a text only if it must, because the search for the header looks at unquoted fields.
func appendText(dst []byte, text string) []byte {
	if strings.Contains(text, "\r") {
		text = lineBreaks.Replace(text)
	}
	_, isNumber := literal.AppendNumber(nil, bytes.TrimSpace([]byte(text)), '.')
	if !isNumber && !strings.ContainsAny(text, ",\"\n") {
		return append(dst, text...)
	}
	if isNumber {
		text = strings.TrimSpace(text)
	}
	return append(append(append(dst, '"'), strings.ReplaceAll(text, `"`, `""`)...), '"')
}
