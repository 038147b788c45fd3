package txn

import (
	"errors"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// oneRow is what a statement sees of one key.
type oneRow struct {
	locator []byte
	value   []byte // empty: there is none
}

// rowOf returns the row of a key in a shard, before it is looked up.
func rowOf(c *mvcc.Codec, sh *schema.Shard, key []vector.Datum) oneRow {
	at := make([]byte, 0, keys.RowOffset+32) // and the keys of most tables
	return oneRow{locator: c.AppendKeyPrefix(keys.AppendRowPrefix(at, sh.Group, sh.ID), key)}
}

func (r *oneRow) key() []byte { return r.locator[keys.RowOffset:] }

// movedLocator returns the locator of the same row key in another shard.
func movedLocator(locator []byte, to *schema.Shard) []byte {
	return append(keys.AppendRowPrefix(nil, to.Group, to.ID), locator[keys.RowOffset:]...)
}

// look finds, on a single node, the value of a row in a shard, behind the barrier of its key; own is what the transaction has
// written in the group, nil for nothing. Of a row that lies in a part the value is a byte that is none.
func (t *Txn) look(r *oneRow, own *written, sh *schema.Shard) (err error) {
	var ok bool
	if r.value, ok, err = own.value(r.locator, sh.ID); ok || err != nil {
		return err
	}
	g, err := t.db.group(sh.Group)
	if err != nil {
		return err
	}
	if r.value, ok = g.Newest(sh.ID, r.locator, t.readTS, nil); ok {
		return nil
	}
	seek := mvcc.NewLiveSeeker(t.db.opts.Data, t.readTS)
	defer func() { err = errors.Join(err, seek.Close()) }()
	ts, v, ok, err := seek.NewestAt(r.locator, t.readTS)
	if err != nil {
		return err
	}
	r.value = append(r.value, v...)
	t.db.noteLookup(seek, sh.ID.Table)
	if !seek.InDirectory() && (!ok || !mvcc.InPart(v)) {
		g.Found(sh.ID, r.locator, ts, r.value, t.readTS)
	}
	return nil
}

// noteLookup counts the Seeker's last lookup towards caching its shard.
func (db *DB) noteLookup(seek *mvcc.Seeker, storage schema.TableID) {
	if seek.InDirectory() {
		return
	}
	if tbl := db.opts.Table(storage); tbl != nil && regularWithKey(tbl) {
		seek.Missed(false)
	}
}
