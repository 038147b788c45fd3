// Package point decodes InfluxDB line protocol and Prometheus remote write requests into a Batch:
// points that are grouped by table and named as SQL will name them. It knows nothing of the
// catalog. Package load writes a Batch to the database.
//
// A point that cannot be decoded is counted in Batch.Rejected, and the other points are kept.
//
// # Series IDs
//
// The ID of a series is the first 8 bytes of a SHA-256, read as a big-endian signed integer. The
// hash covers the series' tags in the byte order of their names, each as name, 0, value, 0. Tags
// with an empty value are left out. The ID therefore does not depend on the order of the tags, on
// the node, or on the columns that the table has. IDs are stored in users' tables, so this
// definition and the mapping of names (names.go) must never change.
package point
