package move

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/storage/keysort"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// This file copies the sources of a merge into a target. The manager reads their live rows and index
// entries, sorts them in memory, and sends them to the target's group.

const (
	// readShards bounds the shards that one request names.
	readShards = 512
	// minPackedRows is from how many rows on a target gets parts. For fewer, versions are smaller.
	minPackedRows = 16
)

// tooWideError says that the rows of a target do not fit into the memory for sorting. The sizes that
// the groups report cannot foretell that, because they count compressed bytes.
type tooWideError struct{ fittingRows int64 }

func (e *tooWideError) Error() string {
	return fmt.Sprintf("only %d rows of a merged shard fit into memory", e.fittingRows)
}

// targetCopy is a target that is being written.
type targetCopy struct {
	*merge
	target  schema.Shard
	sources []schema.Shard
	stat    replica.ShardStat
	// marked has the indexes that are marked in a source.
	marked []schema.TableID

	sorter keysort.Sorter
	// share takes the sorter's memory out of the node's cache.
	share     *store.Share
	page, key []byte
}

func (x *merge) copyTarget(ctx context.Context, target schema.Shard) error {
	c := targetCopy{merge: x, target: target, stat: replica.ShardStat{MaxRows: x.table.MaxRows, OpenRev: x.opts.Cluster.View().Rev()}}
	for _, s := range cluster.ShardsStartingIn(x.record.Sources, target.ID.Start, target.End) {
		if size := x.sizes[s.ID]; s.ID.Partition == target.ID.Partition && size.LastCommit != 0 {
			c.sources = append(c.sources, s)
			c.stat.Rows, c.stat.Bytes, c.stat.LastTS = c.stat.Rows+size.Rows, c.stat.Bytes+size.Bytes, max(c.stat.LastTS, size.LastCommit)
		}
	}
	c.share = x.opts.Data.Cache().Share(store.Sorting, nil, nil)
	defer c.share.Hold(0)
	if err := c.copyRows(ctx); err != nil {
		return err
	}
	if err := c.copyEntries(ctx); err != nil {
		return err
	}
	x.copies[target.Group] = append(x.copies[target.Group], c.stat)
	return c.sendPage(ctx)
}

func (c *targetCopy) copyRows(ctx context.Context) error {
	prefix, rows := keys.AppendRowPrefix(nil, c.target.Group, c.target.ID), int64(0)
	if err := c.read(ctx, methodReadRows, func(key, value []byte) error {
		if int64(c.sorter.Bytes()) > c.opts.Data.Cache().Limit(store.Sorting) { // a passing shortage must not count
			return &tooWideError{rows}
		}
		rows++
		c.sorter.Add(prefix, key, value)
		return nil
	}); err != nil {
		return err
	}
	if rows != c.stat.Rows {
		return fmt.Errorf("%w: the sources have %d rows instead of %d", cluster.ErrSourcesChanged, rows, c.stat.Rows)
	}
	c.copiedRows += rows
	codec, err := c.server.codecOf(ctx, c.table.Storage())
	if err != nil {
		return err
	}
	// Rows of the future are likely to be changed when their time comes, which is slow in a part.
	if !codec.Packs() || rows < minPackedRows || c.target.ID.Start > timeOf(c.table, c.record.ID) {
		return c.sendVersions(ctx)
	}
	sorted := func(yield func(locator, value []byte) bool) {
		locator := slices.Clone(prefix)
		for key, value := range c.sorter.Take()[0].Sorted() {
			if locator = append(locator[:len(prefix)], key...); !yield(locator, value) {
				return
			}
		}
	}
	return seal.EncodeParts(codec, sorted, func(p replica.Repacked) error {
		return c.send(ctx, keys.AppendPart(nil, c.target.Group, c.target.ID, p.RowKey), mvcc.AppendPartValue(nil, c.stat.LastTS, p.Part))
	})
}

// copyEntries copies the index entries. Sorting only makes them cheaper to store, so it may take several runs.
// If a source lacks entries of an index, the target gets the mark of package packedindex and needs none either.
func (c *targetCopy) copyEntries(ctx context.Context) error {
	if !slices.ContainsFunc(c.table.Indexes, func(x schema.Index) bool { return x.State != schema.IndexImplied }) {
		return nil
	}
	prefix := keys.AppendIndexPrefix(nil, c.target.Group, c.target.ID)
	if err := c.read(ctx, methodReadEntries, func(key, value []byte) error {
		if len(key) < 4 {
			return mvcc.ErrCorrupt
		}
		index := schema.TableID(binary.BigEndian.Uint32(key))
		if c.table.Index(index) == nil || slices.Contains(c.marked, index) {
			return nil // the index has been dropped, or is going to get a list
		}
		if len(key) == 4 {
			c.marked = append(c.marked, index)
			return c.send(ctx, keys.AppendMark(nil, c.target.Group, c.target.ID, index), value)
		}
		if c.sorter.Add(prefix, key, value); int64(c.sorter.Bytes()) > c.share.Limit() {
			return c.sendVersions(ctx)
		}
		return nil
	}); err != nil {
		return err
	}
	return c.sendVersions(ctx)
}

// read passes the rows or the index entries of all sources to f. The keys lack their shard's prefix.
func (c *targetCopy) read(ctx context.Context, name string, f func(key, value []byte) error) error {
	for group, ids := range byGroup(c.sources) {
		for after := []byte(nil); len(ids) > 0; {
			var pairs []byte
			var finished uint64
			limited, cancel := context.WithTimeout(ctx, stepTimeout)
			err := c.call(limited, group, name, &step{shards: ids[:min(len(ids), readShards)], data: after}, func(r *wire.Reader) {
				pairs, finished, after = r.Bytes(), r.UintMax(uint64(len(ids))), r.Bytes()
			})
			cancel()
			r := wire.NewReader(pairs)
			for err == nil && r.Bool() {
				err = f(r.Bytes(), r.Bytes())
			}
			if err == nil {
				err = errors.Join(r.Done(), admission.Pace(ctx))
			}
			if err != nil {
				return err
			}
			c.share.Hold(int64(c.sorter.Bytes()))
			ids = ids[finished:]
		}
	}
	return nil
}

// sendVersions empties the sorter into the target. All versions get the newest commit of the sources.
func (c *targetCopy) sendVersions(ctx context.Context) error {
	for _, bucket := range c.sorter.Take() {
		for key, value := range bucket.Sorted() {
			c.key = keys.AppendVersion(append(append(c.key[:0], bucket.Prefix...), key...), c.stat.LastTS)
			if err := c.send(ctx, c.key, value); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *targetCopy) send(ctx context.Context, key, value []byte) error {
	// The group's other commits wait while it applies a page, so pages are small while there are such commits.
	c.page = replica.AppendPair(c.page, key, value)
	if size := len(c.page); size >= c.opts.PageBytes || size >= c.opts.PageBytes/8 && c.opts.DB.Admission().IsBusy() {
		return c.sendPage(ctx)
	}
	return nil
}

func (c *targetCopy) sendPage(ctx context.Context) error {
	if len(c.page) == 0 {
		return nil
	}
	group := c.target.Group
	if err := errors.Join(c.checkRoom(group), admission.Pace(ctx)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	err := c.call(ctx, group, methodReceive, &step{id: c.record.ID, page: c.pages[group], data: c.page}, nil)
	c.pages[group]++
	c.copiedBytes, c.page = c.copiedBytes+int64(len(c.page)), c.page[:0]
	return err
}

// checkRoom returns an error if a disk of the group has no room for a second copy of rows.
func (m *Mover) checkRoom(group schema.GroupID) error {
	if m.opts.Cluster.View().FullNode(group) != 0 || m.opts.DB.CheckDiskSpace(group) != nil {
		return fmt.Errorf("%w: a disk of group %d is nearly full", cluster.ErrCannotMove, group)
	}
	return nil
}

// readSources answers with a page of the live rows or index entries of some shards, beginning after the
// key r.data in the first. The page is followed by the number of shards that it has finished, and by the
// last key of an unfinished one. Each page has a snapshot of its own, so any leader can serve the next.
// That is safe because a merge fails if its sources change. A key that is only an index ID stands for a mark.
func (s *server) readSources(ctx context.Context, g *replica.Group, kind keys.Kind, r *step, out *wire.Writer) error {
	return s.scan(ctx, g, r, nil, func(scanner *mvcc.Scanner, _ *mvcc.Codec, _ schema.Timestamp) (err error) {
		var page wire.Writer
		finished, after := 0, r.data
		for finished < len(r.shards) && len(page.B) < s.opts.PageBytes {
			seekAfter(scanner, keys.AppendShard(keys.AppendPrefix(nil, g.ID(), kind), r.shards[finished]), after)
			if kind == keys.KindIndex {
				if err := addMarks(&page, g, r.shards[finished]); err != nil {
					return err
				}
			}
			// The marks may have filled the page, but it must get at least one more key.
			if after, err = fillPage(&page, scanner, kind, max(s.opts.PageBytes, len(page.B)+1)); err != nil {
				return err
			}
			if after == nil {
				finished++
			}
		}
		page.Bool(false)
		out.Bytes(page.B)
		out.Uint(uint64(finished))
		out.Bytes(after)
		return nil
	})
}

// addMarks adds the marks of a shard to a page. They do not change while the shard is the source of a merge.
func addMarks(page *wire.Writer, g *replica.Group, shard schema.ShardID) error {
	pages, err := packedindex.OpenPages(g.Rows().Live())
	if err != nil {
		return err
	}
	marks, err := pages.MarksOfShard(g.ID(), shard)
	for _, m := range marks {
		page.Bool(true)
		page.Bytes(binary.BigEndian.AppendUint32(nil, uint32(m.Index)))
		page.Bytes(keys.MarkValue())
	}
	return errors.Join(err, pages.Close())
}

// fillPage adds pairs until the page has a size, and returns the last key. That is nil at the end of the range.
func fillPage(page *wire.Writer, scanner *mvcc.Scanner, kind keys.Kind, size int) (last []byte, err error) {
	var key, value []byte
	for ok := false; len(page.B) < size; {
		if kind == keys.KindIndex {
			key, value, ok, err = scanner.NextEntry()
		} else {
			key, value, _, ok, err = scanner.NextVersion(0)
		}
		if !ok {
			return nil, err
		}
		page.Bool(true)
		page.Bytes(key[keys.RowOffset:])
		page.Bytes(value)
	}
	return slices.Clone(key[keys.RowOffset:]), nil
}
