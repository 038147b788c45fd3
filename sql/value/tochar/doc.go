// Package tochar implements the format language of to_char, to_number, to_date and to_timestamp,
// as PostgreSQL 15 has it in the C locale (section 9.8 of its manual).
//
// A format is parsed once, into a NumberFormat or a TimeFormat, which then writes or reads any
// number of values. A parsed format does not change and may be shared between goroutines. The
// package handles one value at a time; the kernels that call it are in executor/eval/builtin.
package tochar
