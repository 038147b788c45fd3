package packedindex

import (
	"bytes"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/meta/schema"
)

// Verify returns an error if a search would miss an entry of a shard's valid list. A scan of the whole
// index cannot show that, because it uses neither the keys of the pages nor their separators and hints.
func Verify(x Index, g schema.GroupID, shard schema.ShardID) (err error) {
	pages, err := OpenPages(x.View)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, pages.Close()) }()
	c, err := newCopyReader(x)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	at, p := place{g, shard}, &pages.current
	copied, err := c.moveTo(at)
	if copied == nil || err != nil {
		return err
	}
	_, hasPage, err := pages.seek(at, x.ID, nil)
	if !hasPage || err != nil || !copies.ListFits(copied, p.copied) {
		return err
	}
	var entries batch
	var previous, pageKey []byte
	first, count := p.stamp, 0
	for ; hasPage && err == nil; hasPage, err = pages.step(false) {
		positions := make([]uint32, p.count)
		for i := range positions {
			positions[i] = p.position(i)
		}
		if err := c.read(&entries, positions); err != nil {
			return err
		}
		for i := range positions {
			entry := entries.entry(i)
			// The entry is not below itself, and it is below the key that follows it directly.
			from, _ := p.bracket(entry)
			_, to := p.bracket(append(entry, 0))
			if from > i || to <= i || bytes.Compare(previous, entry) >= 0 {
				return corrupt("has an entry where a search would not find it")
			}
			previous = append(previous[:0], entry...)
		}
		count += p.count
		if pageKey = previous; count == int(copied.Rows) {
			pageKey = afterEntries
		}
		key := pages.it.Key()
		if p.stamp != first || !bytes.Equal(key[keys.EntryOffset:len(key)-1], pageKey) {
			return corrupt("has a page that does not belong to it")
		}
	}
	if err == nil && count != int(copied.Rows) {
		return corrupt("lacks rows")
	}
	return err
}
