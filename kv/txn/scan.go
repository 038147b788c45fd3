package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// Locator, in Spec.Columns, asks for the row's locator: bytes by which Update and
// Delete find the row.
const Locator = mvcc.Locator

// Spec says what a scan reads.
type Spec struct {
	Table *schema.Table
	// Columns lists ordinals of Table.Columns, or Locator. Column i of a Morsel is
	// Columns[i].
	Columns []int
	// Decimals lists positions in Columns of floats that may come as vector.Scaled, Sums those of
	// them that may come as vector.Packed too.
	Decimals, Sums []int
	// Runs lists positions in Columns that may come as vector.Runs.
	Runs []int
	// Lo and Hi restrict a sliced table to the shards that may hold times in
	// [Lo, Hi), µs since 2000-01-01 UTC; math.MaxInt64 as Hi takes +infinity in. Rows
	// of those shards with other times may be left out, but need not be.
	Lo, Hi int64
	// Nulls takes in the rows whose time is NULL.
	Nulls bool
	// Key fixes the leading columns of the primary key; only rows that have them
	// are read. Values are of the columns' types and not NULL.
	Key []vector.Datum
	// KeyIn, if not nil, are the values that the key column behind those that Key fixes
	// may have: different ones, not NULL. Where it costs less all rows are read.
	KeyIn []vector.Datum
	// Leads, unless empty, are the wanted values of the first column of Table.SortedBy, which has
	// integers or text. Rows with other values may be left out. The values are distinct, not NULL,
	// and sorted by CompareLeads.
	Leads []vector.Datum
	// Series estimates how many values that column has, or is 0. It is not sent to sites.
	Series int
	// Index, if not 0, is an index of the table through which rows are looked for: only
	// those in Ranges, which must not overlap, and within a shard in its order. When
	// it cannot be used yet at the statement's timestamp, all rows are read.
	Index  schema.TableID
	Ranges []IndexRange
	// Order asks for the rows in an order; ErrIndexNewer when that is an index's that
	// cannot be used yet.
	Order Order
	// KeyLo and KeyHi restrict the key column behind those that Key fixes. No segments are
	// read then.
	KeyLo, KeyHi *IndexBound
	// FilterLo and FilterHi are bounds of the same column that the caller applies itself. They only
	// narrow what a serializable transaction records, and are not sent to sites.
	FilterLo, FilterHi *IndexBound
	// Hints let a scan through Index leave rows out. They are not sent to sites.
	Hints EntryHints
}

// Scan is a read of a table at the statement's timestamp. Its Readers share the
// work: each row is seen by one of them.
type Scan struct {
	db    *DB
	spec  Spec
	codec *mvcc.Codec
	at    schema.Timestamp
	known int
	kept  int

	// columnar counts the shards that were read from segments, begun those of the
	// units that were taken.
	columnar, begun atomic.Int64
	come            atomic.Int64 // rows of segments in the units that were taken

	units []unit
	// stretches holds the first unit of each stretch, in SliceOrder: a Reader takes
	// all units of one. In other scans it is nil, and each unit is taken alone.
	stretches []int
	// cutNext makes another stretch, and reports false when there is none; nil when all are made.
	cutNext func() bool
	cutting sync.Mutex   // guards units, stretches and cutNext from the first Open on
	next    atomic.Int64 // stretch or unit not taken yet
	snap    *store.Snapshot
	own     map[schema.GroupID]*written
	cache   pieceCache
	index   *indexScan  // nil without one
	row     *oneRow     // of a scan that has looked its only row up already: it has no units and no snapshot
	remote  *remoteScan // of a scan whose rows come from sites: it has no units and no snapshot
	// groups are the replicas that the units lie in or refer to. Only a scan in a cluster lists them.
	groups []*replica.Group
	// singleSlices keeps each stretch to one slice.
	singleSlices bool
	// lookedUp means that only rows that have one of Spec.KeyIn are read.
	lookedUp bool

	closeOnce sync.Once
}

// Scan prepares a read. The scan must be closed before the transaction's
// commit or rollback.
func (t *Txn) Scan(ctx context.Context, s Spec) (sc *Scan, err error) {
	if t.db.shared() && t.visit == nil {
		sc, err = t.scanCluster(ctx, s)
	} else {
		sc, err = t.scanHere(ctx, s)
	}
	if err != nil {
		return nil, t.scanError(s.Table, err)
	}
	if err := t.noteScan(&s); err != nil {
		return nil, errors.Join(err, sc.Close())
	}
	return sc, nil
}

// beginRead makes sure that the transaction is usable and has a read timestamp.
func (t *Txn) beginRead(ctx context.Context) error {
	if err := t.usable(); err != nil || t.readTS != 0 {
		return err
	}
	return t.Statement(ctx)
}

func (t *Txn) newScan(ctx context.Context, s Spec) (*Scan, error) {
	if err := t.beginRead(ctx); err != nil {
		return nil, err
	}
	codec, err := t.db.codec(s.Table)
	if err != nil {
		return nil, err
	}
	sc := &Scan{db: t.db, spec: s, codec: codec, at: t.readTS}
	sc.known = t.view.ShardCount(s.Table.Storage())
	return sc, nil
}

// scanHere opens a scan of groups that this node leads.
func (t *Txn) scanHere(ctx context.Context, s Spec) (*Scan, error) {
	sc, err := t.newScan(ctx, s)
	if err != nil {
		return nil, err
	}
	if v := t.visit; v != nil {
		if s.Table.Storage() != v.point.storage {
			return nil, fmt.Errorf("txn: a visit to storage %d cannot read table %s", v.point.storage, s.Table.Name)
		}
		for id, witness := range v.witnesses {
			ctx = replica.WithWitness(ctx, id, witness) //nolint:fatcontext // the scan needs the witness of every group
		}
		if v.mode == sendSlices {
			sc.singleSlices = true
		}
	}
	mark, indexed := t.db.opts.Data.Mark(), false
	if s.Index != 0 {
		if indexed, err = t.useIndex(ctx, sc); err != nil {
			return nil, err
		}
	}
	if !indexed {
		if err := t.prepareScan(ctx, sc); err != nil {
			return nil, err
		}
	}
	var reads func(schema.GroupID) bool // nil stands for all groups
	if sc.groups != nil {
		reads = sc.reads
	}
	if sc.row == nil {
		sc.snap = t.db.directory().NewSnapshot(mark, reads, s.Table.Storage(), sc.at)
	}
	if t.db.shared() {
		point := t.readPoint(s.Table.Storage())
		if point.index = 0; indexed {
			point.index = s.Index
		}
		err = t.db.verify(ctx, &point, mark, sc.groups...)
	} else {
		err = t.remembered(s.Table.Storage())
	}
	if err := cmp.Or(t.checkTable(s.Table), err); err != nil {
		return nil, errors.Join(err, sc.Close())
	}
	return sc, nil
}

func (s *Scan) reads(id schema.GroupID) bool {
	return slices.ContainsFunc(s.groups, func(g *replica.Group) bool { return g.ID() == id })
}

// readFrom passes the read barriers of the shards' groups, and notes that the scan reads them.
func (t *Txn) readFrom(ctx context.Context, sc *Scan, shards []schema.Shard) error {
	if t.db.shared() {
		for i := range shards {
			if id := shards[i].Group; (i == 0 || id != shards[i-1].Group) && !sc.reads(id) {
				g, err := t.db.group(id)
				if err != nil {
					return err
				}
				sc.groups = append(sc.groups, g)
			}
		}
	}
	return t.catchUp(ctx, shards)
}

// prepareScan finds the units of a scan without an index.
func (t *Txn) prepareScan(ctx context.Context, sc *Scan) error {
	var err error
	if sc.own, err = t.written(ctx, sc.spec.Table.Storage()); err != nil {
		return err
	}
	if sc.spec.KeyIn != nil {
		if t.worthLookup(sc) {
			return t.lookUp(ctx, sc)
		}
		sc.spec.KeyIn = nil
	}
	shards, err := t.keep(ctx, sc)
	if err != nil {
		return err
	}
	sc.kept = len(shards)
	if key := sc.spec.Key; len(key) > 0 && len(key) == len(sc.spec.Table.Key) && len(shards) == 1 {
		r, sh := rowOf(sc.codec, &shards[0], key), &shards[0]
		err = t.keyBarrier(ctx, sh.Group, sh.ID, r.key())
		if err == nil && !(sc.codec.Packs() && sc.codec.PacksIn(sh.ID)) {
			if err = t.look(&r, sc.own[sh.Group], sh); err == nil {
				sc.row = &r
			} else {
				sc.addUnits(shards, 1, 1)
				err = sc.damaged(0, err)
			}
			return err
		}
	} else {
		err = t.readFrom(ctx, sc, shards)
	}
	if err != nil {
		return err
	}
	sc.stretches = []int{}
	switch sc.spec.Order.By {
	case SliceOrder:
		o := sc.spec.Order
		sc.cutSlices(shards, o.Desc, o.NullsFirst, func(shards []schema.Shard) { sc.addUnits(shards, t.db.opts.UnitShards, t.db.opts.UnitShards) })
	case KeyOrder:
		sc.addStretch(func() { sc.addUnits(shards, 1, 1) })
	default:
		sc.stretches = nil
		sc.cut(shards, t.db.opts.UnitShards)
	}
	return nil
}

// Shards returns how many shards the scan reads, and how many the table has.
func (s *Scan) Shards() (kept, known int) { return s.kept, s.known }

const (
	// shardRows is how many rows are read within a shard in the time that it takes to come to one.
	shardRows = 1000
	// narrowed is a guess: of so many rows one has the value that a scan asks for.
	narrowed = 64
)

// Small reports whether to read it takes no longer than so many rows of one shard.
func (s *Scan) Small(rows int64) bool {
	if s.remote != nil {
		return len(s.remote.sources) <= 1 // a second reader would find no work
	}
	if s.cutNext != nil {
		return false
	}
	if len(s.units) == 1 && s.units[0].count > 1 && !s.spec.Table.Sliced() {
		return true // a second reader would find no work
	}
	series := max(s.spec.Series, narrowed)
	values := min(len(s.spec.Leads), series)
	if len(s.spec.Key) > 0 || s.index != nil && len(s.spec.Ranges[0].Equal) > 0 {
		values = 1
	}
	for i := range s.units {
		u := &s.units[i]
		if u.keys != nil || u.ranges != nil {
			if rows -= int64(u.count) * s.db.opts.lookupRows; rows < 0 {
				return false
			}
			continue
		}
		g := s.db.opts.Host.Group(u.group)
		if rows -= shardRows; rows < 0 || u.count > 1 || g == nil {
			return false
		}
		st, _ := g.Shard(u.first)
		if values > 0 {
			st.Rows = st.Rows * int64(values) / int64(series)
		}
		if rows -= st.Rows; rows < 0 {
			return false
		}
	}
	return true
}

// Begun returns how many shards the Readers have come to so far.
func (s *Scan) Begun() int { return int(s.begun.Load()) }

// Segments returns how many shards were read from segments so far.
func (s *Scan) Segments() int { return int(s.columnar.Load()) }

// Close releases the scan. Its Readers must be closed.
func (s *Scan) Close() (err error) {
	s.closeOnce.Do(func() {
		s.db.pieces.Add(-s.cache.size)
		if s.snap != nil {
			err = s.snap.Close()
		}
		if s.remote != nil {
			s.remote.close()
		}
	})
	return err
}
