package txn

import (
	"maps"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// This file encodes what a transaction keeps between two statements. The format is the same in both directions
// of a loan. A new field of Txn, its parts or table that outlasts its statement belongs here, or in MayLend.

// writeState encodes the transaction with its writes after some positions.
func (ln *Loans) writeState(w *wire.Writer, from []writebuf.Position) {
	t := ln.txn
	w.Uint(uint64(t.level))
	w.Uint(uint64(t.RowLocks.level))
	wire.WriteList(w, t.RowLocks.groups, func(l lockedGroup) {
		w.Uint(uint64(l.group.ID()))
		w.Uint(l.term)
		w.Bool(l.unwritten)
	})
	t.buffered.Export(w, from)

	w.Len(t.RowLocks.inserted)
	w.Bool(t.RowLocks.unlocked)
	wire.WriteList(w, t.locks.List(), func(h tablelock.Held) {
		w.Uint(uint64(h.Storage))
		w.Uint(uint64(h.Mode()))
		w.Uint(uint64(h.Level))
	})
	w.Len(len(t.tables))
	for storage, table := range t.tables {
		w.Uint(uint64(storage))
		w.Uint(uint64(table.tbl.Version))
		table.writeState(w)
	}
}

func readUint32(r *wire.Reader) uint32 { return uint32(r.UintMax(math.MaxUint32)) }

// readGroups reads the first part of the state. It names all that leaders hold for the transaction, which has to
// be released even if the statement does not count.
func (ln *Loans) readGroups(r *wire.Reader) error {
	t := ln.txn
	t.level, t.RowLocks.level = readUint32(r), readUint32(r)
	for range r.Len() {
		id, term, unwritten := route.ReadGroupID(r), r.Uint(), r.Bool()
		if r.Err() == nil {
			at := t.RowLocks.lockedIn(t.db.leader(id))
			at.term, at.unwritten = term, unwritten
		}
	}
	return t.buffered.Import(r, t.buffer)
}

// readTables reads the rest of the state, and calls lock for each table lock that the transaction lacks.
func (ln *Loans) readTables(r *wire.Reader, lock func(storage schema.TableID, m tablelock.Mode, level uint32) error) error {
	t := ln.txn
	t.RowLocks.inserted, t.RowLocks.unlocked = int(r.UintMax(math.MaxInt32)), r.Bool()
	for range r.Len() {
		storage, m, level := route.ReadTableID(r), tablelock.Mode(r.UintMax(uint64(tablelock.RowExclusive))), readUint32(r)
		if r.Err() == nil && !t.locks.Has(storage, m) {
			if err := lock(storage, m, level); err != nil {
				return err
			}
		}
	}
	for range r.Len() {
		storage, version := route.ReadTableID(r), readUint32(r)
		tbl, w := t.db.opts.Table(storage), t.tables[storage]
		if tbl == nil || tbl.Version != version {
			return errStale
		}
		if w == nil || w.tbl.Version != version {
			codec, err := t.db.codec(tbl)
			if err != nil {
				return err
			}
			w = t.table(tbl, codec)
			t.keepTable(w)
		}
		w.readState(r)
	}
	return r.Err()
}

// lastingFlags returns the flags of a table that outlast a statement.
func (w *table) lastingFlags() [5]*bool {
	return [...]*bool{&w.isWritten, &w.lockedRows, &w.removedRows, &w.hasAnnounced, &w.times.nulls}
}

func (w *table) writeState(out *wire.Writer) {
	for _, flag := range w.lastingFlags() {
		out.Bool(*flag)
	}
	out.Bool(w.part != nil)
	out.Bytes(w.lastUpdated)
	wire.WriteList(out, slices.Collect(maps.Keys(w.everArbiter)), func(id schema.TableID) { out.Uint(uint64(id)) })
	wire.WriteList(out, w.times.spans, func(s ownSpan) {
		out.Int(s.start)
		out.Int(s.times.First)
		out.Int(s.times.Last)
	})
}

func (w *table) readState(r *wire.Reader) {
	for _, flag := range w.lastingFlags() {
		*flag = r.Bool()
	}
	if r.Bool() && w.part == nil {
		w.part = []byte{}
	}
	w.lastUpdated = append(w.lastUpdated[:0], r.Bytes()...)
	for range r.Len() {
		if w.arbiters == nil {
			w.arbiters, w.everArbiter = map[schema.TableID]bool{}, map[schema.TableID]bool{}
		}
		w.everArbiter[route.ReadTableID(r)] = true
	}
	w.times.spans = wire.ReadList(r, func() ownSpan { return ownSpan{r.Int(), mvcc.TimeSpan{First: r.Int(), Last: r.Int()}} })
	w.forgetKeys()
}
