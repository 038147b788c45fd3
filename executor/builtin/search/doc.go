// Package search has the kernels of text search and of the extensions pg_trgm and citext. The
// algorithms are in sql/textsearch and sql/trigram.
package search
