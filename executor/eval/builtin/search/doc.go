// Package search has the kernels of text search and of the extensions pg_trgm and citext. The
// algorithms are in sql/value/textsearch and sql/value/trigram.
package search
