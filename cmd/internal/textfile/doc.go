// Package textfile reads CSV, TSV, JSON and JSON Lines files as people save them, and writes CSV.
//
//	bytes ─▶ encoding.go ─▶ UTF-8 ─▶ sniff.go ─▶ split.go ─▶ csv.go ─▶ cells
//	                          └────▶ jsondoc.go ─▶ jsonl.go ──────────▶ cells
//
// No line that may be data is dropped by a guess. sniff.go finds the delimiter, and header.go the header.
// Every line below that is a row, unless a flag says otherwise: footer.go stops at totals and footnotes
// until one does. influx.go reads InfluxDB's CSV, which declares all that. split.go cuts records into fields.
// It does not use encoding/csv, because that package hides whether a field was quoted, and the
// quotes are what tells empty text from NULL.
//
// An error names the line, and the flag of fasti import that settles the matter if there is one. A
// reader holds at most a few times record.MaxRowBytes, however long the file is.
package textfile
