// Package unarchive implements fasti restore for the archive of a table, which
// server/service/slicearchive/shelf describes. It is an ordinary client of the server.
//
// It reads each file twice, and holds one in memory at a time. The first pass verifies the files and merges
// their columns, because the table may have changed over the years. The second sends the rows to a new table
// in a single COPY, whose size the server does not limit.
package unarchive
