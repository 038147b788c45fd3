package store

import (
	"errors"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// ReadLegacyLog calls visit with each key of the Pebble store in which older releases kept the Raft
// logs, in ascending order. It changes nothing, and does nothing if dir has no such store.
func ReadLegacyLog(fs FS, dir string, visit func(key, value []byte) error) (err error) {
	names, err := fs.List(dir)
	if err != nil || !slices.ContainsFunc(names, holdsKeys) {
		return err
	}
	db, err := pebble.Open(dir, &pebble.Options{
		FS: Overlay(fs), ReadOnly: true, Logger: logger{&Store{failing: make(chan struct{})}},
		// The iterator returns corruption as an error. By default it would also end the process.
		EventListener: &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}},
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	it, err := db.NewIter(nil)
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		var value []byte
		if value, err = it.ValueAndErr(); err == nil {
			err = visit(it.Key(), value)
		}
	}
	return errors.Join(err, it.Close())
}

// RemoveLegacyLog deletes the files of that store, and leaves the other files in dir.
func RemoveLegacyLog(fs FS, dir string) error {
	names, err := fs.List(dir)
	for _, name := range names {
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		if holdsKeys(name) || slices.ContainsFunc([]string{"MANIFEST-", "OPTIONS-", "marker.", "temporary.", "LOCK"}, hasPrefix) {
			err = errors.Join(err, fs.Remove(fs.PathJoin(dir, name)))
		}
	}
	return err
}

func holdsKeys(file string) bool {
	return strings.HasSuffix(file, ".log") || strings.HasSuffix(file, ".sst")
}
