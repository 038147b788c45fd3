// Package literal reads numbers and dates as people and spreadsheets write them. It never chooses
// between two readings: the caller names the decimal mark and the order of day and month, and can
// try each of them to learn whether a value is ambiguous.
package literal
