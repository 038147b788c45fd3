// Package keysort sorts many keys with their values in memory, for large commits and index builds.
//
// Each key belongs to a bucket, which is named by a prefix that is stored only once: usually the group,
// kind and shard. A bucket is sorted by radix, eight bytes of its keys at a time, because keys share
// long prefixes that a comparison sort would read again and again.
//
// The caller bounds the memory: it watches Sorter.Bytes, and takes the buckets out in time. One
// goroutine fills a Sorter. Different buckets may then be read concurrently.
package keysort
