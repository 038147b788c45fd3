package literal

import (
	"bytes"
	"math/big"
	"strconv"
	"time"
)

// SpreadsheetDays is the unit of a spreadsheet's serial dates, which count from 30 December 1899.
const SpreadsheetDays = 24 * time.Hour

// DateDigits takes the place of a unit for numbers that count nothing, but spell a date for FromDigits.
const DateDigits time.Duration = -1

// EpochUnit returns the unit in which a number is a Unix time between 1973 and 2103, or 0 if there
// is none. At most one unit fits, because that range spans less than a factor of 1,000.
func EpochUnit(number []byte) time.Duration {
	if CountDigits(number) < 9 && bytes.IndexByte(number, 'e') < 0 { // most numbers need no parsing
		return 0
	}
	f, _ := strconv.ParseFloat(string(number), 64)
	for unit := time.Second; unit > 0; unit /= 1000 {
		if seconds := f * unit.Seconds(); seconds >= 1e8 && seconds < 4.2e9 {
			return unit
		}
	}
	return 0
}

// FromEpoch converts a number of units since the Unix epoch, or a spreadsheet's serial date. It
// reports whether the result lies in the years 1 to 9999.
func FromEpoch(number []byte, unit time.Duration) (time.Time, bool) {
	const secondsPerDay, spreadsheetEpoch = 86400, -25569
	const first, last = -62135596800, 253402300799
	if n, err := strconv.ParseInt(string(number), 10, 64); err == nil && unit <= time.Second {
		perSecond := int64(time.Second / unit)
		return time.Unix(n/perSecond, n%perSecond*int64(unit)).UTC(), n/perSecond > first && n/perSecond <= last
	}
	r, ok := exact(number)
	if !ok {
		return time.Time{}, false
	}
	r.Mul(r, new(big.Rat).SetInt64(int64(unit)))
	seconds, nanos := new(big.Int).DivMod(new(big.Int).Quo(r.Num(), r.Denom()), big.NewInt(1e9), new(big.Int))
	if !seconds.IsInt64() || seconds.Int64() <= first || seconds.Int64() > last {
		return time.Time{}, false
	}
	t := time.Unix(seconds.Int64(), nanos.Int64()).UTC()
	if unit == SpreadsheetDays {
		// The fraction of a day is inexact, and spreadsheets show no more than milliseconds. They
		// also count 29 February 1900, which did not exist, so earlier dates would be a day off.
		return t.Add(spreadsheetEpoch * secondsPerDay * time.Second).Round(time.Millisecond), seconds.Int64() >= 61*secondsPerDay
	}
	return t, true
}

// FromDigits reads a date in the years 1900 to 2199 that is written as 20240131. The hour, the
// minute and the second may follow, as in 2024013123 and 20240131235959.
func FromDigits(number []byte) (time.Time, bool) {
	if len(number) < 8 || CountDigits(number) != len(number) {
		return time.Time{}, false
	}
	p := timeParser{rest: number}
	p.basicDate()
	if p.Year < 1900 || p.Year >= 2200 || len(p.rest) > 0 && !p.basicClock() || len(p.rest) > 0 {
		return time.Time{}, false
	}
	return p.Resolve(YMD, 0)
}

// FromSixDigits reads a date with a year of two digits and no separators, such as 240131.
func FromSixDigits(number []byte, order Order, firstYear int) (time.Time, bool) {
	p := timeParser{rest: number, Time: Time{NeedsOrder: true, HasShortYear: true}}
	p.Month, _ = p.number(2)
	p.Day, _ = p.number(2)
	p.Year, _ = p.number(2)
	t, ok := p.Resolve(order, firstYear)
	return t, ok && len(number) == 6 && len(p.rest) == 0
}
