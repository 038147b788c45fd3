package raftlog

import "github.com/dejaq/fasti/meta/schema"

// Erase atomically and durably replaces the log of a replica, which must not be in use, by a
// tombstone.
func Erase(db *Store, gid schema.GroupID, replica uint64) error {
	var b Batch
	(&groupState{erased: replica}).addTo(&b, gid)
	return db.Commit(&b)
}

// Replicas returns the ID of the group's replica whose log is stored, and the ID of the last one
// that was erased. Each is 0 if there is none.
func Replicas(db *Store, gid schema.GroupID) (stored, erased uint64, err error) {
	state := db.state(gid)
	if len(state.members) > 0 {
		stored, _, err = DecodeMembers(state.members)
	}
	return stored, state.erased, err
}
