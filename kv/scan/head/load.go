package head

import (
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// loader fills a head that no scan has yet from a snapshot of the store.
type loader struct {
	*head
	snap  *mvcc.View
	parts *mvcc.Parts
	d     *decoder
}

// load reads the rows that the shard's segment lacks. It calls pace after each batch, which may end the load.
func (h *head) load(snap *mvcc.View, pace func() error) (err error) {
	l := loader{head: h, snap: snap}
	if l.parts, err = mvcc.NewParts(snap, h.loaded); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.parts.Close()) }()
	l.d = newDecoder(h.shape, func(batch *vector.Batch, leastID uint64, ts schema.Timestamp) error {
		return errors.Join(h.append(batch, leastID, ts), pace())
	})
	defer l.d.release()

	from, to := keys.ShardBounds(h.key.Group, h.key.Shard)
	end, err := l.findBase(from)
	if err != nil {
		return err
	}
	if end != nil {
		err := l.parts.EachVersion(from, end, func(locator, value []byte) error {
			return l.d.addVersion(locator[keys.RowOffset:], value, 0)
		})
		if err != nil {
			return err
		}
		from = end
	}
	return l.readRows(from, to)
}

// findBase makes the segment's copy the base if the shard's versions are all that differs from it, and are few
// enough. It then hides their rows, and returns the bound of row keys after the sealed rows. Otherwise it returns nil.
func (l *loader) findBase(from []byte) (end []byte, err error) {
	id := segment.ID{Group: l.key.Group, Table: l.key.Shard.Table, Block: segment.Block(l.shape.codec.Table(), l.key.Shard.Start)}
	reader := segment.NewLazyReader(l.snap)
	header, err := l.snap.Segments().Find(reader, id)
	if errors.Is(err, segment.ErrCorrupt) { // there is none, or reading the parts will tell
		err = nil
	}
	if err = errors.Join(err, reader.Close()); header == nil || err != nil {
		return nil, err
	}
	var copied *segment.Shard
	for i := range header.Shards {
		if header.Shards[i].ID == l.key.Shard {
			copied = &header.Shards[i]
		}
	}
	if copied == nil {
		return nil, nil
	}
	if end, _, err = l.parts.SealedEnd(id, copied); end == nil || err != nil {
		return nil, err
	}
	lowest := l.open()
	err = l.parts.EachVersion(from, end, func(locator, _ []byte) error {
		key := locator[keys.RowOffset:]
		number, err := l.shape.numberOf(key)
		switch {
		case err != nil:
			return err
		case l.shape.number < 0:
			return errNeedsRowIDs
		case !l.shape.codec.RowID() && copied.Times.Miss(number, number): // most versions are new readings
			return nil
		case l.hidden >= maxHiddenKeys/2:
			return errTooManyKeys
		}
		return l.hide(lowest, key, number, 0)
	})
	if errors.Is(err, errTooManyKeys) {
		lowest.hides, l.hidden = hiddenKeys{}, 0
		return nil, nil
	}
	l.base = copied.LastTS
	return end, err
}

// readRows reads the rows in the key range [from, to).
func (l *loader) readRows(from, to []byte) (err error) {
	// A Scanner turns each part into single rows, which takes longer than sorting them. So it gets only
	// the rows from the first version on.
	hasOnlyParts, err := l.parts.Alone(from, to)
	if err != nil {
		return err
	}
	firstVersion := to
	if !hasOnlyParts {
		firstVersion = l.parts.FirstVersion()
	}
	if err := l.readParts(from, firstVersion); err != nil || hasOnlyParts {
		return errors.Join(err, l.d.flush())
	}
	rows, err := mvcc.NewScanner(l.snap, l.shape.codec, l.loaded, true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	rows.Seek(firstVersion, to, nil)
	for more := true; more && err == nil; {
		if err = l.d.flush(); err == nil {
			more, err = rows.Fill(&l.d.morsel)
			l.d.ts = 0
		}
	}
	return errors.Join(err, l.d.flush())
}

func (l *loader) readParts(from, to []byte) error {
	for l.parts.Seek(from, to); ; {
		part, err := l.parts.Next(false)
		if part == nil || err != nil {
			return err
		}
		first, end, err := part.Within(from, to)
		if err == nil {
			err = l.d.addPart(part, first, max(first, end), 0)
		}
		if err != nil {
			return err
		}
	}
}
