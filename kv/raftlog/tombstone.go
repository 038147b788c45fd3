package raftlog

import (
	"errors"

	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Erase atomically and durably replaces the log of a replica, which must not be in use, by a
// tombstone.
func Erase(db *store.Store, gid schema.GroupID, replica uint64) error {
	b := db.NewBatch()
	defer b.Close()
	err := errors.Join(
		b.DeleteRange(appendLogKey(nil, gid, 0), appendLogKey(nil, gid, 0xff), nil),
		b.Set(appendLogKey(nil, gid, logRemoved), appendUint64s(nil, replica), nil))
	if err != nil {
		return err
	}
	return db.Apply(b, true)
}

// Replicas returns the ID of the group's replica whose log is stored, and the ID of the last one
// that was erased. Each is 0 if there is none.
func Replicas(db *store.Store, gid schema.GroupID) (stored, erased uint64, err error) {
	v, err := getCopy(db.Reader(), appendLogKey(nil, gid, logBoot))
	if err == nil {
		stored, _, err = DecodeMembers(v)
	}
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return 0, 0, err
	}
	if v, err = getCopy(db.Reader(), appendLogKey(nil, gid, logRemoved)); err == nil {
		err = takeUint64s(v, &erased)
	}
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return 0, 0, err
	}
	return stored, erased, nil
}
