package txn

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/segment"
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
	// [Lo, Hi), µs since 2000-01-01 UTC; math.MaxInt64 as Hi takes +infinity in. The
	// rows of those shards are not filtered.
	Lo, Hi int64
	// Nulls takes in the rows whose time is NULL.
	Nulls bool
	// Key fixes the leading columns of the primary key; only rows that have them
	// are read. Values are of the columns' types and not NULL.
	Key []vector.Datum
	// KeyIn, if not nil, are the values that the key column behind those that Key fixes
	// may have: different ones, not NULL. Where it costs less all rows are read.
	KeyIn []vector.Datum
	// Lead, if not nil, is a value, not NULL, of the first column of Table.OrderBy, one of
	// integers or text: rows with another one may be left out.
	Lead *vector.Datum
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

	closeOnce sync.Once
}

// unit is what a worker takes at a time: a range of store keys in neighbouring shards
// of one group.
type unit struct {
	group       schema.GroupID
	first, last schema.ShardID
	from, to    []byte
	point       bool // there is one key only: from, without its end
	skip        int  // of a merge: the bytes of a key that have no part in the order
	count       int  // shards

	block  int64            // of the first shard; only a sparse unit goes beyond it
	sparse bool             // it has few shards in its first block, and goes on in later ones
	shards []schema.ShardID // of a scan that may read segments or parts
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
	return sc, nil
}

func (t *Txn) newScan(ctx context.Context, s Spec) (*Scan, error) {
	if err := t.usable(); err != nil {
		return nil, err
	}
	if t.readTS == 0 {
		if err := t.Statement(ctx); err != nil {
			return nil, err
		}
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
	switch {
	case sc.row != nil:
	case sc.groups == nil:
		sc.snap = mark.NewSnapshot(nil)
	default:
		sc.snap = mark.NewSnapshot(sc.reads)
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
	if sc.own, err = t.written(sc.spec.Table.Storage()); err != nil {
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

// keep returns the shards that may hold rows of the scan.
func (t *Txn) keep(ctx context.Context, sc *Scan) ([]schema.Shard, error) {
	if len(sc.spec.Key) > 0 {
		return t.keepKey(ctx, sc)
	}
	return t.rowShards(&sc.spec), nil
}

// rowShards returns the shards within the time bounds of a scan.
func (t *Txn) rowShards(s *Spec) []schema.Shard {
	lo, hi, nulls := s.times()
	return t.shards(s.Table.Storage(), lo, hi, nulls)
}

// times returns the time bounds of a scan as the view of the shards takes them.
func (s *Spec) times() (lo, hi int64, nulls bool) {
	switch {
	case !s.Table.Sliced():
		return math.MinInt64, math.MaxInt64, true
	case s.Lo >= s.Hi && s.Lo != math.MaxInt64:
		return math.MinInt64, math.MinInt64, s.Nulls // no time at all
	}
	return s.Lo, s.Hi, s.Nulls
}

// shards returns the shards of a sliced table that may hold times in [lo, hi).
func (t *Txn) shards(id schema.TableID, lo, hi int64, nulls bool) []schema.Shard {
	if lo >= hi && lo != math.MaxInt64 {
		lo, hi = math.MinInt64, math.MinInt64 // no time at all
	}
	if t.visit == nil {
		return t.view.Shards(id, lo, hi, nulls)
	}
	return t.view.ShardsIn(id, lo, hi, nulls, func(g schema.GroupID) bool {
		_, wanted := t.visit.witnesses[g]
		return wanted
	})
}

// keyBounds is what the leading columns of a primary key say about where its rows are.
type keyBounds struct {
	// at has the slice if timed is set, and the partition if partitioned is.
	at                 place
	timed, partitioned bool
	lo, hi             int64
}

func boundsOfKey(s *Spec, sp *spread, key []vector.Datum) keyBounds {
	tbl := s.Table
	fixed := func(o int) (vector.Datum, bool) {
		i := slices.Index(tbl.Key, o)
		if i < 0 || i >= len(key) {
			return vector.Datum{}, false
		}
		return key[i], true
	}
	lo, hi := int64(math.MinInt64), int64(math.MaxInt64)
	timed := !tbl.Sliced()
	at := place{}
	if tbl.Sliced() {
		lo, hi = s.Lo, s.Hi
		if d, ok := fixed(tbl.Time); ok {
			us := sp.instant(d.I)
			timed = true
			at.start = tbl.SliceStart(us)
			lo, hi = max(lo, at.start), min(hi, tbl.SliceEnd(at.start))
			if us == math.MaxInt64 {
				hi = s.Hi
			}
		}
	}
	partition := tbl.Partitions == 1
	if !partition && len(sp.hashed) > 0 {
		partition = true
		var buf []byte
		for _, o := range sp.hashed {
			d, ok := fixed(o)
			if !ok {
				partition = false
				break
			}
			buf = keys.AppendNullable(buf, tbl.Columns[o].Type, d)
		}
		if partition {
			at.partition = sp.partitionOf(buf)
		}
	}
	return keyBounds{at, timed, partition, lo, hi}
}

// keepKey is keep of a scan that fixes a part of the key.
func (t *Txn) keepKey(ctx context.Context, sc *Scan) ([]schema.Shard, error) {
	s := &sc.spec
	tbl := s.Table
	sp := newSpread(tbl, sc.codec)
	if len(s.Key) == len(tbl.Key) {
		if t.visit != nil {
			return nil, errors.New("txn: a lookup of whole keys cannot be divided among nodes")
		}
		return t.keepHome(ctx, sc, &sp)
	}
	b := boundsOfKey(s, &sp, s.Key)
	shards := t.shards(tbl.Storage(), b.lo, b.hi, s.Nulls && !sp.timed)
	if b.partitioned && tbl.Partitions > 1 {
		shards = slices.DeleteFunc(shards, func(sh schema.Shard) bool {
			return sh.ID.Partition != b.at.partition && sh.ID.Partition != schema.NullPartition
		})
	}
	return shards, nil
}

// homeShards returns the home of a whole key, followed by the overflow shards of that slice. It
// returns none if the home does not exist. The slice belongs to the view.
func (t *Txn) homeShards(sc *Scan, sp *spread, key []vector.Datum) []schema.Shard {
	home := boundsOfKey(&sc.spec, sp, key).at
	if sp.homing != homePlace {
		home = sp.home(home, sc.codec.AppendKeyPrefix(nil, key))
	}
	shards := t.view.Slice(sc.spec.Table.Storage(), home.start, home.partition)
	if len(shards) == 0 || !shards[0].State.Live() {
		return nil
	}
	return shards
}

// keepHome looks a whole key up at its home and returns the shard of its row, none if
// it has no row.
func (t *Txn) keepHome(ctx context.Context, sc *Scan, sp *spread) ([]schema.Shard, error) {
	first := t.homeShards(sc, sp, sc.spec.Key)
	if len(first) == 0 {
		return nil, nil
	}
	if sp.homing == homePlace && len(first) == 1 {
		return first, nil
	}
	h := first[0]
	r := rowOf(sc.codec, &h, sc.spec.Key)
	if err := t.keyBarrier(ctx, h.Group, h.ID, r.key()); err != nil {
		return nil, err
	}
	if err := t.look(&r, sc.own[h.Group], &h); err != nil {
		return nil, err
	}
	if len(r.value) == 0 {
		return nil, nil
	}
	if !mvcc.IsStub(r.value) {
		return []schema.Shard{h}, nil
	}
	id, err := mvcc.StubShard(r.value)
	if err != nil {
		return nil, err
	}
	sh, ok := t.view.Shard(id)
	if !ok || !sh.State.Live() {
		return nil, nil
	}
	return []schema.Shard{sh}, nil
}

// cut makes units of the shards, which are in order.
func (s *Scan) cut(shards []schema.Shard, most int) {
	if s.spec.KeyLo != nil || s.spec.KeyHi != nil {
		s.addUnits(shards, 1, 1) // the range is one of each shard
		return
	}
	// Small enough that all workers find work until the end, large enough that
	// seeking does not show.
	s.addUnits(shards, max(1, min(most, len(shards)/64)), max(1, min(sparseUnitShards, len(shards)/16)))
}

const (
	// A unit that has fewer than sparseBlockShards shards at the end of its block goes on in the
	// following blocks, up to sparseUnitShards. Otherwise a series with one row a day would cost
	// several seeks and a morsel for each row.
	sparseBlockShards = 48
	sparseUnitShards  = 1024
)

// addUnits adds units of the shards, which are in order. A unit takes at most most shards, and a
// sparse one at most mostSparse.
func (s *Scan) addUnits(shards []schema.Shard, most, mostSparse int) {
	before := len(s.units)
	prefix := s.codec.AppendKeyPrefix(nil, s.spec.Key)
	byGroup := make(map[schema.GroupID]int) // open unit
	null := schema.ShardID{Table: s.spec.Table.Storage(), Partition: schema.NullPartition}
	columns := s.readsColumns()
	open := 0 // the unit of the shard before
	for j := range shards {
		sh := &shards[j]
		ok := j > 0 && shards[j-1].Group == sh.Group
		// Going back to an earlier unit loses the order; where partitions alternate, keeping it would
		// cost too much.
		if !ok && s.spec.Table.Partitions > 1 {
			open, ok = byGroup[sh.Group]
		}
		if ok && len(s.spec.Key) == 0 && s.joins(s.units[open].last, sh.ID, null) {
			u := &s.units[open]
			if !u.sparse && segment.Block(s.spec.Table, sh.ID.Start) == u.block {
				ok = u.count < most
			} else if ok = u.count < mostSparse && (u.sparse || u.count < sparseBlockShards); ok {
				u.sparse = true
			}
			if ok {
				u.last = sh.ID
				u.count++
				if columns {
					u.shards = append(u.shards, sh.ID)
				}
				continue
			}
		}
		open, byGroup[sh.Group] = len(s.units), len(s.units)
		u := unit{group: sh.Group, first: sh.ID, last: sh.ID, block: segment.Block(s.spec.Table, sh.ID.Start), count: 1}
		if columns {
			u.shards = append(make([]schema.ShardID, 0, min(most, len(shards)-j)), sh.ID)
		}
		s.units = append(s.units, u)
	}
	for i := range s.units[before:] {
		u := &s.units[before+i]
		u.skip = keys.RowOffset
		if len(prefix) > 0 {
			u.point = len(s.spec.Key) == len(s.spec.Table.Key)
			u.from, u.to = keys.Bounds(append(keys.AppendRowPrefix(nil, u.group, u.first), prefix...))
		} else {
			u.from, _ = keys.ShardBounds(u.group, u.first)
			_, u.to = keys.ShardBounds(u.group, u.last)
		}
		if s.spec.KeyLo != nil || s.spec.KeyHi != nil {
			u.from, u.to = s.restrict(append(keys.AppendRowPrefix(nil, u.group, u.first), prefix...), u.from, u.to)
		}
	}
}

// restrict narrows the range of keys that begin with prefix by the scan's bounds of
// the next key column.
func (s *Scan) restrict(prefix, from, to []byte) ([]byte, []byte) {
	bound := func(b *IndexBound, upper bool) []byte {
		col := s.spec.Table.Key[len(s.spec.Key)]
		at := keys.Append(bytes.Clone(prefix), s.spec.Table.Columns[col].Type, b.Value)
		if b.Strict != upper {
			return keys.AppendAfter(nil, at) // behind all keys with the value
		}
		return keys.AppendEnd(at)
	}
	if s.spec.KeyLo != nil {
		from = bound(s.spec.KeyLo, false)
	}
	if s.spec.KeyHi != nil {
		to = bound(s.spec.KeyHi, true)
	}
	return from, to
}

// joins reports whether all rows between two shards of one group belong together:
// only the rows without a time may lie between, unasked for or asked for apart.
func (s *Scan) joins(a, b, null schema.ShardID) bool {
	return s.spec.Nulls && s.spec.Order.By != SliceOrder || !(a.Compare(null) < 0 && null.Compare(b) < 0)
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
	narrow := s.spec.Lead != nil || len(s.spec.Key) > 0 || s.index != nil && len(s.spec.Ranges[0].Equal) > 0
	for i := range s.units {
		u := &s.units[i]
		g := s.db.opts.Host.Group(u.group)
		if rows -= shardRows; rows < 0 || u.count > 1 || g == nil {
			return false
		}
		st, _ := g.Shard(u.first)
		if narrow {
			st.Rows /= narrowed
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

// Reader is one worker's part of a scan, and belongs to one goroutine.
type Reader struct {
	scan *Scan
	rows *mvcc.Scanner
	// units are the scan's, as far as they were made when the last was taken.
	units []unit
	unit  int     // the one being read
	end   int     // behind the last unit that was taken
	take  int     // what was taken last: the number of a stretch or unit
	part  uint64  // morsels read of the unit
	more  bool    // a scanner stands in the unit, or in a source of it
	m     *Morsel // nil after Close

	index    *indexReader // reads entries; nil without an index
	merge    *merge       // of a scan in the order of keys; nil before it is open
	want     int          // rows of the next morsel of a merge
	columnar *columnar    // nil when the scan may not read segments
	sources  []source     // of the unit, that are left
	source   batchSource  // that it has taken of a remote scan, or nil
}

// Open returns a Reader; the caller closes it. Several goroutines may call it.
func (s *Scan) Open() (*Reader, error) {
	withKeys := slices.ContainsFunc(s.spec.Columns, func(o int) bool { return o == Locator || s.codec.NeedsKey(o) })
	if s.row != nil || s.remote != nil {
		r := &Reader{scan: s, m: s.db.morsels.Get().(*Morsel)}
		r.m.columns = s.spec.Columns
		return r, nil
	}
	rows, err := mvcc.NewScanner(s.snap, s.codec, s.at, withKeys)
	if err != nil {
		return nil, err
	}
	r := &Reader{scan: s, rows: rows, m: s.db.morsels.Get().(*Morsel)}
	r.m.columns = s.spec.Columns
	if s.spec.Order.merges() { // else it costs more than it spares
		rows.StepOver(s.db.opts.Host.Gaps())
	}
	switch {
	case s.index != nil:
		entries, err := mvcc.NewScanner(s.snap, s.codec, s.at, true)
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
		entries.StepOver(s.db.opts.Host.Gaps())
		r.index = &indexReader{entries: entries, cover: s.index.cover}
		if r.index.cover != nil {
			r.m.entries = newEntryRows(s)
		}
	case s.readsColumns():
		if r.columnar, err = newColumnar(s); err != nil {
			return nil, errors.Join(err, rows.Close())
		}
	}
	return r, nil
}

// Next returns the next rows, nil at the end. A morsel is of one unit, so that Seq
// orders the morsels of all Readers.
// What is damaged is a *DamagedError.
func (r *Reader) Next() (*Morsel, error) {
	m, err := r.next()
	if m != nil {
		m.reader = r
	}
	return m, r.scan.damaged(r.unit, err)
}

func (r *Reader) next() (*Morsel, error) {
	r.m.rows.Reset()
	r.m.window.columnar = nil
	if r.m.entries != nil {
		r.m.entries.rows.Reset()
	}
	if r.scan.row != nil {
		return r.single()
	}
	if r.scan.remote != nil {
		return r.nextRemote()
	}
	for {
		switch {
		case r.more:
			var err error
			switch {
			case r.index != nil && r.index.cover != nil:
				r.more, err = r.fillFromIndex()
			case r.index != nil:
				r.more, err = r.fillByIndex()
			case r.merge != nil:
				r.more, err = r.fillMerged()
			default:
				r.more, err = r.rows.Fill(&r.m.rows)
			}
			if err != nil {
				return nil, err
			}
			if r.m.Rows() > 0 {
				return r.give(), nil
			}
		case len(r.sources) == 0:
			n := r.unit + 1
			if n >= r.end {
				r.take = int(r.scan.next.Add(1)) - 1
				if r.units, n, r.end = r.scan.taken(r.take); n == r.end {
					r.scan.next.Store(int64(r.take)) // no overflow by idle readers
					r.end = 0                        // nor another unit for who asks again
					return nil, nil
				}
			}
			if r.scan.spec.Order.merges() {
				if err := r.openMerge(n, r.end); err != nil {
					return nil, err
				}
				r.unit, r.more = r.end-1, true
				continue
			}
			if err := r.seek(n); err != nil {
				return nil, err
			}
		case r.sources[0].kind == fromVersions:
			r.rows.SeekVersions(r.sources[0].from, r.sources[0].to)
			r.sources, r.more = r.sources[1:], true
		default:
			ok, err := r.columnar.next(&r.sources[0], &r.m.window)
			if err != nil {
				return nil, err
			}
			if ok {
				return r.give(), nil
			}
			r.sources = r.sources[1:]
		}
	}
}

// single returns the row that the scan has looked up, to the first who asks.
func (r *Reader) single() (*Morsel, error) {
	row := r.scan.row
	if len(row.value) == 0 || r.scan.next.Add(1) > 1 {
		return nil, nil
	}
	r.scan.begun.Add(1)
	if err := r.m.rows.Single(r.scan.codec, row.locator, row.value); err != nil || r.m.rows.Rows() == 0 {
		return nil, err
	}
	r.m.seq, r.m.table = 0, nil
	return r.m, nil
}

// taken returns the units [from, end) of a take; they are equal behind the last.
func (s *Scan) taken(take int) (units []unit, from, end int) {
	if s.stretches == nil {
		return s.units, min(take, len(s.units)), min(take+1, len(s.units))
	}
	s.cutting.Lock()
	defer s.cutting.Unlock()
	for len(s.stretches) <= take && s.cutNext != nil {
		if !s.cutNext() {
			s.cutNext = nil
		}
	}
	switch {
	case take >= len(s.stretches):
		return s.units, 0, 0
	case take+1 == len(s.stretches):
		return s.units, s.stretches[take], len(s.units)
	}
	return s.units, s.stretches[take], s.stretches[take+1]
}

// give numbers the morsel.
func (r *Reader) give() *Morsel {
	r.m.seq = uint64(r.unit)<<32 | r.part
	if r.scan.spec.Order.By == SliceOrder {
		r.m.seq = uint64(r.take)
	}
	r.part++
	switch u := &r.units[r.unit]; {
	case r.index != nil || r.merge != nil:
		r.m.table = nil
	case r.m.window.columnar != nil && r.m.window.source.kind == fromSegment:
		r.m.table, r.m.first, r.m.last = r.scan.spec.Table, r.m.window.first, r.m.window.last
	default:
		r.m.table, r.m.first, r.m.last = r.scan.spec.Table, u.first, u.last
	}
	return r.m
}

func (r *Reader) seek(n int) (err error) {
	u := &r.units[n]
	r.unit, r.part, r.more, r.sources = n, 0, true, r.sources[:0]
	r.scan.begun.Add(int64(u.count))
	own := r.scan.own
	if r.index != nil {
		own = r.scan.index.own
	}
	o, err := own[u.group].overlay(&r.scan.cache, r.scan.snap, u.first, u.last, u.from, u.to)
	if err != nil {
		return err
	}
	switch {
	case r.index != nil:
		r.index.entries.Seek(u.from, u.to, o)
	case u.point:
		r.rows.SeekKey(u.from[:len(u.from)-1], o)
	case o != nil || r.columnar == nil:
		r.rows.Seek(u.from, u.to, o)
	default:
		r.more = false
		r.sources, err = r.columnar.sources(u, r.sources)
	}
	return err
}

// Close releases the Reader and its last morsel.
func (r *Reader) Close() error {
	if r.m == nil {
		return nil
	}
	r.m.columns, r.m.batch, r.m.slots = nil, nil, nil
	r.m.rows.Reset()
	r.m.window, r.m.entries, r.m.table, r.m.reader = window{}, nil, nil, nil
	r.scan.db.morsels.Put(r.m)
	r.m = nil
	if r.rows == nil {
		return nil
	}
	err := r.rows.Close()
	if r.index != nil {
		err = errors.Join(r.index.entries.Close(), err)
	}
	if r.columnar != nil {
		err, r.columnar = errors.Join(err, r.columnar.close()), nil
	}
	return err
}

// Morsel is a run of at most vector.MaxRows rows. It is valid until the Reader's
// next call. What is damaged is a *DamagedError.
type Morsel struct {
	reader  *Reader
	rows    mvcc.Morsel
	window  window     // of a segment, instead of rows
	entries *entryRows // of an index, instead of rows; nil without
	// batch has rows that came from a site, instead of rows; slots are what Decode returns of it.
	batch   *vector.Batch
	slots   []vector.Scratch
	columns []int
	seq     uint64

	// The rows lie in shards from first to last; table is nil when that is not known.
	table       *schema.Table
	first, last schema.ShardID
}

// Rows returns the number of rows, 1 … vector.MaxRows.
func (m *Morsel) Rows() int {
	if m.window.columnar != nil {
		return m.window.rows
	}
	if m.entries != nil {
		return m.entries.rows.Len()
	}
	if m.batch != nil {
		return m.batch.Len
	}
	return m.rows.Rows()
}

// Seq numbers the morsels of a scan: in the order of shard and row key, if the table
// has one partition; else in that order within each group. In SliceOrder it is the
// number of the morsel's stretch.
func (m *Morsel) Seq() uint64 { return m.seq }

// Times returns what bounds the time column in all rows: [lo, hi), µs since 2000-01-01 UTC. ok
// is false when nothing is known.
func (m *Morsel) Times() (lo, hi int64, ok bool) {
	t := m.table
	if t == nil || !t.Sliced() {
		return 0, 0, false
	}
	null := schema.ShardID{Table: t.Storage(), Partition: schema.NullPartition}
	last := null
	last.Sequence = math.MaxUint16
	lo, hi = m.first.Start, t.SliceEnd(m.last.Start)
	return lo, hi, lo != math.MinInt64 && hi != math.MaxInt64 && (last.Compare(m.first) < 0 || m.last.Compare(null) < 0)
}

// Sorted reports whether the rows are of one shard and come sorted by Table.OrderBy.
func (m *Morsel) Sorted() bool { return m.window.columnar != nil && m.window.sorted }

// Segment returns the segment that has the rows; ok is false if they lie elsewhere.
func (m *Morsel) Segment() (id segment.ID, ok bool) {
	return m.window.source.id, m.window.columnar != nil && m.window.source.kind == fromSegment
}

// Bounds returns values between which those of column col lie in all rows where it is not NULL; ok
// is false when none are known. It is for integers and floats.
func (m *Morsel) Bounds(col int) (lo, hi vector.Datum, ok bool, err error) {
	w := &m.window
	if w.columnar == nil || w.source.kind != fromSegment {
		return lo, hi, false, nil
	}
	ch, err := w.chunk(col)
	if err != nil {
		return lo, hi, false, m.damaged(err)
	}
	lo, hi, ok = ch.Bounds(w.from, w.from+w.rows+len(w.hidden))
	return lo, hi, ok, nil
}

// Dictionary returns one that has the values of column col in all rows; nil when that is not
// known without reading them, or some are NULL.
func (m *Morsel) Dictionary(col int) (*vector.Dictionary, error) {
	if m.window.columnar == nil || m.window.source.kind != fromSegment {
		return nil, nil
	}
	d, err := m.window.dictionary(col)
	return d, m.damaged(err)
}

// Decode gives rows [from, to) of column col (an index into Spec.Columns) in out,
// whose memory it uses again. Text may alias the morsel.
func (m *Morsel) Decode(col, from, to int, out *vector.Vector) error {
	if m.window.columnar != nil {
		return m.damaged(m.window.decode(col, from, to, out))
	}
	if m.entries != nil {
		*out = *m.entries.slots[col].Slice(m.entries.rows.Columns()[col], from, to)
		return nil
	}
	if m.batch != nil {
		*out = *m.slots[col].Slice(m.batch.Cols[col], from, to)
		return nil
	}
	return m.damaged(m.rows.Decode(m.columns[col], from, to, out))
}

// DecodeSel is Decode of the named rows: row rows[i] becomes row i of out.
func (m *Morsel) DecodeSel(col int, rows []uint16, out *vector.Vector) error {
	if m.window.columnar != nil {
		return m.damaged(m.window.decodeSel(col, rows, out))
	}
	if m.entries != nil {
		*out = *m.entries.slots[col].Select(m.entries.rows.Columns()[col], rows)
		return nil
	}
	if m.batch != nil {
		*out = *m.slots[col].Select(m.batch.Cols[col], rows)
		return nil
	}
	return m.damaged(m.rows.DecodeSel(m.columns[col], rows, out))
}
