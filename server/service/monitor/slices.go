package monitor

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	methodSlices = "monitor.slices"
	// countedBytes is the size up to which a segment is measured by reading it. The store's estimate
	// leaves out what is still in memory, and counts whole blocks.
	countedBytes = 4 << 20
)

// Slice has the figures of one time slice of a table. Replicas do not count.
type Slice struct {
	// Written is the size of the rows before compression.
	Written int64
	// Packed is the size of the rows that segments have, and Loose that of the others. Slices share a
	// segment, so each gets a part of the segment's size in proportion to its rows.
	Packed, Loose int64
	// PackedShards counts the shards that a segment has in their present state, and LooseShards the
	// other shards with rows.
	PackedShards, LooseShards int64
}

// Compressed reports whether segments have all rows of the slice.
func (s Slice) Compressed() bool { return s.PackedShards > 0 && s.LooseShards == 0 }

func (s Slice) plus(o Slice) Slice {
	return Slice{s.Written + o.Written, s.Packed + o.Packed, s.Loose + o.Loose, s.PackedShards + o.PackedShards, s.LooseShards + o.LooseShards}
}

// Slices returns the figures of a storage's slices by their starts, with all commits up to after.
// Packed is 0 unless sizes is set.
func (m *Monitor) Slices(ctx context.Context, storage schema.TableID, after schema.Timestamp, sizes bool) (map[int64]Slice, error) {
	parts, err := askGroups(ctx, m.groupsOf(storage), func(ctx context.Context, id schema.GroupID) (map[int64]Slice, error) {
		return m.groupSlices(ctx, id, Query{Storage: storage, After: after, Disk: sizes})
	})
	if err != nil {
		return nil, err
	}
	all := map[int64]Slice{}
	for _, part := range parts {
		for start, s := range part {
			all[start] = all[start].plus(s)
		}
	}
	// The slices of a merged range get equal parts of its figures.
	for _, r := range m.opts.Cluster.View().Merged(storage) {
		s, starts := all[r.Start], slices.Collect(r.Slices(r.Start, r.End))
		delete(all, r.Start)
		for i, start := range starts {
			part := func(bytes int64) int64 { return (bytes + int64(i)) / int64(len(starts)) } // the parts add up exactly
			all[start] = Slice{part(s.Written), part(s.Packed), part(s.Loose), s.PackedShards, s.LooseShards}
		}
	}
	return all, nil
}

func (m *Monitor) groupSlices(ctx context.Context, id schema.GroupID, q Query) (found map[int64]Slice, err error) {
	g := m.opts.Router.Group(id)
	if local := g.Local(); local != nil {
		if found, err = m.localSlices(ctx, local, q); !g.Moved(err) {
			return found, err
		}
	}
	err = g.Call(ctx, route.Reading(methodSlices), q.write, func(r *wire.Reader) {
		found = map[int64]Slice{}
		for n := r.Len(); n > 0 && r.Err() == nil; n-- {
			start := r.Int()
			found[start] = Slice{r.Int(), r.Int(), r.Int(), r.Int(), r.Int()}
		}
	})
	return found, err
}

func (m *Monitor) serveSlices(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	q := readQuery(in)
	if err := in.Done(); err != nil {
		return err
	}
	found, err := m.localSlices(ctx, g, q)
	out.Len(len(found))
	for start, s := range found {
		for _, n := range [...]int64{start, s.Written, s.Packed, s.Loose, s.PackedShards, s.LooseShards} {
			out.Int(n)
		}
	}
	return err
}

func (m *Monitor) localSlices(ctx context.Context, g *replica.Group, q Query) (map[int64]Slice, error) {
	if _, err := g.TableBarrier(ctx, q.After, q.Storage); err != nil {
		return nil, err
	}
	shards := g.OwnShards(q.Storage)
	packed := map[schema.ShardID]int64{} // the bytes of the current copies in segments
	var failed error
	err := segment.List(m.opts.Data.Reader(), g.ID(), q.Storage, func(id segment.ID, h *segment.Header) {
		if h == nil {
			return
		}
		var size, rows int64
		if q.Disk && failed == nil {
			size, failed = segmentSize(m.opts.Data, id, h)
		}
		for _, sh := range h.Shards {
			rows += int64(sh.Rows)
		}
		for _, sh := range h.Shards {
			i, ok := slices.BinarySearchFunc(shards, sh.ID, func(s replica.ShardStat, id schema.ShardID) int { return s.ID.Compare(id) })
			if ok && seal.IsCurrent(&shards[i], &sh) {
				packed[sh.ID] = int64(float64(size) * float64(sh.Rows) / float64(max(rows, 1)))
			}
		}
	})
	found := map[int64]Slice{}
	for _, sh := range shards {
		if sh.ID.Index() || sh.ID.Partition == schema.NullPartition {
			continue
		}
		add := Slice{Written: sh.Bytes}
		if bytes, ok := packed[sh.ID]; ok {
			add.Packed, add.PackedShards = bytes, 1
		} else if sh.Rows > 0 {
			add.Loose, add.LooseShards = sh.Bytes, 1
		}
		found[sh.ID.Start] = found[sh.ID.Start].plus(add)
	}
	return found, errors.Join(err, failed)
}

// segmentSize returns the bytes of a segment's column chunks.
func segmentSize(data *store.Store, id segment.ID, h *segment.Header) (int64, error) {
	from, to := keys.ColumnBounds(id.Group, id.Table, id.Block, 0, h.Generation+1)
	estimate, err := data.DiskUsage(from, to)
	if err != nil || estimate > countedBytes {
		return int64(estimate), err
	}
	it, err := data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return 0, err
	}
	var size int64
	for ok := it.First(); ok; ok = it.Next() {
		size += int64(len(it.Key()) + len(it.Value()))
	}
	return size, it.Close()
}
