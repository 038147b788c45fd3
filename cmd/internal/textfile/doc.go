// Package textfile reads CSV, TSV, JSON and JSON Lines files as people save them, and writes CSV.
//
//	bytes ─▶ encoding.go ─▶ UTF-8 ─▶ sniff.go ─▶ split.go ─▶ csv.go ─▶ cells
//	                          └────▶ jsondoc.go ─▶ jsonl.go ──────────▶ cells
//
// sniff.go finds the delimiter and the header in the first lines, and header.go the rows of units
// and repeated headers below it. total.go, footer.go and short.go judge unusual rows by what profile.go
// has seen in the first ones. split.go cuts records into fields.
// It does not use encoding/csv, because that package hides whether a field was quoted, and the
// quotes are what tells empty text from NULL.
//
// An error names the line, and the flag of fasti import that settles the matter if there is one. A
// reader holds at most a few times record.MaxRowBytes, however long the file is.
package textfile
