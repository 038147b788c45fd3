// Package export implements fasti export: it streams the result of a query into a CSV or Parquet
// file. It is an ordinary client of the server.
//
// The rows go to a temporary file in the same directory, which gets the final name only when it is
// complete and synced. A failed export therefore leaves an earlier file of that name unchanged.
package export
