package directory

import (
	"bytes"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
)

// KindRecord is the kind of the keys that say which shards have journals.
const KindRecord = kindRecord

// Flatten gives the versions in a shard's journal their own keys, and deletes the journal. It is for a store
// that nobody uses, and that may lack any page, body or record. It skips a version whose body is
// missing, and calls skipped with the keys of the row and the body. That also happens to garbage in an intact journal.
func Flatten(data *store.Store, id ID, skipped func(rowKey, bodyKey []byte)) (err error) {
	from, to := id.bounds(keys.KindPage)
	pages, err := data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	batch := data.NewBatch()
	defer func() { err = errors.Join(err, pages.Close(), batch.Close()) }()
	bodies, err := store.CloneIter(pages)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bodies.Close()) }()
	var body bodyReader
	for ok := pages.First(); ok; ok = pages.Next() {
		var page pageReader
		if positionOf(pages.Key()) != 0 { // the marker is no page
			page = readPage(pages.Value())
		}
		for w := new(Write); page.next(w); {
			if w.hasBody {
				if w.Value, err = body.wholeValue(bodies, id, w.Value); store.Damage(err) != nil {
					skipped(w.Key, body.key)
					continue
				} else if err != nil {
					return err
				}
			}
			if err := batch.Set(keys.AppendVersion(append(id.appendPrefix(nil, w.kind()), w.Key...), w.TS), w.Value, nil); err != nil {
				return err
			}
		}
		if err := errors.Join(page.err, batch.Delete(pages.Key(), nil), data.Apply(batch)); err != nil {
			return err
		}
		batch.Reset()
	}
	// Range deletions are costly, and most shards have no journal.
	if from, to = id.bounds(keys.KindBody); bodies.SeekGE(from) && bytes.Compare(bodies.Key(), to) < 0 {
		if err := batch.DeleteRange(from, to, nil); err != nil {
			return err
		}
	}
	return errors.Join(batch.Delete(id.recordKey(), nil), data.Apply(batch))
}
