package localscan

import (
	"hash/maphash"
	"math"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/read"
)

// termCounts remembers how many entries were counted for the terms of inverted indexes. For a short
// search, counting them costs more than the search itself. A slot has a count in its low 16 bits, and
// above them a hash of what was counted. A collision can only lead to the slower way of scanning.
type termCounts [8192]atomic.Uint64

var termSeed = maphash.MakeSeed()

// countTerm counts the entries of a unit, which are those of one term, up to a limit.
func (sn *Snapshot) countTerm(sc *Scan, u *read.Unit, limit int64) (entries int64, err error) {
	const countMask = math.MaxUint16
	g, err := sn.Env.Group(u.Group)
	if err != nil {
		return 0, err
	}
	stat, _ := g.Shard(u.First) // any commit in the shard outdates its counts
	hash := maphash.Comparable(termSeed, [...]uint64{maphash.Bytes(termSeed, u.From), uint64(min(stat.LastTS, sc.at)), uint64(limit)})
	slot := &sn.Env.termCounts[hash%uint64(len(sn.Env.termCounts))]
	if known := slot.Load(); known&^countMask == hash&^countMask {
		return int64(known & countMask), nil
	}
	err = sn.countEntries(sc, u, func() bool { entries++; return entries < limit })
	if err == nil && entries <= countMask {
		slot.Store(hash&^countMask | uint64(entries))
	}
	return entries, err
}
