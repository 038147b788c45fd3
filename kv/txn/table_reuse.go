package txn

import (
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// The state of a table is a quarter of what a small transaction allocates, and new memory is seldom
// in the processor's cache. So the states of small transactions are reused, for any table.

// A reused state keeps a key set of up to maxReusedSlots, and is dropped if it has met more than
// maxReusedTargets. Clearing more would cost a transaction of one row more than it saves.
const maxReusedSlots, maxReusedTargets = 256, 16

// table returns the state of a table that has not been written.
func (t *Txn) table(tbl *schema.Table, codec *mvcc.Codec) *table {
	w, ok := t.db.spareTables.Get().(*table)
	if !ok {
		w = &table{route: router{targets: map[layout.Place]*target{}}}
	}
	w.t, w.tbl, w.version, w.codec, w.enc = t, tbl, tbl.Version, codec, mvcc.NewEncoder(codec)
	w.route.init(t, tbl)
	w.initEntries()
	if len(tbl.Key) > 0 {
		w.keys = w.keys.reused()
	} else {
		w.keys = nil
	}
	return w
}

// release ends the use of a table's state, when its transaction is over.
func (w *table) release() {
	w.enc.Release()
	db, r, e := w.t.db, &w.route, &w.entries
	// An index build that diverts its entries writes no bytes, but has large buffers.
	if w.t.buffered.Bytes() > writebuf.MaxRecycledBytes || len(r.targets) > maxReusedTargets || e.divert != nil {
		return
	}
	for _, tg := range r.targets {
		*tg = target{}
		r.spare = append(r.spare, tg)
	}
	clear(r.targets)
	// Only buffers are listed, so a new field starts at its zero value.
	*w = table{
		keys: w.keys, ids: w.ids, locator: w.locator, lastUpdated: w.lastUpdated[:0],
		route:   router{targets: r.targets, spare: r.spare, order: r.order, runs: r.runs[:0], buf: r.buf},
		entries: entries{own: e.own, state: e.state, starts: e.starts, key: e.key, value: e.value},
	}
	db.spareTables.Put(w)
}

// reused returns an empty set, which has the memory of s if possible. s may be nil.
func (s *keySet) reused() *keySet {
	if s == nil || len(s.slots) > maxReusedSlots {
		return newKeySet()
	}
	if s.n > 0 {
		clear(s.slots)
	}
	*s = keySet{seeds: s.seeds, slots: s.slots}
	return s
}
