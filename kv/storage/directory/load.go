package directory

import (
	"bytes"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
)

// loadSome copies the next stored keys into memory. After the last one, the shard is complete.
func (s *Shard) loadSome() error {
	c := s.loading
	if c.span == len(s.spans) {
		s.mu.Lock()
		defer s.mu.Unlock()
		// Older versions and tombstones were left out, also below the keys that memory had already.
		s.loading, s.complete, s.floor = nil, true, s.newest
		s.dropFilters()
		return nil
	}
	it, err := s.iterAt(c)
	if err != nil {
		return err
	}
	versions, next, err := readNewest(it, stepBytes/2)
	if err = errors.Join(err, it.Close()); err != nil {
		return err
	}
	defer s.account()
	for _, v := range versions {
		s.mu.Lock()
		s.addCopy(v)
		s.mu.Unlock()
	}
	if c.from = next; next == nil {
		c.span++
	}
	return nil
}

// storedVersion is the newest stored version of a key.
type storedVersion struct {
	storeKey, value []byte
	flags           flags
}

func (v *storedVersion) key() []byte { return v.storeKey[:len(v.storeKey)-keys.VersionLen] }

// readNewest returns the newest versions of an iterator's first keys, until they would take so many bytes of
// memory. next is the successor of the last key, or nil if no key follows.
func readNewest(it *store.Iterator, maxBytes int) (versions []storedVersion, next []byte, err error) {
	var buffer []byte
	ok := it.First()
	for size := 0; ok && size < maxBytes; {
		keyLen := len(it.Key())
		if keyLen <= keys.RowOffset+keys.VersionLen {
			return nil, nil, corrupt("key %x has no version", it.Key())
		}
		value, err := it.ValueAndErr()
		if err != nil {
			return nil, nil, err
		}
		if length := keyLen + len(value); length > cap(buffer) {
			buffer = make([]byte, 0, max(length, maxBytes/4))
		}
		buffer = append(append(buffer, it.Key()...), value...)
		v := storedVersion{buffer[:keyLen], buffer[keyLen:], stored}
		buffer, size = buffer[len(buffer):], size+itemBytes+len(buffer)
		if ok = it.Next(); ok && len(it.Key()) == keyLen && bytes.HasPrefix(it.Key(), v.key()) {
			v.flags |= coversStored
			ok = it.NextPrefix()
		}
		versions = append(versions, v)
	}
	if ok {
		next = append(bytes.Clone(versions[len(versions)-1].key()), 0)
	}
	return versions, next, it.Error()
}

// addCopy adds a stored version to memory, unless it is a tombstone or memory has its key. mu is held.
func (s *Shard) addCopy(v storedVersion) {
	// After a crash, the store can have versions of an entry that has not been applied again yet.
	ts := timestampOf(v.storeKey)
	if s.newest, s.newestStored = max(s.newest, ts), max(s.newestStored, ts); len(v.value) > 0 {
		s.treeOf(v.key()).insert(v.key(), nil, func() ref { return s.arena.add(firstVersions, v.storeKey, v.value, header{flags: v.flags}) })
	}
}

// hasKeys reports whether the store has a key of one of some kinds for a shard, or cannot tell.
func (d *Directory) hasKeys(id ID, kinds ...keys.Kind) bool {
	for _, kind := range kinds {
		if found, err := d.findKey(id, kind); found || err != nil {
			return true
		}
	}
	return false
}

func (d *Directory) findKey(id ID, kind keys.Kind) (found bool, err error) {
	it, err := d.iterBetween(id.bounds(kind))
	if err != nil {
		return false, err
	}
	found = it.First()
	return found, it.Close()
}

// iterAt returns an iterator over the stored versions from a cursor to the end of its span.
func (s *Shard) iterAt(c *cursor) (*store.Iterator, error) {
	from := s.spans[c.span].from
	if c.from != nil {
		from = keys.AppendEnd(c.from)
	}
	return s.j.d.iterBetween(from, s.spans[c.span].to)
}

func (d *Directory) iterBetween(from, to []byte) (*store.Iterator, error) {
	return d.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
}
