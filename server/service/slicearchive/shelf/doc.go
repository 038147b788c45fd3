// Package shelf names and lists the files of archives in a place. The node writes them (package
// slicearchive), and fasti restore reads them.
//
// # Format, version 1
//
//	archives/FOLDER                                 a [Label], as JSON
//	FOLDER/FIRST_LAST_PIECE-N_ROWS_SUM.parquet      rows of one table
//
// FOLDER is DATABASE.SCHEMA.TABLE, with the names that the table had when its archive began. FIRST and
// LAST are the times of the oldest and the newest row in UTC, as in 20260102T030405.000000Z. PIECE is a
// random ID that the files of one snapshot share, and N counts them. SUM is the first 8 bytes of the
// file's SHA-256, in hexadecimal. The metadata of a file has a [Description].
//
// There is no manifest, because a name says all that a reader needs. One listing therefore describes
// years of files, and users can delete or move old files with their own tools.
package shelf
