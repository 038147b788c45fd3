package txn

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/internal/indexkey"
	"github.com/dejaq/fasti/kv/internal/localscan"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// checkNamed is how many wrong entries of an index Check names.
const checkNamed = 5

// Check reads a table, which nobody writes meanwhile, in whole and compares with its rows all
// that is derived from them: where they lie, their numbers by shard, the homes of keys, the
// entries of indexes, the columnar copies. It calls report with what does not fit, and
// returns the number of rows. derive is as for BuildIndex.
func (db *DB) Check(ctx context.Context, tbl *schema.Table, derive Derive, report func(error)) (rows int64, err error) {
	t := db.Begin(ReadCommitted)
	defer func() { err = errors.Join(err, t.Rollback(context.WithoutCancel(ctx))) }()
	// Entries are read as the groups have them, and may be where no row is.
	if err := errors.Join(db.settle(ctx, db.groupsOf(tbl.Storage())), t.Statement(ctx)); err != nil {
		return 0, err
	}
	codec, err := db.codec(tbl)
	if err != nil {
		return 0, err
	}
	c := checker{
		t: t, w: t.table(tbl, codec), derive: derive, report: report,
		want: map[schema.TableID]*sum{}, have: map[schema.TableID]*sum{},
		rows: map[schema.ShardID]int64{}, versions: map[int64]*sum{}, columns: map[int64]*sum{},
	}
	if err := c.scan(ctx, c.row); err != nil {
		return 0, err
	}
	for _, n := range c.rows {
		rows += n
	}
	if err := errors.Join(c.checkShards(), c.checkChunks(), c.checkCopies(ctx), c.readStubs(), c.readEntries()); err != nil {
		return rows, err
	}
	return rows, c.compare(ctx)
}

// sum stands for a set of things, in whatever order they come.
type sum struct {
	n    int64
	hash uint64 // of all, added up
}

func count[K comparable](m map[K]*sum, k K, hash uint64) {
	s := m[k]
	if s == nil {
		s = &sum{}
		m[k] = s
	}
	s.n++
	s.hash += hash
}

// checker is one run of Check.
type checker struct {
	t      *Txn
	w      *table
	derive Derive
	report func(error)

	// want are the entries that the rows ask for, have those that there are, by index; 0
	// stands for the stubs at the homes of primary keys.
	want, have map[schema.TableID]*sum
	rows       map[schema.ShardID]int64
	// versions and columns are the rows of each block of a segment, read from either.
	versions, columns map[int64]*sum

	key, value []byte
}

// scan gives all rows with their locators to f, loaded into the table as row i.
func (c *checker) scan(ctx context.Context, f func(i uint16, at *located) error) error {
	return c.read(ctx, true, func(b *vector.Batch) error {
		n := len(c.w.tbl.Columns)
		full := &vector.Batch{Len: b.Len, Cols: b.Cols[:n:n]}
		if c.derive != nil {
			var err error
			if full, err = c.derive(full); err != nil {
				return err
			}
		}
		rows := b.Rows().Selection()
		c.w.load(full, rows)
		var at located
		var err error
		for _, r := range rows {
			if at, err = c.w.locate(b.Cols[n].Bytes(int(r)), &at); err != nil {
				return err
			}
			if err := f(r, &at); err != nil {
				return err
			}
		}
		return nil
	})
}

// read gives all rows to f: the columns of the table, and the locators if asked for, without
// which rows come from columnar copies where there are any.
func (c *checker) read(ctx context.Context, locators bool, f func(b *vector.Batch) error) error {
	return c.t.eachBatch(ctx, read.Spec{Table: c.w.tbl, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true}, locators, f)
}

// eachBatch passes the rows of a scan to f, with all columns of the table and optionally their locators.
func (t *Txn) eachBatch(ctx context.Context, spec read.Spec, locators bool, f func(b *vector.Batch) error) (err error) {
	for o := range spec.Table.Columns {
		spec.Columns = append(spec.Columns, o)
	}
	if locators {
		spec.Columns = append(spec.Columns, read.Locator)
	}
	s, err := t.Scan(ctx, spec)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	r, err := s.Open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	cols := make([]vector.Vector, len(spec.Columns))
	for {
		m, err := r.Next()
		if m == nil || err != nil {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		b := &vector.Batch{Len: m.Rows()}
		for i := range cols {
			if err := m.Decode(i, 0, m.Rows(), &cols[i]); err != nil {
				return err
			}
			b.Cols = append(b.Cols, &cols[i])
		}
		if err := f(b); err != nil {
			return err
		}
	}
}

// row takes one row in.
func (c *checker) row(i uint16, at *located) error {
	w := c.w
	c.rows[at.shard]++
	count(c.versions, segment.Block(w.tbl, at.shard.Start), c.rowHash(int(i)))
	if c.key = w.appendRowKey(c.key[:0], int(i), c.ids(i, at)); string(c.key) != string(at.rowKey) {
		c.report(fmt.Errorf("a row of %s is stored under key %x, but its columns give key %x", read.ShardText(w.tbl, at.shard), at.rowKey, c.key))
	}
	if p := w.route.placeOf(w.enc.Columns(), int(i), layout.Place{}, math.MinInt64); p.Start != at.shard.Start || len(w.route.Hashed) > 0 && p.Partition != at.shard.Partition {
		c.report(fmt.Errorf("the row at key %x of %s belongs to another shard", at.rowKey, read.ShardText(w.tbl, at.shard)))
	}
	c.entriesOf(i, at, func(id schema.TableID) { count(c.want, id, c.entryHash()) })
	return nil
}

// ids returns the row ids by row, of which that of row i is set, for a table without a key.
func (c *checker) ids(i uint16, at *located) []uint64 {
	if !c.w.codec.RowID() {
		return nil
	}
	if len(c.w.ids) <= int(i) {
		c.w.ids = make([]uint64, vector.MaxRows+1)
	}
	c.w.ids[i] = rowIDOf(at.rowKey)
	return c.w.ids
}

// entriesOf calls f with c.key and c.value being, one after the other, the store key and the
// value of each entry that loaded row i has in an index, and of its stub.
func (c *checker) entriesOf(i uint16, at *located, f func(id schema.TableID)) {
	w := c.w
	if w.route.KeyCheck != layout.NoKey && !w.route.ChecksKeys(w.route.closed, at.shard) && w.route.closed.Bounds(at.shard) == nil {
		home, _ := c.t.view.Shard(w.route.keyShard(w.route.KeyPlace(at.place(), at.rowKey)))
		c.key = append(keys.AppendRowPrefix(c.key[:0], home.Group, home.ID), at.rowKey...)
		c.value = mvcc.AppendStub(c.value[:0], at.shard)
		f(0)
	}
	for k := range w.entries.list {
		x, e := &w.entries.list[k], &w.entries.state[k]
		if !e.todo[i] || x.State != schema.IndexReady {
			continue
		}
		_ = w.eachStoredEntry(&c.key, k, i, at, c.ids(i, at), func() error { // which returns only this function's errors
			c.value = append(c.value[:0], w.entries.value...)
			f(x.ID)
			return nil
		})
	}
}

// entryHash hashes c.key and c.value.
func (c *checker) entryHash() uint64 { return entryHash(c.key, c.value) }

func entryHash(key, value []byte) uint64 { return xxhash.Sum64(key)*31 + xxhash.Sum64(value) }

// rowHash hashes the columns of a loaded row.
func (c *checker) rowHash(i int) uint64 {
	h := uint64(1)
	for _, v := range c.w.enc.Columns() {
		x := uint64(7)
		if !v.IsNull(i) {
			switch v.Kind {
			case vector.Bytes:
				x = xxhash.Sum64(v.Bytes(i))
			case vector.Float64:
				x = math.Float64bits(v.Float(i))
			case vector.Word128:
				x = v.Word(i)[0]*31 + v.Word(i)[1]
			case vector.Bool:
				x = uint64(vector.At(v, i).I)
			default:
				x = uint64(v.Int(i))
			}
		}
		h = (h ^ x) * 0x9e3779b97f4a7c15
		h ^= h >> 29
	}
	return h
}

// checkShards compares the numbers of rows with those that the groups keep.
func (c *checker) checkShards() error {
	id := c.w.tbl.Storage()
	for _, g := range c.t.db.opts.Host.Groups() {
		for _, s := range g.Shards(id) {
			if c.isSpareCopy(g.ID(), s.ID) {
				continue
			}
			if known, ok := c.t.view.Shard(s.ID); !ok || known.Group != g.ID() {
				c.report(fmt.Errorf("group %d has %s, which does not belong there", g.ID(), read.ShardText(c.w.tbl, s.ID)))
			} else if n := c.rows[s.ID]; n != s.Rows {
				c.report(fmt.Errorf("%s has %d rows, but its stored row count is %d", read.ShardText(c.w.tbl, s.ID), n, s.Rows))
			}
		}
	}
	return nil
}

// isSpareCopy reports whether a group has a shard only because a move or a merge is unfinished.
func (c *checker) isSpareCopy(group schema.GroupID, id schema.ShardID) bool {
	if !c.t.view.IsCopied(id) {
		return false
	}
	known, _ := c.t.view.Shard(id)
	return known.Group != group
}

// currentStub returns a stored forwarding entry as it would be written now, after merges.
func currentStub(view *cluster.View, value []byte) []byte {
	if id, err := mvcc.StubShard(value); err == nil {
		if s, ok := view.CurrentShard(id); ok && s.ID != id {
			return mvcc.AppendStub(nil, s.ID)
		}
	}
	return value
}

// checkChunks verifies the checksums of the segments, which scans leave to the store.
func (c *checker) checkChunks() error {
	snap := c.t.db.opts.Data.NewSnapshot()
	r, err := segment.NewReader(snap)
	if err != nil {
		return errors.Join(err, snap.Close())
	}
	for _, g := range c.t.db.opts.Host.Groups() {
		err = errors.Join(err, segment.List(snap, g.ID(), c.w.tbl.Storage(), func(id segment.ID, h *segment.Header) {
			damage := segment.ErrCorrupt
			if h != nil {
				damage = r.Verify(id, h)
			}
			if damage != nil {
				c.report(fmt.Errorf("the segment from %s on: %w", read.ShardText(c.w.tbl, schema.ShardID{Start: id.Block}), damage))
			}
		}))
	}
	return errors.Join(err, r.Close(), snap.Close())
}

// checkCopies compares the rows as columnar copies have them.
func (c *checker) checkCopies(ctx context.Context) error {
	err := c.read(ctx, false, func(b *vector.Batch) error {
		c.w.enc.Load(b)
		for i := range b.Len {
			at := c.w.route.placeOf(c.w.enc.Columns(), i, layout.Place{}, math.MinInt64) // a batch may span blocks
			count(c.columns, segment.Block(c.w.tbl, at.Start), c.rowHash(i))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for block, s := range c.versions {
		if have := c.columns[block]; have == nil || *have != *s {
			c.report(fmt.Errorf("the columnar copy of %s differs from its rows", read.ShardText(c.w.tbl, schema.ShardID{Start: block})))
		}
	}
	return nil
}

// readStubs sums up what stands for rows at the homes of their keys.
func (c *checker) readStubs() error {
	for _, s := range c.t.view.AllShards(c.w.tbl.Storage()) {
		if !c.w.route.MayForward(c.t.view, s.ID) {
			continue
		}
		from, to := keys.ShardBounds(s.Group, s.ID)
		err := eachVisible(c.t.db.opts.Host.Rows().Live(), mvcc.MaxTimestamp, from, to, func(key, value []byte) error {
			if mvcc.IsStub(value) {
				count(c.have, 0, entryHash(key, currentStub(c.t.view, value)))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// readEntries sums up the entries of the indexes.
func (c *checker) readEntries() error {
	return c.eachEntry(func(id schema.TableID, key, value []byte) error {
		count(c.have, id, entryHash(key, value))
		return nil
	})
}

// eachEntry calls f with the entries of indexes that are in use.
func (c *checker) eachEntry(f func(id schema.TableID, key, value []byte) error) error {
	for _, g := range c.t.db.opts.Host.Groups() {
		from, to := keys.TableBounds(g.ID(), keys.KindIndex, c.w.tbl.Storage())
		err := eachVisible(c.t.db.opts.Host.Rows().Live(), mvcc.MaxTimestamp, from, to, func(key, value []byte) error {
			if len(key) < keys.RowOffset+4 {
				return &keys.FormatError{Reason: "short entry", Bytes: key}
			}
			id := schema.TableID(binary.BigEndian.Uint32(key[keys.RowOffset:]))
			if x := c.index(id); x == nil || x.State != schema.IndexReady {
				return nil // of one whose making was given up
			}
			if c.isSpareCopy(g.ID(), localscan.ShardOfKey(key)) {
				return nil
			}
			return f(id, key, indexkey.CurrentValue(c.t.view, value))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *checker) index(id schema.TableID) *schema.Index {
	for i := range c.w.tbl.Indexes {
		if c.w.tbl.Indexes[i].ID == id {
			return &c.w.tbl.Indexes[i]
		}
	}
	return nil
}

// eachVisible calls f with the version at a timestamp of each key in a range that is no tombstone,
// without its timestamp.
func eachVisible(r *mvcc.View, at schema.Timestamp, from, to []byte, f func(key, value []byte) error) (err error) {
	s, err := mvcc.NewKeyScanner(r, at, at)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	for s.SeekVersions(from, to); ; {
		key, value, _, ok, err := s.NextKey()
		if ok && len(value) > 0 {
			err = f(key, value)
		}
		if !ok || err != nil {
			return err
		}
	}
}

// compare reports which sets of entries differ, and names some entries that are wrong.
func (c *checker) compare(ctx context.Context) (err error) {
	wrong := map[schema.TableID]int{} // how many may still be named
	ids := []schema.TableID{0}
	for i := range c.w.tbl.Indexes {
		ids = append(ids, c.w.tbl.Indexes[i].ID)
	}
	for _, id := range ids {
		want, have := sum{}, sum{}
		if s := c.want[id]; s != nil {
			want = *s
		}
		if s := c.have[id]; s != nil {
			have = *s
		}
		if want != have {
			wrong[id] = checkNamed
			c.report(fmt.Errorf("%s has %d entries, which do not match the %d that its rows require", c.name(id), have.n, want.n))
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	seek := c.t.db.opts.Host.Rows().NewLookupIn(c.t.db.opts.Host.Rows().Live())
	defer func() { err = errors.Join(err, seek.Close()) }()
	name := func(id schema.TableID, format string, args ...any) {
		if wrong[id]--; wrong[id] >= 0 {
			c.report(fmt.Errorf("%s: %s", c.name(id), fmt.Sprintf(format, args...)))
		}
	}
	err = c.scan(ctx, func(i uint16, at *located) error {
		var failed error
		c.entriesOf(i, at, func(id schema.TableID) {
			if wrong[id] <= 0 || failed != nil {
				return
			}
			v, err := seek.Get(c.key, mvcc.Query{At: mvcc.MaxTimestamp})
			if id == 0 {
				v.Value = currentStub(c.t.view, v.Value)
			}
			if failed = err; err == nil && (!v.Found || string(indexkey.CurrentValue(c.t.view, v.Value)) != string(c.value)) {
				name(id, "the row at key %x of %s has no entry, or a wrong one", at.rowKey, read.ShardText(c.w.tbl, at.shard))
			}
		})
		return failed
	})
	if err != nil {
		return err
	}
	rows, err := mvcc.NewScanner(c.t.db.opts.Host.Rows().Live(), c.w.codec, mvcc.MaxTimestamp, true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	var found mvcc.Morsel
	return c.eachEntry(func(id schema.TableID, key, value []byte) error {
		if wrong[id] <= 0 {
			return nil
		}
		locator, err := indexkey.AppendLocator(nil, c.t.view, key, value)
		if err != nil {
			return err
		}
		found.Reset()
		rows.SeekKey(locator, nil)
		if _, err := rows.Fill(&found); err != nil || found.Rows() > 0 {
			return err
		}
		name(id, "entry %x is of a row that does not exist", key[keys.RowOffset:])
		return nil
	})
}

// CheckStorages reports rows, entries and copies of storages for which exists is false.
func (db *DB) CheckStorages(exists func(schema.TableID) bool, report func(error)) (err error) {
	it, err := db.opts.Data.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for _, g := range db.opts.Host.Groups() {
		for _, kind := range []keys.Kind{keys.KindRow, keys.KindIndex, keys.KindPage, keys.KindBody, keys.KindPart, keys.KindSegment, keys.KindColumn, keys.KindSummary, keys.KindFilter} {
			prefix := keys.AppendPrefix(nil, g.ID(), kind)
			next, _ := keys.KindBounds(g.ID(), kind)
			for it.SeekGE(next) && bytes.HasPrefix(it.Key(), prefix) {
				id := schema.TableID(binary.BigEndian.Uint32(it.Key()[len(prefix):]))
				if !exists(id) {
					report(fmt.Errorf("group %d has data of storage %d, which belongs to no table", g.ID(), id))
				}
				_, next = keys.TableBounds(g.ID(), kind, id)
			}
		}
	}
	return it.Error()
}

func (c *checker) name(id schema.TableID) string {
	if x := c.index(id); x != nil {
		return "index " + x.Name
	}
	return "primary key " + c.w.tbl.KeyName
}
