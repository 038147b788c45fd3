// Package parquetfile reads a Parquet file with parquet-go, as cells in PostgreSQL's text forms.
//
// Lists, maps and structs are read as JSON. The files of server/protocol/parquetenc list their SQL
// types in their metadata, which then take precedence. Such a file can also be read as vectors; see [Group].
package parquetfile
