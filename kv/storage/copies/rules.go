package copies

import (
	"math"

	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// State says what a copy is worth to a reader.
type State uint8

const (
	// Absent means that there is no copy, or none that fits what it depends on.
	Absent State = iota
	// TooNew means that the copy has a commit which the reader must not see.
	TooNew
	// Changed means that the shard may have had commits since. The reader has to lay them over the copy.
	Changed
	// Current means that the copy has exactly the committed rows that the reader sees.
	Current
)

// Shard is a shard as one reader sees it.
type Shard struct{ newest, at schema.Timestamp }

// SeenAt returns a shard for a reader at a timestamp. newest is the shard's newest commit, or 0 if that is
// unknown. It must have been read after the reader's barrier.
func SeenAt(newest, at schema.Timestamp) Shard { return Shard{newest, at} }

// Latest returns a shard for a reader that sees all commits, such as the sealer.
func Latest(newest schema.Timestamp) Shard { return Shard{newest, math.MaxUint64} }

// Stamp returns the timestamp for a copy that the reader makes from its snapshot. ok is false if the
// snapshot may lack the newest commit, so that no other reader may use such a copy.
func (s Shard) Stamp() (commit schema.Timestamp, ok bool) {
	return s.newest, s.Copy(s.newest) == Current
}

// Copy is the rule for a copy of the whole shard as of a commit. The commit 0 stands for no copy.
func (s Shard) Copy(commit schema.Timestamp) State {
	switch {
	case commit == 0:
		return Absent
	case commit > s.at:
		return TooNew
	case commit != s.newest:
		return Changed
	}
	return Current
}

// Segment is the rule for the shard's rows in a segment. copied may be nil.
func (s Shard) Segment(copied *segment.Shard) State {
	if copied == nil {
		return Absent
	}
	return s.Copy(copied.LastTS)
}

// Summary is the rule for a summary of the shard's keys. m may be nil.
func (s Shard) Summary(m *segment.Summary) State {
	if m == nil {
		return Absent
	}
	return s.Copy(m.Commit)
}

// List is the rule for a position list, which describes the segment's copy as of the commit listed. exact
// is a commit at which no row differed from that copy, or 0.
func (s Shard) List(copied *segment.Shard, listed, exact schema.Timestamp) State {
	switch {
	case !ListFits(copied, listed):
		return Absent
	case s.Segment(copied) == TooNew:
		return TooNew
	case s.Copy(exact) != Current:
		return Changed
	}
	return Current
}

// ListFits reports whether a position list describes this copy in a segment, and not an earlier one (L4 of
// package packedindex). copied may be nil.
func ListFits(copied *segment.Shard, listed schema.Timestamp) bool {
	return copied != nil && copied.LastTS == listed
}

// Head is the rule for a head, which has taken the writes of its tail after the reader's barrier, and has no
// history below floor. Its layers lie over the segment's copy as of the commit base, or over nothing if that
// is 0. copied is the copy that the reader has, or nil. Changed means that no later reader can use the head.
func (s Shard) Head(tail *Tail, floor, base schema.Timestamp, copied *segment.Shard) State {
	switch {
	case tail.IsBroken(), base != 0 && copied != nil && copied.LastTS > base:
		return Changed
	case floor > s.at:
		return TooNew
	case base != 0 && !ListFits(copied, base):
		return Absent
	}
	return Current
}
