package rowlock

import (
	"math/bits"
	"slices"
)

// The locks of a large request stay in its sorted list of hashes, where others search for them.
// Copying millions of them into the hash table would take five times the memory, and stop the group
// meanwhile. At most maxLarge requests are kept in this way, because every lookup searches each list.
const largeLocks, maxLarge = 1 << 14, 8

// has reports whether a request has a hash.
func (o *Owner) has(h uint64) bool {
	_, found := slices.BinarySearch(o.Hashes, h)
	return found
}

// findLarge is Find among the large requests.
func (t *Table) findLarge(h uint64, f func(*Owner) bool) *Owner {
	for _, o := range t.large {
		if o.has(h) && f(o) {
			return o
		}
	}
	return nil
}

// takeLarge is Take for a large request. The transaction's lasting locks stay until its Unlock, which
// removes them many times faster than taking them over one by one would.
func (t *Table) takeLarge(o *Owner, w *Waiter) (blocked uint64, ok bool) {
	for _, h := range t.contended(o) {
		if !t.Free(o, h, w) {
			return h, false
		}
	}
	t.large = append(t.large, o)
	return 0, true
}

// contended returns, in order, a subset of a request's hashes that includes all that others hold or await.
func (t *Table) contended(o *Owner) (hashes []uint64) {
	if t.holders.Len()-t.KeptBy(o.Txn) > len(o.Hashes)/8 {
		return o.Hashes // searching for each of the other locks would take longer
	}
	for h, holder := range t.holders.All() {
		if !o.passes(holder) && o.has(h) {
			hashes = append(hashes, h)
		}
	}
	for h := range t.sharers {
		if o.has(h) {
			hashes = append(hashes, h)
		}
	}
	for h := range t.queues {
		if o.has(h) {
			hashes = append(hashes, h)
		}
	}
	for _, other := range t.large {
		rest := other.Hashes
		for _, h := range o.Hashes {
			for len(rest) > 0 && rest[0] < h {
				rest = rest[1:]
			}
			if len(rest) > 0 && rest[0] == h {
				hashes = append(hashes, h)
			}
		}
	}
	slices.Sort(hashes)
	return hashes
}

// SortHashes returns the distinct hashes in order, as a request needs them. It may change its argument.
func SortHashes(hashes []uint64) []uint64 {
	if len(hashes) < 256 {
		slices.Sort(hashes)
		return slices.Compact(hashes)
	}
	// Hashes are spread evenly, so their highest bits divide them into buckets of a few each.
	width := bits.Len(uint(len(hashes))) - 3
	next := make([]uint32, 1<<width)
	for _, h := range hashes {
		next[h>>(64-width)]++
	}
	sum := uint32(0)
	for bucket, count := range next {
		next[bucket], sum = sum, sum+count
	}
	sorted := make([]uint64, len(hashes))
	for _, h := range hashes {
		sorted[next[h>>(64-width)]] = h
		next[h>>(64-width)]++
	}
	start := uint32(0)
	for _, end := range next {
		slices.Sort(sorted[start:end])
		start = end
	}
	return slices.Compact(sorted)
}
