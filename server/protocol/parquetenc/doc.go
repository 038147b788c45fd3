// Package parquetenc writes Parquet files with parquet-go, for fasti export and for the archives of
// slices. It takes rows as the wire protocol delivers them, or batches of columns.
//
// A type that Parquet lacks, such as interval, is written as text. The file's metadata lists the SQL
// types under [TypesKey], so that an import restores them.
//
// # Numerics
//
// All decimals of a Parquet column have one scale, whereas each value of a numeric without a precision
// has its own. The caller therefore measures the values first, with [Digits]. In an export, a column stays text
// if no decimal of 38 digits holds all its values exactly, because most readers know no wider one.
//
// The files of an archive are read together, and one with text would turn the column of all into text. So after
// [Measure], such a column has doubles, and a timestamp beyond Parquet's range becomes the latest one. A further
// column then has the exact texts; see [ExactKey]. So it does if decimals of several scales have trailing zeros.
package parquetenc
