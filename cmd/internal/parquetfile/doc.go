// Package parquetfile wraps parquet-go. It reads a Parquet file as cells in PostgreSQL's text
// forms, and writes the rows of a query as a Parquet file.
//
// Lists, maps and structs are read as JSON. A type that Parquet lacks, such as interval, is written
// as text. The file's metadata lists the SQL types, so that an import restores them.
package parquetfile
