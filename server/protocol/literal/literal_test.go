package literal

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestAppendNumber(t *testing.T) {
	for text, want := range map[string][2]string{ // with a decimal point, and with a decimal comma
		"12": {"12", "12"}, "+1.5": {"1.5", ""}, "\u22121,5": {"", "-1.5"}, "1,234": {"1234", "1.234"}, "1.234": {"1.234", "1234"},
		"0.123": {"0.123", ""}, "1234,567": {"", "1234.567"}, "1.234,5": {"", "1234.5"}, "1\u00a0234,5": {"", "1234.5"},
		"1'234.5": {"1234.5", ""}, "1,234,567": {"1234567", ""}, "1,23,456": {}, "1,234 567": {}, "1E+03": {"1e+03", "1e+03"},
		".5": {".5", ""}, "": {}, "-": {}, ".": {}, "1e": {}, "1e9999": {}, "0x10": {}, "1_000": {}, "1,": {},
	} {
		for i, mark := range []byte(".,") {
			got, ok := AppendNumber(nil, []byte(text), mark)
			if !ok {
				got = nil
			}
			require.Equal(t, want[i], string(got), "%q with %q", text, mark)
		}
	}
}

func TestFitsFloat(t *testing.T) {
	for text, want := range map[string]bool{
		"0.1": true, "0.10000000000000001": true, "0.30000000000000004": true, "9007199254740992": true, "1e308": true,
		"9007199254740993": false, "12345678901234568.5": false, "0.12345678901234567890": false, "1e309": false, "1e-400": false,
	} {
		require.Equal(t, want, FitsFloat([]byte(text)), text)
	}
}

// TestGroupedNumbers: a number keeps its digits, however it is grouped.
func TestGroupedNumbers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		whole, fraction := strconv.FormatUint(rapid.Uint64().Draw(t, "whole"), 10), rapid.StringMatching(`\d{1,6}`).Draw(t, "fraction")
		style := rapid.SampledFrom([]string{".,", ",.", ", ", ",\u202f", ".'", "."}).Draw(t, "style")
		var text strings.Builder
		for i, digit := range whole {
			if i > 0 && (len(whole)-i)%3 == 0 {
				text.WriteString(style[1:])
			}
			text.WriteRune(digit)
		}
		got, ok := AppendNumber(nil, []byte(text.String()+style[:1]+fraction), style[0])
		require.True(t, ok)
		require.Equal(t, whole+"."+fraction, string(got))
	})
}

// TestTimeSpellings: every spelling of an instant reads back as that instant.
func TestTimeSpellings(t *testing.T) {
	layouts := map[string]Order{
		time.RFC3339: "", time.RFC1123Z: "", "2006-01-02 15:04:05-0700": "", "2006/1/2 15:04:05 -07:00": "", "02/Jan/2006:15:04:05 -0700": "",
		"January 2, 2006 3:04:05 PM -07:00": "", "02.01.2006 15:04:05 -0700": DMY, "1/2/2006 3:04:05pm -0700": MDY,
		"02-01-06 15:04:05 -0700": DMY, "06/01/02 15:04:05 -0700": YMD, "2-Jan-06 15:04:05 -0700": "", "2006年1月2日 15:04:05 -0700": "",
		time.RubyDate: "", "Mon Jan _2 15:04:05 2006 -0700": "", "Mon _2 Jan 03:04:05 PM -07:00 2006": "",
	}
	rapid.Check(t, func(t *rapid.T) {
		zone := time.FixedZone("", rapid.IntRange(-48, 56).Draw(t, "quarters")*900)
		want := time.Unix(rapid.Int64Range(1e5, 3e9).Draw(t, "seconds"), 0).In(zone)
		for layout, order := range layouts {
			text := want.Format(layout)
			parsed, ok := ParseTime([]byte(text))
			require.True(t, ok, text)
			got, ok := parsed.Resolve(order, 1970)
			require.True(t, ok && got.Equal(want), "%s read as %s", text, got)
		}
	})
}

func TestNotTimes(t *testing.T) {
	for _, text := range []string{"2023-02-29", "2024-13-01", "0000-01-01", "1.2.10", "2024-01-01 25:00", "2024-01-01 10:00 CST", "2024-01/01", "12:30:00", "now", "2024-01-01 13:00 PM"} {
		parsed, ok := ParseTime([]byte(text))
		if ok {
			_, ok = parsed.Resolve(MDY, 1970)
		}
		require.False(t, ok, text)
	}
}

func TestEpochs(t *testing.T) {
	for _, text := range []string{"1704067200.5", "1704067200500", "1704067200500000", "1704067200500000000", "1.7040672005e9"} {
		got, ok := FromEpoch([]byte(text), EpochUnit([]byte(text)))
		require.True(t, ok, text)
		require.Equal(t, "2024-01-01T00:00:00.5Z", got.Format(time.RFC3339Nano), text)
	}
	require.Zero(t, EpochUnit([]byte("17040672005")))
	got, ok := FromEpoch([]byte("45292.333333333"), SpreadsheetDays)
	require.True(t, ok)
	require.Equal(t, "2024-01-01T08:00:00Z", got.Format(time.RFC3339Nano))
}

func FuzzNumber(f *testing.F) {
	f.Add("-1.234,5e3")
	f.Add("1\u00a0234.5")
	f.Fuzz(func(t *testing.T, text string) {
		digits := func(s string) string {
			return strings.Join(strings.FieldsFunc(s, func(r rune) bool { return r < '0' || r > '9' }), "")
		}
		for _, mark := range []byte(".,") {
			if number, ok := AppendNumber(nil, []byte(text), mark); ok {
				_, isValid := new(big.Rat).SetString(string(number))
				require.True(t, isValid, "%q", number)
				require.Equal(t, digits(text), digits(string(number)))
				FitsFloat(number)
				FromEpoch(number, SpreadsheetDays)
			}
		}
	})
}

func FuzzTime(f *testing.F) {
	f.Add("Wed, 31 Jan 2024 11:59:59.5 PM +05:30")
	f.Add("2024-01-31 23:59:59")
	f.Add("31/01/24")
	f.Add("Sun Dec  4 04:47:44 CST 2005")
	f.Fuzz(func(t *testing.T, text string) {
		parsed, ok := ParseTime([]byte(text))
		if !ok {
			return
		}
		for _, order := range []Order{DMY, MDY, YMD} {
			if year, month, day, ok := parsed.Ordered(order, 1970); ok {
				_, err := time.Parse(time.DateOnly, fmt.Sprintf("%04d-%02d-%02d", year, month, day))
				require.NoError(t, err)
			}
		}
	})
}

// FuzzCutCurrency: an amount keeps all its digits, and its currency is a part of it.
func FuzzCutCurrency(f *testing.F) {
	for _, seed := range []string{"-$2.25", "(1.200,50 €)", "USD .5", "Rs.50"} {
		f.Add(seed)
	}
	digits := func(s string) string {
		return strings.Join(strings.FieldsFunc(s, func(r rune) bool { return r < '0' || r > '9' }), "")
	}
	f.Fuzz(func(t *testing.T, s string) {
		if number, sign, ok := CutCurrency(nil, []byte(s)); ok {
			require.Equal(t, digits(s), digits(string(number)))
			require.Contains(t, s, string(sign))
		}
	})
}
