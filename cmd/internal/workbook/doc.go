// Package workbook turns a sheet of an Excel workbook (.xlsx) into delimited text, so that fasti import
// finds its titles, header, units and total as it does in a CSV file.
//
//	parts.go   finds the sheets in the ZIP archive, and bounds what is unpacked
//	survey.go  checks a sheet, and records the type of each cell
//	convert.go reads the values with excelize, and writes the text
//	merged.go  fills in merged cells, and range.go reads the names of ranges
//	format.go  recognizes the number formats of dates, and prints numbers and times
//
// The streaming reader of excelize returns neither the type nor the style of a cell, and takes malformed
// XML for the end of the sheet. It also ignores the errors of its temporary files. The survey supplies the
// types and styles, and makes sure that no row or text is lost in silence.
//
// The text is what textfile.Options.IsSheet describes.
package workbook
