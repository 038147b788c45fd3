package rowstore

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/base/hashtable"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
)

const (
	// seriesBytes is about the memory of a series.
	seriesBytes = 100
	// endsKept is how many ends of a series are known. Clients that write at once overtake each other, so that
	// readings of one host come a little out of order.
	endsKept = 8
	// endsNoted bounds the keys of one entry that are tracked.
	endsNoted = 1 << 13
	// endLen is how many bytes of a key are its end: a time, or a number that counts up. Of a short key
	// it is half: both may be an int4.
	endLen = 8
	// endsInVain is how many more entries than not had all their keys behind the top of a shard when
	// such keys are no longer tracked: the top is enough.
	endsInVain = 16
)

// ends lets an insert skip the lookup for a duplicate key. It splits a row key into a series (say, a
// host) and an end (say, a timestamp), and keeps the greatest ends of each series. A key is certainly new
// if its series is unknown, or if its end is above the smallest one kept and not among them.
//
// Keys that are not tracked, such as those of a load, raise their shard's floor instead. Only shards
// that were empty when they came into use are covered. The group's mutex guards it.
type ends struct {
	seed   maphash.Seed
	series hashtable.Table[uint32] // index of newest + 1, by a hash of the series: two that share it count as one
	newest []newestEnds
	epoch  uint32 // from 1; it changes when there are too many series, and all begin anew
	share  *store.Share

	added []ended // by the entry being applied: the writer's
}

type ended struct{ series, end uint64 }

// shardEnds is what ends knows about one shard.
type shardEnds struct {
	// No key has an end above greatest. Those above floor are all tracked, as long as epoch is current.
	greatest, floor uint64
	epoch           uint32
	// scattered is how many entries more than not had a key that was not behind top, within ±endsInVain.
	scattered int8

	addGreatest, addFloor uint64 // with the entry being applied: the writer's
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

func (e *ends) seriesOf(locator []byte) uint64 {
	n := min(endLen, (len(locator)-keys.RowOffset+1)/2)
	return maphash.Bytes(e.seed, locator[:len(locator)-n])
}

// endOf returns the end of a row's locator. That of a short key includes some bytes of its series.
func endOf(locator []byte) uint64 { return binary.BigEndian.Uint64(locator[len(locator)-endLen:]) }

// floor returns the end above which all keys of a shard are tracked.
func (e *ends) floor(s *Shard) uint64 {
	if s.ends.epoch != e.epoch {
		return s.ends.greatest
	}
	return s.ends.floor
}

// note takes in what an entry writes.
func (e *ends) note(s *Shard, locator []byte) {
	end := endOf(locator)
	s.ends.addGreatest = max(s.ends.addGreatest, end)
	switch {
	case !s.hasTop, end <= s.ends.floor:
	case len(e.added) == endsNoted, s.ends.scattered == -endsInVain && bytes.Compare(locator[keys.RowOffset:], s.top) > 0:
		s.ends.addFloor = max(s.ends.addFloor, end)
	default:
		e.added = append(e.added, ended{e.seriesOf(locator), end})
	}
}

// publishShard takes over what was noted about a shard. It comes before publish.
func (e *ends) publishShard(s *Shard) {
	x := &s.ends
	if s.pending.skipsEnds {
		x.addFloor, x.addGreatest = math.MaxUint64, math.MaxUint64
	}
	x.floor = max(e.floor(s), x.addFloor)
	x.greatest, x.epoch = x.addGreatest, e.epoch
	if s.pending.isInside {
		x.scattered = min(x.scattered+1, endsInVain)
	} else {
		x.scattered = max(x.scattered-1, -endsInVain)
	}
}

// publish takes over the keys that were noted.
func (e *ends) publish() {
	for _, a := range e.added {
		at := e.series.Get(a.series)
		if at == 0 {
			e.newest = append(e.newest, newestEnds{})
			at = uint32(len(e.newest))
			e.series.Put(a.series, at)
		}
		e.newest[at-1].add(a.end)
	}
	e.added = e.added[:0]
	size := int64(len(e.newest)) * seriesBytes
	if e.share.Hold(size); size > 0 && size > e.share.Limit() {
		e.reset()
	}
}

// reset forgets all series.
func (e *ends) reset() {
	e.series, e.newest = hashtable.Table[uint32]{}, nil
	e.share.Hold(0)
	e.epoch++
}

// free reports whether a shard has never had the row with a locator. It may have been without it all the
// same when that is false.
func (e *ends) free(s *Shard, locator []byte) bool {
	end := endOf(locator)
	if !s.hasTop || end <= e.floor(s) {
		return false
	}
	if end > s.ends.greatest {
		return true
	}
	at := e.series.Get(e.seriesOf(locator))
	return at == 0 || e.newest[at-1].free(end)
}
