package value

// A day in this file is a number of days since 2000-01-01.

// JulianDay returns the Julian day number of a day.
func JulianDay(day int64) int64 { return day + epochJulian }

// Weekday returns the day of the week, from 0 for Sunday to 6 for Saturday.
func Weekday(day int64) int64 {
	day += 6 // 2000-01-01 was a Saturday
	return day - FloorDiv(day, 7)*7
}

// ISOWeekday returns the day of the week, from 1 for Monday to 7 for Sunday.
func ISOWeekday(day int64) int64 { return Weekday(day-1) + 1 }

// ISOWeek returns the year and week of ISO 8601, in which week 1 has the year's first Thursday.
func ISOWeek(day int64) (year int64, week int) {
	thursday := day - ISOWeekday(day) + 4
	year, _, _ = Civil(thursday)
	return year, int(thursday-Days(year, 1, 1))/7 + 1
}

// Century returns the number of the century of the year y if years is 100, and of its millennium
// if years is 1000. The first one begins with the year 1, and the one before it is -1.
func Century(y, years int64) int64 {
	if y > 0 {
		return (y + years - 1) / years
	}
	return -((years - 1 - (y - 1)) / years)
}
