// Package gcpace keeps the garbage of a node in proportion to its work instead of its cache.
//
// Go collects garbage when the heap has doubled. Without cgo the cache is on the heap, so a node with
// a full cache would take more than twice its size. A fixed soft limit would prevent that too, but the
// collector would then run without pause whenever statements need their whole budget. This package
// instead adjusts GOGC after each collection.
package gcpace
