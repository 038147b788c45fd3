// Package pghash computes the hashes that PostgreSQL computes on a little-endian machine. Programs
// depend on their exact values: as the keys of advisory locks, and to place the rows of a dump into
// hash partitions.
package pghash
