package seal

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// write writes the segment of the shards of a block. Those at rest that it does not have yet,
// or with whole those that have changed too, come in with the rows that they have now, unless
// somebody writes them meanwhile; over the others changes go on lying.
func (s *Sealer) write(ctx context.Context, g *replica.Group, id segment.ID, all []sealShard, whole bool) (h *segment.Header, err error) {
	shards := make([]schema.ShardID, len(all))
	for i := range all {
		shards[i] = all[i].id
	}
	before, after := make([]schema.Timestamp, len(shards)), make([]schema.Timestamp, len(shards))
	g.LastTS(shards, before)
	p, err := s.newPacker(ctx, g, id.Table)
	if err != nil {
		return nil, err
	}
	if p == nil {
		return nil, ErrTableGone
	}
	defer func() { err = errors.Join(err, p.close()) }()
	// Every commit at or below the read timestamp was published by the barrier. Where
	// the newest one is still the one of before, it is what the snapshot shows.
	g.LastTS(shards, after)

	tbl := p.codec.Table()
	w, err := segment.NewWriter(s.opts.Data, p.local.Apply, id, tbl)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	w.GroupRows = s.opts.GroupRows
	defer func() {
		if err != nil && len(g.Shards(id.Table)) == 0 { // what came behind the end of the table
			err = errors.Join(err, segment.Delete(s.opts.Data, p.local.Apply, id))
		}
	}()
	out := sealBuffer{w: w, codec: p.codec}
	if p.codec.Packs() {
		if out.parts, err = mvcc.NewParts(p.snap, p.read.Timestamp); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, out.parts.Close()) }()
	}
	for o := range tbl.Columns {
		out.columns = append(out.columns, o)
	}
	if p.codec.RowID() {
		out.columns = append(out.columns, mvcc.RowID)
	}
	out.cols = make([]vector.Vector, len(out.columns))
	if len(tbl.OrderBy) > 0 && p.codec.Packs() {
		out.sorts(tbl, s.opts.Data)
		defer out.release()
	}
	old := kept{w: w}
	for i, sh := range shards {
		has := old.find(sh)
		renew := all[i].rests && (whole || has == nil) && before[i] == after[i] && after[i] != 0 && after[i] <= p.read.Timestamp
		if renew && has != nil && has.LastTS != after[i] && out.parts != nil {
			only, err := mvcc.HasSealed(p.snap, g.ID(), sh)
			if err != nil {
				return nil, err
			}
			renew = !only // nobody else has these rows
		}
		switch {
		case has != nil && (!renew || has.LastTS == after[i]):
			if err := old.keep(); err != nil {
				return nil, err
			}
			w.OldShard(*has)
		case renew:
			if err := old.copy(); err != nil {
				return nil, err
			}
			n, err := out.shard(ctx, p.rows, g.ID(), sh)
			if err != nil {
				return nil, err
			}
			if n > 0 {
				w.Shard(segment.Shard{ID: sh, LastTS: after[i], Rows: n, Sorted: out.sortedAll})
			}
		}
	}
	if err := old.copy(); err != nil {
		return nil, err
	}
	if p.read.Emptied(id.Table) {
		return nil, ErrTableGone
	}
	h, err = w.Finish()
	if err != nil || slices.ContainsFunc(h.Shards, func(sh segment.Shard) bool { _, ok := g.Shard(sh.ID); return ok }) {
		return h, err
	}
	// None of them has rows, or they went while the segment was being finished.
	return nil, segment.Delete(s.opts.Data, p.local.Apply, id)
}

// kept carries shards from a segment to its next generation, neighbours at once.
type kept struct {
	w        *segment.Writer
	at, row  int // the shard found last, or the one behind, and its first row
	from, to int // rows to be copied
}

// find returns the shard of the old segment with an id, nil if it has none; ids rise.
func (k *kept) find(id schema.ShardID) *segment.Shard {
	h := k.w.Old()
	if h == nil {
		return nil
	}
	for ; k.at < len(h.Shards); k.at++ {
		sh := &h.Shards[k.at]
		if c := sh.ID.Compare(id); c == 0 {
			return sh
		} else if c > 0 {
			return nil
		}
		k.row += int(sh.Rows)
	}
	return nil
}

// keep has the rows of the shard that was found copied.
func (k *kept) keep() error {
	if k.to != k.row {
		if err := k.copy(); err != nil {
			return err
		}
		k.from = k.row
	}
	k.to = k.row + int(k.w.Old().Shards[k.at].Rows)
	return nil
}

// copy writes the rows that are to be copied.
func (k *kept) copy() error {
	from, to := k.from, k.to
	k.from, k.to = 0, 0
	if from == to {
		return nil
	}
	return k.w.Copy(from, to)
}

// sealBuffer carries rows from a scanner to a writer.
type sealBuffer struct {
	w       *segment.Writer
	codec   *mvcc.Codec
	parts   *mvcc.Parts // nil when rows do not lie in parts
	morsel  mvcc.Morsel
	columns []int // that the segment has
	cols    []vector.Vector
	batch   vector.Batch

	// Of a table whose rows are sorted here, and not by their keys: rows that wait for others of
	// their shard.
	rows   *vector.Builder // nil for other tables
	order  []int           // columns
	share  *store.Share    // has rows
	most   int64           // bytes of their values
	sorter layout.Sorter
	sorted []uint32
	// sortedAll says that the last shard is sorted as a whole: by its keys, or at once.
	sortedAll bool
	flushes   int // of the shard
}

// sorts makes b sort the rows of a table.
func (b *sealBuffer) sorts(t *schema.Table, data *store.Store) {
	share, most := data.Share()
	b.share, b.most, b.order = share, min(most, sortedBytes), t.OrderBy
	var kinds []vector.Kind
	for i := range t.Columns {
		kinds = append(kinds, vector.KindOf(t.Columns[i].Type))
	}
	b.rows = vector.RecycledBuilder(append(kinds, vector.Int64)...)
}

// release ends what sorts began.
func (b *sealBuffer) release() {
	b.rows.Recycle()
	b.share.Hold(0)
}

// append takes the rows of batch.
func (b *sealBuffer) append() error {
	if b.rows == nil {
		return b.w.Append(&b.batch)
	}
	err := b.rows.Append(&b.batch)
	b.share.Hold(b.rows.Bytes())
	if err == nil && (b.rows.Len() >= sortedRows || b.rows.Used() >= b.most) {
		err = b.flush()
	}
	return err
}

// flush writes the rows that wait.
func (b *sealBuffer) flush() error {
	if b.rows == nil || b.rows.Len() == 0 {
		return nil
	}
	b.sorted = b.sorted[:0]
	for i := range b.rows.Len() {
		b.sorted = append(b.sorted, uint32(i))
	}
	cols := b.rows.Columns()
	layout.SortRows(&b.sorter, cols, b.order, b.sorted)
	for rows := range slices.Chunk(b.sorted, vector.MaxRows) {
		if err := b.w.AppendRows(cols, rows); err != nil {
			return err
		}
	}
	b.rows.Reset()
	b.flushes++
	b.sortedAll = b.flushes == 1
	return nil
}

// shard copies the rows of a shard and returns their number.
func (b *sealBuffer) shard(ctx context.Context, rows *mvcc.Scanner, g schema.GroupID, id schema.ShardID) (n uint32, err error) {
	from, to := keys.ShardBounds(g, id)
	b.flushes, b.sortedAll = 0, b.parts == nil || !b.codec.RowID()
	if b.parts != nil {
		if alone, err := b.parts.Alone(from, to); err != nil || alone {
			if err == nil {
				n, err = b.packed(ctx, from, to)
			}
			return n, errors.Join(err, b.flush())
		}
	}
	rows.Seek(from, to, nil)
	for more := true; more; {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		b.morsel.Reset()
		if more, err = rows.Fill(&b.morsel); err != nil {
			return 0, err
		}
		k := b.morsel.Rows()
		if k == 0 {
			continue
		}
		b.batch = vector.Batch{Len: k, Cols: b.batch.Cols[:0]}
		for i, o := range b.columns {
			if err := b.morsel.Decode(o, 0, k, &b.cols[i]); err != nil {
				return 0, err
			}
			b.batch.Cols = append(b.batch.Cols, &b.cols[i])
		}
		if err := b.append(); err != nil {
			return 0, err
		}
		n += uint32(k)
	}
	return n, b.flush()
}

// packed is shard for rows that all lie in parts.
func (b *sealBuffer) packed(ctx context.Context, from, to []byte) (n uint32, err error) {
	b.parts.Seek(from, to)
	for {
		p, err := b.parts.Next(false)
		if p == nil || err != nil {
			return n, errors.Join(err, ctx.Err())
		}
		b.batch = vector.Batch{Len: p.Rows(), Cols: b.batch.Cols[:0]}
		for i, o := range b.columns {
			if err := p.DecodeDecimals(b.codec, o, 0, p.Rows(), &b.cols[i]); err != nil {
				return 0, err
			}
			b.batch.Cols = append(b.batch.Cols, &b.cols[i])
		}
		if err := b.append(); err != nil {
			return 0, err
		}
		n += uint32(p.Rows())
	}
}
