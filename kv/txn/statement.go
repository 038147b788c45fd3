package txn

import (
	"cmp"
	"context"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// statement is the read path's view of a transaction. It is the localscan.Owner and the
// remotescan.Coordinator of the current statement.
type statement struct{ t *Txn }

func (t *Txn) statement() statement { return statement{t} }

// local returns the snapshot for reads on this node. It is small enough to be inlined, like remote,
// so the result stays on the caller's stack.
func (s statement) local() *localscan.Snapshot {
	t := s.t
	return &localscan.Snapshot{
		Env: &t.db.local, Owner: s, Txn: t.id, At: t.Snapshot.readTS, Present: t.Snapshot.present, View: t.Snapshot.view, Barriers: &t.Snapshot.barriers,
		Vouched: s.vouched(),
	}
}

// vouched returns the leaders that the statement need not confirm. A move of shards invalidates the
// list, because a leader that has been deposed since lacks the shards that have moved to its group.
func (s statement) vouched() *replica.Vouched {
	if t := s.t; t.Snapshot.vouched != nil && t.Snapshot.view.PlacementRev() == t.Snapshot.vouchedFor {
		return t.Snapshot.vouched
	}
	return nil
}

// remote returns the snapshot for reads in a cluster.
func (s statement) remote() *remotescan.Statement {
	return &remotescan.Statement{Env: &s.t.db.sites, Local: *s.local(), Coordinator: s, Prefetch: s.t.RowLocks.statement.prefetch}
}

// asksLeaders reports whether reads go to the leaders of their groups, where each passes its own barrier. Otherwise
// all groups are led here for good, and the reader passes the barriers first.
func (s statement) asksLeaders() bool { return s.t.db.shared() }

// open opens a scan, wherever its groups are led.
func (s statement) open(ctx context.Context, spec *read.Spec) (read.Scan, error) {
	if s.t.db.shared() {
		return s.remote().Open(ctx, spec)
	}
	return s.local().Open(ctx, spec)
}

func (s statement) CheckTable(tbl *schema.Table) error { return s.t.Snapshot.checkTable(tbl) }

func (s statement) Verify(ctx context.Context, tbl *schema.Table, index schema.TableID, mark store.Mark, groups []*replica.Group) (err error) {
	if db := s.t.db; db.shared() {
		point := s.Point(tbl.Storage())
		point.Index = index
		err = site{db}.Verify(ctx, point, mark, groups)
	} else {
		err = s.t.Snapshot.remembered(tbl.Storage())
	}
	return cmp.Or(s.t.Snapshot.checkTable(tbl), err)
}

// Point returns the point at which the current statement reads a table.
func (s statement) Point(storage schema.TableID) read.Point {
	t := s.t
	rev := t.db.neededRev()
	if t.isolation != ReadCommitted && t.tables[storage] != nil && t.Snapshot.view != nil {
		// The transaction may have written to a shard that another node created after its only
		// timestamp. A site that does not know that shard yet would leave those rows out.
		rev = max(rev, t.Snapshot.view.Rev())
	}
	placement := int64(0)
	if t.Snapshot.view != nil {
		placement = t.Snapshot.view.PlacementRev()
	}
	return read.Point{
		Txn: t.id, At: t.Snapshot.readTS, Present: t.Snapshot.present, Rev: max(rev, placement), Placement: placement, Storage: storage,
		Locked: t.guarded || t.locks.Has(storage, tablelock.RowShare) || t.locks.Has(storage, tablelock.AccessShare), Past: t.Snapshot.past, Vouched: s.vouched(),
		HoldsTables: t.Snapshot.scope != nil, UsesFollowers: t.Snapshot.usesFollowers(),
	}
}

func (s statement) OwnWrites(ctx context.Context, storage schema.TableID) (writebuf.Views, error) {
	w := s.t.tables[storage]
	if w == nil {
		return nil, nil
	}
	tbl, err := w.inBuffers()
	if err != nil {
		return nil, err
	}
	return s.t.buffered.Views(ctx, tbl)
}

func (s statement) Written(storage schema.TableID) (writes *writebuf.Set, tbl *schema.Table, packed bool) {
	if w := s.t.tables[storage]; w != nil {
		tbl, packed = w.tbl, w.part != nil
	}
	return &s.t.buffered, tbl, packed
}

func (s statement) Pin() remotescan.Pin {
	holder := &Txn{db: s.t.db}
	s.t.db.readers.pin(holder, s.t)
	return scanPin{holder}
}

// scanPin holds the timestamp of a remote scan.
type scanPin struct{ holder *Txn }

func (p scanPin) Release() { p.holder.db.readers.leave(p.holder) }

// newProber returns a prober of the committed versions that the statement sees. The caller closes it.
func (s statement) newProber(storage schema.TableID) remotescan.Prober {
	if s.asksLeaders() {
		return s.t.db.sites.NewProber(s.Point(storage))
	}
	return s.t.db.sites.NewLocalProber(s.t.Snapshot.readTS, s.t.Snapshot.readTS)
}

// newKeyProber returns a prober for checks of uniqueness, which have to see every commit so far.
func (w *table) newKeyProber(ctx context.Context) (p remotescan.Prober, err error) {
	t := w.t
	if !t.statement().asksLeaders() {
		return t.db.sites.NewLocalProber(mvcc.MaxTimestamp, t.Snapshot.readTS), nil
	}
	point := t.statement().Point(w.tbl.Storage())
	if point.At = mvcc.MaxTimestamp; t.isolation != ReadCommitted {
		point.Present, err = t.db.Now(ctx)
	}
	return t.db.sites.NewProber(point), err
}

// inBuffers describes the table to the write buffers.
func (w *table) inBuffers() (_ writebuf.Table, err error) {
	if w.unpacker == nil {
		w.unpacker, err = writebuf.Unpacker(w.tbl, w.codec)
	}
	return writebuf.Table{Storage: w.tbl.Storage(), Codec: w.unpacker, Packed: w.part != nil}, err
}
