// Package load implements fasti import. It is an ordinary client of the server: it reads files,
// decides how each column is read, creates the table if there is none, and sends the rows by COPY.
//
//	source.go  opens a file: standard input, gzip, the format
//	folder.go  lists the files of a folder, and takes columns from the names of folders
//	traits.go  classifies each cell, and collects the traits of each column
//	plan.go    derives the table's types and each column's rule from those traits
//	unit.go    decides whether numbers are times, and in which unit
//	derived.go adds a column for a time that is split over two columns, or inside a JSON object
//	times.go   chooses the time column, and tells the user how times were read
//	convert.go writes a cell for COPY according to its rule, and copydata.go a file
//	table.go   reads and creates the table, and matches column names
//	load.go    runs the passes and the transaction
//
// # One pass when possible
//
// The plan must hold for every row, but reading a file twice would nearly double the time of an
// import. The first plan therefore comes from the first rows of each file, and the load goes on
// classifying cells. If a cell has a new trait that changes the plan, the transaction is rolled
// back, all files are read to their end, and the load starts again. The result is the same as if
// the plan had been made from all rows (TestLateRows in e2e/clients).
package load
