package replica

import (
	"encoding/binary"
	"hash/maphash"
	"slices"

	"github.com/dejaq/fasti/kv/hashtable"
	"github.com/dejaq/fasti/kv/keys"
)

const (
	// endsMost bounds the series of a group: 6 MiB.
	endsMost = 1 << 16
	// endsKept is how many ends of a series are known. Clients that write at once overtake each other, so that
	// readings of one host come a little out of order.
	endsKept = 8
	// endsNoted bounds the keys of one entry: a load of more is not followed.
	endsNoted = 1 << 13
	// endLen is how many bytes of a key are its end: a time, or a number that counts up. Of a short key
	// it is half: both may be an int4.
	endLen = 8
	// endsInVain is how many more entries than not had all their keys behind the top of a shard when
	// its ends are given up: the top is enough.
	endsInVain = 16
)

// ends knows of each series of row keys, which differ in their ends alone, the greatest: what lies behind
// them or between them is free, and so is the first key of a series. Readings of many hosts come so when their
// keys begin with the host. It has all keys of the shards whose epoch is its own: which were empty when the
// machine opened. The machine's mu guards it.
type ends struct {
	seed   maphash.Seed
	series hashtable.Table[uint32] // index of newest + 1, by a hash of the series: two that share it count as one
	newest []newestEnds
	epoch  uint32 // from 1; it changes when there are too many series, and all begin anew

	added []ended // by the entry being applied: the applier's
}

type ended struct {
	shard       *shard
	series, end uint64
}

// newestEnds are the greatest ends of a series, rising, with zeros before them if there are few. All that are
// greater than the first are there.
type newestEnds [endsKept]uint64

func (n *newestEnds) add(end uint64) {
	i := 0
	for i < endsKept && n[i] < end {
		i++
	}
	if i > 0 && (i == endsKept || n[i] != end) {
		copy(n[:i-1], n[1:i])
		n[i-1] = end
	}
}

func (n *newestEnds) free(end uint64) bool { return end > n[0] && !slices.Contains(n[1:], end) }

func newEnds() ends {
	return ends{seed: maphash.MakeSeed(), epoch: 1}
}

// split returns the series and the end of a row's locator.
func (e *ends) split(locator []byte) (series, end uint64) {
	n := min(endLen, (len(locator)-keys.RowOffset+1)/2)
	// What the last bytes have of the series is the same in all of it.
	return maphash.Bytes(e.seed, locator[:len(locator)-n]), binary.BigEndian.Uint64(locator[len(locator)-endLen:])
}

// note takes in what an entry writes.
func (e *ends) note(s *shard, locator []byte) {
	switch {
	case s.lastTS > 0 && s.ends != e.epoch:
	case len(e.added) == endsNoted:
		s.addUnnoted = true
	default:
		series, end := e.split(locator)
		e.added = append(e.added, ended{s, series, end})
	}
}

// publish takes over what was noted, when the shards know whether they are in it.
func (e *ends) publish() {
	for _, a := range e.added {
		if a.shard.ends != e.epoch {
			continue
		}
		at := e.series.Get(a.series)
		if at == 0 {
			e.newest = append(e.newest, newestEnds{})
			at = uint32(len(e.newest))
			e.series.Put(a.series, at)
		}
		e.newest[at-1].add(a.end)
	}
	e.added = e.added[:0]
	if len(e.newest) > endsMost {
		e.series, e.newest = hashtable.Table[uint32]{}, e.newest[:0]
		e.epoch++
	}
}

// free reports whether a shard has never had the row with a locator. It may have been without it all the
// same when that is false.
func (e *ends) free(s *shard, locator []byte) bool {
	if s == nil || s.ends != e.epoch {
		return false
	}
	series, end := e.split(locator)
	at := e.series.Get(series)
	return at == 0 || e.newest[at-1].free(end)
}
