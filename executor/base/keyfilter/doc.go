// Package keyfilter passes the keys of a hash join's right side to the scans below its left side, so
// that they drop rows without a partner before decoding their other columns. The technique is known as
// runtime filtering, or sideways information passing.
//
// Targets finds the scans that a join key comes from. Once the join has read its right side, it makes
// a Set for each such key, and opens its left side with a context from With. A scan asks that context
// for its filters.
//
// A filter only saves work: the join still compares all keys. So filters are no part of a plan, and
// they do not travel between nodes. A node that runs a fragment makes its own for the joins in it.
//
// # Limits
//
// A Set of integers takes at most 1 MiB, or 8 bytes for each key, up to 32 MiB. The join accounts for it
// when a scan first uses it. If there is no memory, or the right side has spilled, nothing is filtered.
package keyfilter
