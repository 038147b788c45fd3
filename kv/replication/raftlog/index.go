package raftlog

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/replication/wal"
	"github.com/dejaq/fasti/meta/schema"
)

// index is the result of all records. Writing and replaying update it by the same method, apply.
type index struct {
	groups map[schema.GroupID]*groupState
	// liveBytes has the size of the retained entries in each file.
	liveBytes map[uint32]int64
}

func newIndex() index {
	return index{groups: map[schema.GroupID]*groupState{}, liveBytes: map[uint32]int64{}}
}

// groupState is the stored state of one group.
type groupState struct {
	members       []byte // from EncodeMembers; empty if the group has no replica here
	erased        uint64
	hard, install numbers
	// The log has the entries after truncated, up to last.
	truncated, truncatedTerm, last uint64
	// entries ends with entry last. During a replay it may lack the oldest entries, which
	// are then collected in copies.
	entries []location
	copies  map[uint64]location
}

// location says where an entry is stored.
type location struct {
	at   wal.Position
	term uint64
	size uint32 // of the record's payload
}

// find returns the location of an entry, or nil.
func (g *groupState) find(entry uint64) *location {
	if entry > g.last || g.last-entry >= uint64(len(g.entries)) {
		return nil
	}
	return &g.entries[len(g.entries)-1-int(g.last-entry)]
}

// addTo adds the records that restore everything but the entries.
func (g *groupState) addTo(b *Batch, id schema.GroupID) {
	b.add(kindReplica, id, numbers{g.erased}, g.members)
	b.add(kindHard, id, g.hard, nil)
	b.add(kindInstall, id, g.install, nil)
	b.add(kindBounds, id, numbers{g.truncated, g.truncatedTerm, g.last}, nil)
}

// replay applies a stored record.
func (x *index) replay(at wal.Position, payload []byte) error {
	r, err := decodeRecord(payload)
	if err == nil {
		x.apply(&r, at, len(payload))
	}
	return err
}

func (x *index) apply(r *record, at wal.Position, size int) {
	g := x.groups[r.group]
	if g == nil {
		g = &groupState{copies: map[uint64]location{}}
		x.groups[r.group] = g
	}
	entry, here := r.numbers[0], location{at: at, term: r.numbers[1], size: uint32(size)}
	switch r.kind {
	case kindReplica:
		g.erased, g.members = r.numbers[0], bytes.Clone(r.data)
	case kindHard:
		g.hard = r.numbers
	case kindInstall:
		g.install = r.numbers
	case kindBounds:
		g.truncated, g.truncatedTerm = r.numbers[0], r.numbers[1]
		x.setLast(g, r.numbers[2])
		if keep := g.last - g.truncated; keep < uint64(len(g.entries)) {
			drop := len(g.entries) - int(keep)
			x.count(-1, g.entries[:drop]...)
			if g.entries = g.entries[drop:]; drop > len(g.entries) {
				g.entries = append([]location(nil), g.entries...) // frees the dropped ones
			}
		}
	case kindEntry:
		x.setLast(g, entry-1)
		g.entries, g.last = append(g.entries, here), entry
		x.count(1, here)
	case kindCopy:
		if original := g.find(entry); original != nil {
			x.count(-1, *original)
			x.count(1, here)
			*original = here
		} else {
			g.copies[entry] = here // the original's file has been released
		}
	}
}

// setLast makes the log end at an entry. If that is not a known one, no known entry remains.
func (x *index) setLast(g *groupState, last uint64) {
	keep := 0
	if g.find(last) != nil {
		keep = len(g.entries) - int(g.last-last)
	}
	x.count(-1, g.entries[keep:]...)
	g.entries, g.last = g.entries[:keep], last
}

// count adds entries to liveBytes, or subtracts them for a sign of -1.
func (x *index) count(sign int64, entries ...location) {
	var sum int64
	for i, e := range entries {
		sum += entryOverhead + int64(e.size)
		if file := e.at.File(); i == len(entries)-1 || entries[i+1].at.File() != file {
			x.liveBytes[file] += sign * sum
			sum = 0
		}
	}
}

// finishReplay puts the copied entries in their places, and verifies that each log is complete.
func (x *index) finishReplay() error {
	for id, g := range x.groups {
		lastCopied := g.last - uint64(len(g.entries))
		if len(g.members) == 0 && g.erased == 0 || lastCopied < g.truncated {
			return fmt.Errorf("the log of group %d has no beginning", id)
		}
		var oldest []location
		for previous := g.truncated; previous < lastCopied; previous++ {
			e, ok := g.copies[previous+1]
			if !ok {
				return fmt.Errorf("the log of group %d lacks entry %d", id, previous+1)
			}
			oldest = append(oldest, e)
		}
		x.count(1, oldest...)
		g.entries, g.copies = slices.Insert(g.entries, 0, oldest...), map[uint64]location{}
	}
	return nil
}
