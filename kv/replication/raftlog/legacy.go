package raftlog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Data directories of formats 1 and 2 kept the logs in a Pebble store. Its keys begin with the
// group ID, u32 BE. Integers in values are u64 LE.
//
//	'c'                   replica ID and initial members, as from EncodeMembers
//	'e' │ index u64 BE    log entry: term, Raft's entry type u8, data
//	'h'                   hard state: term, vote, commit
//	'i'                   index and term of a snapshot that is being installed
//	'r'                   tombstone: ID of the last replica that was erased
//	't'                   index and term of the last truncated entry

// conversionBytes bounds the entries that a conversion holds in memory.
const conversionBytes = 4 << 20

// conversion turns the keys of such a store into records.
type conversion struct {
	batch  Batch
	groups map[schema.GroupID]*groupState
}

// copyLegacyLogs copies the Pebble store in the directory, if there is one.
func (s *Store) copyLegacyLogs(o Options) error {
	c := conversion{groups: map[schema.GroupID]*groupState{}}
	err := store.ReadLegacyLog(o.FS, o.Dir, func(key, value []byte) error {
		if err := c.add(key, value); err != nil {
			return fmt.Errorf("key %x: %w", key, err)
		}
		if c.batch.Len() < conversionBytes {
			return nil
		}
		return s.Commit(&c.batch)
	})
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(c.groups)) {
		g := c.groups[id]
		g.last = max(g.last, g.truncated)
		g.addTo(&c.batch, id)
	}
	return s.Commit(&c.batch)
}

func (c *conversion) add(key, value []byte) error {
	if len(key) < 5 {
		return errBadRecord
	}
	id := schema.GroupID(binary.BigEndian.Uint32(key))
	g := c.groups[id]
	if g == nil {
		g = &groupState{}
		c.groups[id] = g
	}
	switch key[4] {
	case 'c':
		g.members = bytes.Clone(value)
		return nil
	case 'e':
		if len(key) != 13 || len(value) < 9 {
			return errBadRecord
		}
		g.last = binary.BigEndian.Uint64(key[5:])
		c.batch.add(kindEntry, id, numbers{g.last, binary.LittleEndian.Uint64(value), uint64(value[8])}, bytes.Clone(value[9:]))
		return nil
	case 'h':
		return takeUint64s(value, &g.hard[0], &g.hard[1], &g.hard[2])
	case 'i':
		return takeUint64s(value, &g.install[0], &g.install[1])
	case 'r':
		return takeUint64s(value, &g.erased)
	case 't':
		return takeUint64s(value, &g.truncated, &g.truncatedTerm)
	}
	return errBadRecord
}
