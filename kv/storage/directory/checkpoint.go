package directory

import (
	"bytes"
	"encoding/binary"
	"errors"
	"runtime"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// A checkpoint tells followers which of a shard's old versions are still live, so that they can delete
// their old pages without reading them. A queue that is consumed in order has hardly any such versions.
// This file makes checkpoints on the leader. follow.go applies them.

const (
	// A shard has about marksPerSlack marks for each Directory.slack of its pages. The pieces of a
	// checkpoint are as long as the distance between two marks.
	marksPerSlack = 16
	// A checkpoint lists at most 1/minFreedPerByte of the bytes that it frees, and maxListedSlacks times
	// Directory.slack. The second limit keeps it short, because trimming waits for it.
	minFreedPerByte, maxListedSlacks = 4, 2
	// listedByteCost is how many freed bytes are worth listing one more. Each follower has to store a
	// listed version, and to delete it later.
	listedByteCost = 8
)

// Checkpoint is one piece of a checkpoint. It stays true wherever it comes in the log.
type Checkpoint struct {
	Shard schema.ShardID
	// Of the versions at or below Cut, a read at Horizon sees only the listed ones.
	Cut, Horizon schema.Timestamp
	// From and To are the half-open range of keys that the piece covers. Each is a keys.Kind followed by
	// the beginning of a row key or of an entry's key.
	From, To []byte
	// Versions lists the versions in key order, as a page without bodies. It is empty if there are none.
	Versions []byte
}

// checkpointHeader is the length of the shard, the cut and the horizon in an encoded Checkpoint.
const checkpointHeader = keys.ShardLen + 8 + 8

// Encode returns the piece as a log entry has it. Package replica describes the format.
func (c *Checkpoint) Encode() []byte {
	le := binary.LittleEndian
	dst := le.AppendUint64(le.AppendUint64(keys.AppendShard(nil, c.Shard), uint64(c.Cut)), uint64(c.Horizon))
	for _, bound := range [][]byte{c.From, c.To} {
		dst = append(binary.AppendUvarint(dst, uint64(len(bound))), bound...)
	}
	return append(dst, c.Versions...)
}

// DecodeCheckpoint returns a valid piece, which aliases b.
func DecodeCheckpoint(b []byte) (*Checkpoint, error) {
	c := &Checkpoint{Versions: b[min(len(b), checkpointHeader):]}
	for _, bound := range []*[]byte{&c.From, &c.To} {
		size, n := binary.Uvarint(c.Versions)
		if n <= 0 || size > uint64(len(c.Versions)-n) {
			return nil, errors.New("directory: truncated checkpoint")
		}
		*bound, c.Versions = c.Versions[n:][:size:size], c.Versions[n:][size:]
	}
	le := binary.LittleEndian
	c.Shard, c.Cut, c.Horizon = keys.Shard(b), schema.Timestamp(le.Uint64(b[keys.ShardLen:])), schema.Timestamp(le.Uint64(b[keys.ShardLen+8:]))
	return c, c.Validate()
}

// firstBound and lastBound enclose all keys of a shard.
var firstBound, lastBound = []byte{byte(keys.KindRow)}, []byte{byte(keys.KindIndex) + 1}

// bound returns the cursor as Checkpoint.From has it.
func (c *cursor) bound() []byte {
	return append([]byte{firstBound[0] + byte(c.span)}, c.from[min(keys.RowOffset, len(c.from)):]...)
}

// Validate returns an error unless the piece is well-formed.
func (c *Checkpoint) Validate() error {
	if c.Cut == 0 || c.Cut > c.Horizon || bytes.Compare(c.From, firstBound) < 0 || bytes.Compare(c.From, c.To) >= 0 || bytes.Compare(c.To, lastBound) > 0 {
		return errors.New("directory: invalid bounds of a checkpoint")
	}
	if len(c.Versions) == 0 {
		return nil
	}
	var w Write
	var key []byte
	r, lowest := readPage(c.Versions), slices.Clone(c.From)
	for r.next(&w) {
		key = append(append(key[:0], byte(w.kind())), w.Key...)
		if w.TS > c.Cut || w.hasBody || len(w.Value) == 0 || bytes.Compare(key, lowest) < 0 || bytes.Compare(key, c.To) >= 0 {
			return errors.New("directory: invalid version in a checkpoint")
		}
		lowest = append(append(lowest[:0], key...), 0)
	}
	return r.err
}

// mark says that the pages before a position have no version above a timestamp. Marks ascend in both.
type mark struct {
	position uint64
	newest   schema.Timestamp
}

// addMark may add a mark at the end of the pages that have been written or replayed so far.
func (s *Shard) addMark(position uint64) {
	if position < s.markedAt+uint64(s.j.d.slack()/marksPerSlack) || s.newestJournaled == 0 {
		return
	}
	s.marks, s.markedAt = append(s.marks, mark{position, s.newestJournaled}), position
	s.policy.markedSize = s.j.replica.Size(s.id.Shard).Bytes
	// No append-only shard has a journal that reaches back further than its limit.
	s.dropMarks(position - min(position, uint64(s.appendLimit())))
}

// dropMarks forgets the marks at or before a position.
func (s *Shard) dropMarks(position uint64) {
	for len(s.marks) > 0 && s.marks[0].position <= position {
		s.marks = s.marks[1:]
	}
}

// marksUpTo returns the marks whose pages have no version above a timestamp.
func (s *Shard) marksUpTo(ts schema.Timestamp) []mark {
	return s.marks[:sort.Search(len(s.marks), func(i int) bool { return s.marks[i].newest > ts })]
}

// errNoCheckpoint ends a checkpoint whose shard no longer has all live versions in memory.
var errNoCheckpoint = errors.New("directory: the shard is not complete")

// Checkpoint calls send with each piece of a checkpoint, if the shard is due for one and it would be
// short. All commits up to the horizon must have been applied. The shard must not have been trimmed above
// the horizon, and must not be until Checkpoint returns. It takes the lock itself, but not around send.
func (j *Journal) Checkpoint(id schema.ShardID, horizon schema.Timestamp, send func(*Checkpoint) error) error {
	s, candidates, freedFrom := j.planCheckpoint(id, horizon)
	if len(candidates) == 0 {
		return nil
	}
	cut, listed, err := s.chooseCut(candidates, freedFrom, horizon)
	if err == nil && cut.position != 0 {
		err = s.sendCheckpoint(Checkpoint{Shard: id, Cut: cut.newest, Horizon: horizon}, listed > 0, send)
	}
	if err == nil {
		j.Lock()
		s.policy.checkpointedAt = max(s.policy.checkpointedAt, cut.position)
		j.Unlock()
	}
	if errors.Is(err, errNoCheckpoint) || store.Damage(err) != nil {
		return nil // the followers will rebuild the shard when their journals get too long
	}
	return err
}

// planCheckpoint returns the marks at which a checkpoint could cut, if one is due. The journals of the
// followers correspond to this one from the position freedFrom on.
func (j *Journal) planCheckpoint(id schema.ShardID, horizon schema.Timestamp) (s *Shard, candidates []mark, freedFrom uint64) {
	j.Lock()
	defer j.Unlock()
	// A follower would have to rebuild the shard for each late commit. And it cannot share a body between
	// the versions of a long row, so it would write more than it saves.
	if s = j.shards[id]; s == nil || !s.isCompleteAt(horizon) || s.next < s.policy.lateUntil || s.arena.bodies > s.arena.live {
		return nil, nil, 0
	}
	// Each attempt visits all keys, so the pause between two grows with their number.
	pause, limit := uint64(max(j.d.slack(), int64(s.arena.live)/3)), uint64(s.appendLimit())
	if s.next < s.policy.attemptedAt+pause {
		return nil, nil, 0
	}
	s.policy.attemptedAt = s.next
	freedFrom = max(s.policy.checkpointedAt, s.next-min(s.next, limit))
	for _, m := range s.marksUpTo(horizon) {
		// The rest of the journal must stay within its limit until the next checkpoint.
		if m.position > freedFrom && s.next-m.position+pause < limit {
			candidates = append(candidates, m)
		}
	}
	return s, candidates, freedFrom
}

// isCompleteAt reports whether memory has every version that a read at a timestamp sees.
func (s *Shard) isCompleteAt(at schema.Timestamp) bool {
	return s.complete && s.floor <= at && s.appendOnly == nil && s.damage == nil && !s.removed
}

// chooseCut returns the best candidate and the bytes that it needs listed. The mark is zero if all need too many.
func (s *Shard) chooseCut(candidates []mark, freedFrom uint64, horizon schema.Timestamp) (best mark, bestListed int64, err error) {
	// liveBytes[i] counts the live versions that candidate i is the first to cut off.
	liveBytes := make([]int64, len(candidates)+1)
	for c := new(cursor); c.span < len(s.spans) && err == nil; {
		err = s.visitLive(c, horizon, func(r record) (bool, error) {
			ts := r.ts()
			i := sort.Search(len(candidates), func(i int) bool { return candidates[i].newest >= ts })
			liveBytes[i] += int64(r.keyLen() - keys.RowOffset + r.valueLen() + r.bodyBytes())
			return true, nil
		})
	}
	var listed, bestGain int64
	for i, m := range candidates {
		freed := int64(m.position - freedFrom)
		if listed += liveBytes[i]; listed > min(freed/minFreedPerByte, maxListedSlacks*s.j.d.slack()) {
			continue
		}
		if gain := freed - listedByteCost*listed; best.position == 0 || gain > bestGain {
			best, bestListed, bestGain = m, listed, gain
		}
	}
	return best, bestListed, err
}

// sendCheckpoint fills in the pieces of a checkpoint, and sends them.
func (s *Shard) sendCheckpoint(piece Checkpoint, hasVersions bool, send func(*Checkpoint) error) error {
	if !hasVersions {
		piece.From, piece.To = firstBound, lastBound
		return send(&piece)
	}
	pieceBytes := int(s.j.d.slack()/marksPerSlack) + 1
	for c := new(cursor); c.span < len(s.spans); {
		var page pageWriter
		for piece.From = c.bound(); c.span < len(s.spans) && len(page.data) < pieceBytes; {
			err := s.visitLive(c, piece.Horizon, func(r record) (more bool, err error) {
				if r.ts() <= piece.Cut {
					w := r.write()
					w.Value, err = s.wholeValue(r)
					w.hasBody = false
					page.add(&w)
				}
				return len(page.data) < pieceBytes, err
			})
			if err != nil {
				return err
			}
		}
		piece.To, piece.Versions = c.bound(), page.data
		if err := send(&piece); err != nil {
			return err
		}
	}
	return nil
}

// visitLive calls visit with the versions that a read at a timestamp sees, without tombstones. It moves
// the cursor over a few keys, or until visit returns false. It takes the Journal's lock itself.
func (s *Shard) visitLive(c *cursor, at schema.Timestamp, visit func(record) (more bool, err error)) (err error) {
	defer runtime.Gosched() // a commit that has waited for the lock goes first
	s.j.Lock()
	defer s.j.Unlock()
	defer s.j.discard() // visit may have opened an iterator
	if !s.isCompleteAt(at) {
		return errNoCheckpoint
	}
	visited := 0
	s.walkFrom(c, func(x ref) bool {
		for x != 0 && s.arena.record(x).ts() > at {
			x = s.arena.record(x).older()
		}
		more := true
		if x != 0 && s.arena.record(x).valueLen() > 0 {
			more, err = visit(s.arena.record(x))
		}
		visited++
		return more && err == nil && visited < 8*stepKeys
	})
	return err
}
