package txn

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the transaction's side of reading. The scans themselves are in internal and kv/scan. The
// methods here record the reads of serializable transactions and mark statements for a restart, so
// that no way of reading can forget either.

// Scan opens a read at the statement's timestamp. The scan must be closed before the transaction's
// commit or rollback.
func (t *Txn) Scan(ctx context.Context, s read.Spec) (sc read.Scan, err error) {
	index := s.Index
	t.avoidStaleEntries(&s)
	if err = t.Snapshot.beginRead(ctx); err == nil {
		err = t.statement().checkPastOfAllGroups(ctx, s.Table)
	}
	switch {
	case err != nil:
	case t.Snapshot.predates(s.Table):
		return noRows{}, nil
	case t.provisional.isConfined():
		sc, err = t.provisional.openConfined(ctx, s)
	default:
		sc, err = t.statement().open(ctx, &s)
	}
	if err == nil {
		sc, err = t.Snapshot.allowForDrops(ctx, sc, s)
	}
	if err != nil {
		return nil, t.Snapshot.scanError(s.Table, err)
	}
	s.Index = index // the rows that the statement depends on are those of the index's ranges
	t.Snapshot.noteScan(&s)
	return sc, nil
}

// predates reports whether the snapshot sees a table as empty, although rows with older timestamps are stored.
// Other transactions get ErrTableGone: ReadCommitted restarts with a later snapshot, a serializable one could not
// validate the read, and a writer would miss its own rows.
func (sn *Snapshot) predates(tbl *schema.Table) bool {
	return tbl.IsCreatedAfter(sn.readTS) && sn.txn.isolation == RepeatableRead && sn.reads == nil && !sn.past && sn.txn.tables[tbl.Storage()] == nil
}

// noRows is an empty read.Scan, and its Reader.
type noRows struct{}

func (noRows) Shards() (kept, known int)  { return 0, 0 }
func (noRows) Small(int64) bool           { return true }
func (noRows) Begun() int                 { return 0 }
func (noRows) Open() (read.Reader, error) { return noRows{}, nil }
func (noRows) Next() (read.Morsel, error) { return nil, nil }
func (noRows) Close() error               { return nil }

// Divisible reports whether a scan reads shards that other nodes lead, and can be divided among the
// sites so that each row is found by exactly one. With an Order, each site returns its own rows in
// that order.
func (t *Txn) Divisible(ctx context.Context, s read.Spec) (bool, error) {
	if !t.db.shared() || t.provisional.isConfined() || t.hasReusedKeysOf(s.Table) {
		return false, nil
	}
	if err := t.Snapshot.beginRead(ctx); err != nil || t.Snapshot.predates(s.Table) {
		return false, err
	}
	if _, lost := t.Snapshot.lostBy(&s); lost != nil {
		return false, nil //nolint:nilerr // Scan can put the error off until the rows are needed.
	}
	return t.statement().remote().Divisible(&s)
}

// AtSites calls open, concurrently, for each node that leads shards of a Divisible scan. request is
// for DB.Visit on that node.
//
// If open returns an error for which Misrouted holds, its groups are routed again and open is called
// for their new leaders, for some seconds. So open must return only when the site has opened its
// scan, and must not have passed on any rows before. Its context is cancelled if the leader changes
// while it runs, and otherwise lasts as long as ctx. After an error the caller closes what it has
// opened.
func (t *Txn) AtSites(ctx context.Context, s read.Spec, open func(ctx context.Context, node schema.NodeID, request []byte) error) error {
	err := t.Snapshot.beginRead(ctx)
	if err == nil {
		err = t.statement().checkPastOfAllGroups(ctx, s.Table)
	}
	if err == nil {
		t.Snapshot.noteScan(&s)
		err = t.statement().remote().AtSites(ctx, &s, open)
	}
	if err == nil {
		_, err = t.Snapshot.lostBy(&s)
	}
	return t.Snapshot.scanError(s.Table, err)
}

// Visit opens a request that AtSites has produced, on this node or another. The result can only
// scan. The caller closes the scans and then the visit.
func (db *DB) Visit(ctx context.Context, request []byte) (*remotescan.Visit, error) {
	return db.sites.Visit(ctx, request)
}

// Fetch reads the given rows by their locators, and appends them to dst in the same order. The rows
// must be visible to the statement, and have the values that it sees. columns has the ordinals of the
// wanted columns, or Locator.
func (t *Txn) Fetch(ctx context.Context, tbl *schema.Table, columns []int, locators *vector.Vector, rows vector.Rows, dst *vector.Builder) error {
	_, err := t.fetch(ctx, tbl, columns, locators, rows.Selection(), dst, true)
	return err
}

// FetchSome is Fetch for a prefix of rows, which need not be sorted. It stops after about
// mvcc.MorselBytes, because rows can be wide. It returns how many rows it has appended, which is at
// least one.
func (t *Txn) FetchSome(ctx context.Context, tbl *schema.Table, columns []int, locators *vector.Vector, rows []uint16, dst *vector.Builder) (int, error) {
	return t.fetch(ctx, tbl, columns, locators, rows, dst, false)
}

// ExpectFetch announces that the current statement will fetch some columns of the rows that it locks in a
// table. Leaders on other nodes then send them with the locks. It replaces an earlier announcement.
func (t *Txn) ExpectFetch(tbl *schema.Table, columns []int) {
	if t.db.hasLockedRows() {
		t.RowLocks.statement.prefetch = &remotescan.Prefetch{Table: tbl, Columns: columns}
	}
}

func (t *Txn) fetch(ctx context.Context, tbl *schema.Table, columns []int, locators *vector.Vector, sel []uint16, dst *vector.Builder, all bool) (int, error) {
	w, err := t.locksRows(ctx, tbl)
	if err != nil {
		return 0, err
	}
	if t.db.shared() {
		return t.statement().remote().Fetch(ctx, tbl, columns, locators, sel, dst, all)
	}
	return t.statement().local().Fetch(ctx, w.codec, columns, locators, sel, dst, all)
}

// beginRead makes sure that the transaction is usable and has a read timestamp.
func (sn *Snapshot) beginRead(ctx context.Context) error {
	t := sn.txn
	if err := t.usable(); err != nil {
		return err
	}
	if sn.readTS != 0 {
		return t.provisional.beforeRead(ctx)
	}
	return t.Statement(ctx)
}

// scanError gives the error of opening a scan its final form, and marks the statement for a
// restart if a later snapshot would do.
func (sn *Snapshot) scanError(tbl *schema.Table, err error) error {
	if errors.Is(err, ErrTableGone) && sn.txn.isolation == ReadCommitted {
		sn.txn.outdated = true
	}
	return txnerr.WithTable(tbl, err)
}

// recordsReads reports whether reads of a table have to be validated. No other transaction can write
// a kept table, or a storage that this one has created or taken from a kept table.
func (sn *Snapshot) recordsReads(tbl *schema.Table) bool {
	if sn.reads == nil || tbl.Kept != nil {
		return false
	}
	if !sn.txn.locks.Has(tbl.Storage(), tablelock.AccessExclusive) {
		return true
	}
	committed := sn.txn.db.opts.Table(tbl.Storage())
	return committed != nil && committed.Kept == nil
}

// noteScan records the rows that a Spec asks for, if the transaction is serializable.
func (sn *Snapshot) noteScan(spec *read.Spec) {
	if sn.recordsReads(spec.Table) {
		sn.reads.AddScan(spec, sn.readsSince)
	}
}
