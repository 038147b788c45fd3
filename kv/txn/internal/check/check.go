// Package check compares the rows of a table with everything that is derived from them: their shards and
// row counts, forwarding entries, index entries, position lists and columnar copies.
//
// It compares sums of hashes, so its memory does not grow with the rows. Only if two sums differ does it
// read the table again, to name some of the wrong entries.
package check

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// maxNamed is how many wrong entries of an index are named.
const maxNamed = 5

// Node is what a node has stored.
type Node struct {
	Data   *store.Store
	Rows   *rowstore.Store
	Groups []*replica.Group
	View   *cluster.View
}

// Row is a row at some position of a batch, with the place where it was found.
type Row struct {
	Columns  []*vector.Vector
	Position int
	Shard    schema.ShardID
	Key      []byte
}

// Source reads the rows of one table at one snapshot, and says what a write would make of them.
type Source interface {
	// EachStored calls f with each row, as its versions and parts have it.
	EachStored(ctx context.Context, f func(*Row) error) error
	// EachCopied prefers the columnar copies. Of a row's place it knows only Shard.Start.
	EachCopied(ctx context.Context, f func(*Row)) error
	// Place returns the row key that the current row of EachStored should have, and whether it is in the right shard.
	Place() (key []byte, isInShard bool)
	// EachEntry calls f with the store key and the value of each entry that this row should have. The
	// index 0 stands for the forwarding entry of its primary key.
	EachEntry(f func(index schema.TableID, key, value []byte))
}

// checker is one run of Table.
type checker struct {
	Node
	table  *schema.Table
	layout layout.Layout
	codec  *mvcc.Codec
	source Source
	report func(error)

	indexes  storedIndexes
	isMarked map[packedindex.Mark]bool
	// want has the entries that the rows require, and have those that are stored, by index.
	want, have map[schema.TableID]*sum
	rowCounts  map[schema.ShardID]int64
	// versions and columns are the rows of each slice group, read from either form.
	versions, columns map[int64]*sum
}

// Table checks a table that nobody writes meanwhile. It calls report with each fault, and returns the number of rows.
func Table(ctx context.Context, n Node, t *schema.Table, codec *mvcc.Codec, source Source, report func(error)) (rows int64, err error) {
	c := checker{
		Node: n, table: t, layout: layout.Of(t), codec: codec, source: source, report: report,
		want: map[schema.TableID]*sum{}, have: map[schema.TableID]*sum{}, isMarked: map[packedindex.Mark]bool{},
		rowCounts: map[schema.ShardID]int64{}, versions: map[int64]*sum{}, columns: map[int64]*sum{},
	}
	if err := source.EachStored(ctx, c.addRow); err != nil {
		return 0, err
	}
	for _, n := range c.rowCounts {
		rows += n
	}
	c.checkShards()
	// The sealer may replace entries by lists meanwhile, so both are read from one snapshot.
	c.indexes = storedIndexes{t, n.Rows.Snapshot(n.Data.Mark(), nil, t.Storage(), mvcc.MaxTimestamp), mvcc.MaxTimestamp}
	defer func() { err = errors.Join(err, c.indexes.snapshot.Close()) }()
	if err := errors.Join(c.checkChunks(), c.checkCopies(ctx), c.readStubs()); err != nil {
		return rows, err
	}
	if areReadable, err := c.checkLists(); !areReadable || err != nil {
		return rows, err
	}
	if err := c.readEntries(ctx); err != nil {
		return rows, err
	}
	return rows, c.compare(ctx)
}

func (c *checker) addRow(r *Row) error {
	c.rowCounts[r.Shard]++
	count(c.versions, segment.Block(c.table, r.Shard.Start), r.hash())
	key, isInShard := c.source.Place()
	if !bytes.Equal(key, r.Key) {
		c.report(fmt.Errorf("a row of %s is stored under key %x, but its columns give key %x", read.ShardText(c.table, r.Shard), r.Key, key))
	}
	if !isInShard {
		c.report(fmt.Errorf("the row at key %x of %s belongs to another shard", r.Key, read.ShardText(c.table, r.Shard)))
	}
	c.source.EachEntry(func(id schema.TableID, key, value []byte) { count(c.want, id, entryHash(key, value)) })
	return nil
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

func entryHash(key, value []byte) uint64 { return xxhash.Sum64(key)*31 + xxhash.Sum64(value) }

// hash hashes the values of a row.
func (r *Row) hash() uint64 {
	h, i := uint64(1), r.Position
	for _, v := range r.Columns {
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
func (c *checker) checkShards() {
	id := c.table.Storage()
	for _, g := range c.Groups {
		for _, s := range g.Shards(id) {
			if c.isSpareCopy(g.ID(), s.ID) {
				continue
			}
			if known, ok := c.View.Shard(s.ID); !ok || known.Group != g.ID() {
				c.report(fmt.Errorf("group %d has %s, which does not belong there", g.ID(), read.ShardText(c.table, s.ID)))
			} else if n := c.rowCounts[s.ID]; n != s.Rows {
				c.report(fmt.Errorf("%s has %d rows, but its stored row count is %d", read.ShardText(c.table, s.ID), n, s.Rows))
			}
		}
	}
}

// isSpareCopy reports whether a group has a shard only because a move or a merge is unfinished.
func (c *checker) isSpareCopy(group schema.GroupID, id schema.ShardID) bool {
	if !c.View.IsCopied(id) {
		return false
	}
	known, _ := c.View.Shard(id)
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
	snap := c.Data.NewSnapshot()
	r, err := segment.NewReader(snap)
	if err != nil {
		return errors.Join(err, snap.Close())
	}
	for _, g := range c.Groups {
		err = errors.Join(err, segment.List(snap, g.ID(), c.table.Storage(), func(id segment.ID, h *segment.Header) {
			damage := segment.ErrCorrupt
			if h != nil {
				damage = r.Verify(id, h)
			}
			if damage != nil {
				c.report(fmt.Errorf("the segment from %s on: %w", read.ShardText(c.table, schema.ShardID{Start: id.Block}), damage))
			}
		}))
	}
	return errors.Join(err, r.Close(), snap.Close())
}

// checkCopies compares the rows as columnar copies have them.
func (c *checker) checkCopies(ctx context.Context) error {
	if err := c.source.EachCopied(ctx, func(r *Row) { count(c.columns, segment.Block(c.table, r.Shard.Start), r.hash()) }); err != nil {
		return err
	}
	for block, s := range c.versions {
		if have := c.columns[block]; have == nil || *have != *s {
			c.report(fmt.Errorf("the columnar copy of %s differs from its rows", read.ShardText(c.table, schema.ShardID{Start: block})))
		}
	}
	return nil
}

// readStubs sums up what stands for rows at the homes of their keys.
func (c *checker) readStubs() error {
	for _, s := range c.View.AllShards(c.table.Storage()) {
		if !c.layout.MayForward(c.View, s.ID) {
			continue
		}
		from, to := keys.ShardBounds(s.Group, s.ID)
		err := EachVisible(c.Rows.Live(), mvcc.MaxTimestamp, from, to, func(key, value []byte) error {
			if mvcc.IsStub(value) {
				count(c.have, 0, entryHash(key, currentStub(c.View, value)))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkLists verifies what only searches use of the position lists. It reports whether the lists can be read.
func (c *checker) checkLists() (areReadable bool, err error) {
	areReadable = true
	for _, g := range c.Groups {
		marks, err := c.indexes.marks(keys.TableBounds(g.ID(), keys.KindList, c.table.Storage()))
		if err != nil {
			return false, err
		}
		for _, m := range marks {
			c.isMarked[m] = true
			x, _ := c.indexes.index(m.Index)
			if err := packedindex.Verify(x, g.ID(), m.Shard); errors.Is(err, mvcc.ErrCorrupt) {
				areReadable = false
				c.report(fmt.Errorf("%s in %s: %w", c.name(m.Index), read.ShardText(c.table, m.Shard), err))
			} else if err != nil {
				return false, err
			}
		}
	}
	return areReadable, nil
}

// readEntries sums up the entries of the indexes.
func (c *checker) readEntries(ctx context.Context) error {
	return c.eachEntry(ctx, func(id schema.TableID, key, value []byte) error {
		count(c.have, id, entryHash(key, value))
		return nil
	})
}

// eachEntry calls f with the entries of indexes that are in use.
func (c *checker) eachEntry(ctx context.Context, f func(id schema.TableID, key, value []byte) error) error {
	for _, g := range c.Groups {
		bounds := func(kind keys.Kind) (from, to []byte) { return keys.TableBounds(g.ID(), kind, c.table.Storage()) }
		err := c.indexes.each(ctx, g.ID(), bounds, func(id schema.TableID, key, value []byte) error {
			if c.isSpareCopy(g.ID(), localscan.ShardOfKey(key)) {
				return nil
			}
			return f(id, key, indexkey.CurrentValue(c.View, value))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// EachVisible calls f with the version at a timestamp of each key in a range that is no tombstone,
// without its timestamp.
func EachVisible(r *mvcc.View, at schema.Timestamp, from, to []byte, f func(key, value []byte) error) (err error) {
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
	for i := range c.table.Indexes {
		ids = append(ids, c.table.Indexes[i].ID)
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
			wrong[id] = maxNamed
			c.report(fmt.Errorf("%s has %d entries, which do not match the %d that its rows require", c.name(id), have.n, want.n))
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	seek := c.Rows.NewLookupIn(c.Rows.Live())
	defer func() { err = errors.Join(err, seek.Close()) }()
	name := func(id schema.TableID, format string, args ...any) {
		if wrong[id]--; wrong[id] >= 0 {
			c.report(fmt.Errorf("%s: %s", c.name(id), fmt.Sprintf(format, args...)))
		}
	}
	err = c.source.EachStored(ctx, func(r *Row) error {
		var failed error
		c.source.EachEntry(func(id schema.TableID, key, value []byte) {
			// A marked shard's entries are made of its rows. The sums show if one is missing.
			if wrong[id] <= 0 || failed != nil || c.isMarked[packedindex.Mark{Shard: r.Shard, Index: id}] {
				return
			}
			v, err := seek.Get(key, mvcc.Query{At: mvcc.MaxTimestamp})
			if id == 0 {
				v.Value = currentStub(c.View, v.Value)
			}
			if failed = err; err == nil && (!v.Found || string(indexkey.CurrentValue(c.View, v.Value)) != string(value)) {
				name(id, "the row at key %x of %s has no entry, or a wrong one", r.Key, read.ShardText(c.table, r.Shard))
			}
		})
		return failed
	})
	if err != nil {
		return err
	}
	rows, err := mvcc.NewScanner(c.Rows.Live(), c.codec, mvcc.MaxTimestamp, true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	var found mvcc.Morsel
	return c.eachEntry(ctx, func(id schema.TableID, key, value []byte) error {
		if wrong[id] <= 0 {
			return nil
		}
		locator, err := indexkey.AppendLocator(nil, c.View, key, value)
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

// Storages reports rows, entries and copies of storages for which exists is false.
func Storages(n Node, exists func(schema.TableID) bool, report func(error)) (err error) {
	it, err := n.Data.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for _, g := range n.Groups {
		for _, kind := range keys.DataKinds() {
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
	if x := c.table.Index(id); x != nil {
		return "index " + x.Name
	}
	return "primary key " + c.table.KeyName
}
