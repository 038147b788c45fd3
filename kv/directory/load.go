package directory

import (
	"bytes"
	"errors"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/store"
)

// loadSome copies the next stored keys into memory. After the last one, the shard is complete.
func (s *Shard) loadSome() (err error) {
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
	defer func() { err = errors.Join(err, it.Close()) }()
	defer s.account()
	var storeKey, value []byte
	ok := it.First()
	for size := 0; ok && size < stepBytes/2; size += itemBytes + len(storeKey) + len(value) {
		if storeKey = append(storeKey[:0], it.Key()...); len(storeKey) <= keys.RowOffset+keys.VersionLen {
			return corrupt("key %x has no version", storeKey)
		}
		v, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		value = append(value[:0], v...)
		key, h := storeKey[:len(storeKey)-keys.VersionLen], header{flags: stored}
		if ok = it.Next(); ok && len(it.Key()) == len(storeKey) && bytes.HasPrefix(it.Key(), key) {
			h.flags |= coversStored
			ok = it.NextPrefix()
		}
		if err := it.Error(); err != nil {
			return err
		}
		s.mu.Lock()
		// After a crash, the store can have versions of an entry that has not been applied again yet.
		s.newest, s.newestStored = max(s.newest, timestampOf(storeKey)), max(s.newestStored, timestampOf(storeKey))
		if len(value) > 0 {
			s.treeOf(key).insert(key, nil, func() ref { return s.arena.add(firstVersions, storeKey, value, h) })
		}
		s.mu.Unlock()
	}
	if ok {
		c.from = append(storeKey[:len(storeKey)-keys.VersionLen], 0) // the key's successor
	} else {
		*c = cursor{span: c.span + 1}
	}
	return it.Error()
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
	from, to := id.bounds(kind)
	it, err := d.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return false, err
	}
	found = it.First()
	return found, it.Close()
}

// iterAt returns an iterator over the stored versions from a cursor to the end of its span.
func (s *Shard) iterAt(c *cursor) (*store.Iterator, error) {
	bounds := store.IterOptions{LowerBound: s.spans[c.span].from, UpperBound: s.spans[c.span].to}
	if c.from != nil {
		bounds.LowerBound = keys.AppendEnd(c.from)
	}
	return s.j.d.data.NewIter(&bounds)
}
