package seal

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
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
	g.LastTS(shards, after)

	tbl := p.codec.Table()
	w, err := segment.NewWriter(s.opts.Data, p.local.Apply, id, tbl)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	w.GroupRows, w.IsFetched = s.opts.GroupRows, p.codec.Packs() && hasEntries(tbl)
	// The IDs of unsorted rows ascend, and pack well enough to be searched without expanding them.
	w.CompactIDs = len(tbl.OrderBy) > 0
	w.AllowWordDictionaries()
	defer func() {
		if err != nil && len(g.Tables(id.Table)) == 0 { // what came behind the end of the table
			err = errors.Join(err, segment.Delete(s.opts.Data, p.local.Apply, id))
		}
	}()
	out := sealBuffer{w: w, codec: p.codec, checkSpace: func() error { return s.node.CheckDiskSpace(g.ID()) }}
	if p.codec.Packs() {
		if out.parts, err = mvcc.NewParts(p.snap, p.read.Timestamp); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, out.parts.Close()) }()
	}
	var defaults []vector.Datum
	for o := range tbl.Columns {
		out.columns, defaults = append(out.columns, o), append(defaults, p.codec.Missing(o))
	}
	w.SetDefaults(defaults)
	if p.codec.RowID() {
		out.columns = append(out.columns, mvcc.RowID)
	}
	out.cols = make([]vector.Vector, len(out.columns))
	if len(tbl.OrderBy) > 0 && p.codec.Packs() {
		out.sorter = newShardSorter(w, tbl, s.opts.Data)
		defer out.sorter.close()
	}
	old, reorder := kept{w: w}, s.needsReorder(p.codec, id, w.Old())
	var resorted []schema.ShardID
	for i, sh := range shards {
		has := old.find(w.Old(), sh)
		state := copies.Latest(after[i]).Segment(has)
		renew := all[i].rests && (whole || has == nil) && p.shows(before[i], after[i])
		if renew && state == copies.Changed && out.parts != nil {
			only, err := mvcc.HasSealed(p.snap, g.ID(), sh)
			if err != nil {
				return nil, err
			}
			renew = !only // nobody else has these rows
		}
		switch keep := has != nil && (!renew || state == copies.Current); {
		case keep && reorder:
			// The segment may be the only copy of these rows, so they are read from it. The shard's
			// sealed parts stay valid, because they can find their rows by ID.
			moved := *has
			_, moved.Sorted, err = out.write(ctx, func(visit func(*vector.Batch) error) error {
				return w.ReadOld(old.row, old.row+int(has.Rows), visit)
			})
			if err != nil {
				return nil, err
			}
			w.Shard(moved)
			resorted = append(resorted, sh)
			s.resorted[shardIn{g.ID(), sh}] = true
			delete(s.released, shardIn{g.ID(), sh})
		case keep:
			if err := old.keep(); err != nil {
				return nil, err
			}
			w.OldShard(*has)
		case renew:
			if err := old.copy(); err != nil {
				return nil, err
			}
			n, sorted, err := out.shard(ctx, p.rows, g.ID(), sh)
			if err != nil {
				return nil, err
			}
			if n > 0 {
				w.Shard(segment.Shard{ID: sh, LastTS: after[i], Rows: n, Sorted: sorted})
			}
		}
	}
	if err := old.copy(); err != nil {
		return nil, err
	}
	if p.read.Emptied(id.Table) {
		return nil, ErrTableGone
	}
	if err := p.deleteLists(resorted...); err != nil {
		return nil, err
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
	shardCursor
	w        *segment.Writer
	from, to int // rows to be copied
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
	// checkSpace is called for each batch, because the copy of one large shard can fill the disk.
	checkSpace func() error

	w       *segment.Writer
	codec   *mvcc.Codec
	parts   *mvcc.Parts // nil when rows do not lie in parts
	morsel  mvcc.Morsel
	columns []int // that the segment has
	cols    []vector.Vector
	batch   vector.Batch
	sorter  *shardSorter // nil unless the table has an order that is not that of its keys
}

// shard copies the rows of a shard. It returns their number, and whether they are sorted as a whole.
func (b *sealBuffer) shard(ctx context.Context, rows *mvcc.Scanner, g schema.GroupID, id schema.ShardID) (n uint32, sorted bool, err error) {
	from, to := keys.ShardBounds(g, id)
	packed := false
	if b.parts != nil {
		if packed, err = b.parts.Alone(from, to); err != nil {
			return 0, false, err
		}
	}
	return b.write(ctx, func(visit func(*vector.Batch) error) error {
		if packed {
			return b.readParts(from, to, visit)
		}
		return b.readRows(rows, from, to, visit)
	})
}

// write copies the rows of a source, with the results of shard.
func (b *sealBuffer) write(ctx context.Context, read rowSource) (n uint32, sorted bool, err error) {
	counted := func(visit func(*vector.Batch) error) error {
		n = 0 // the sorter's last pass reads all rows
		return read(func(batch *vector.Batch) error {
			if err := cmp.Or(admission.Pace(ctx), b.checkSpace()); err != nil {
				return err
			}
			n += uint32(batch.Len)
			return visit(batch)
		})
	}
	if b.sorter != nil {
		sorted, err = b.sorter.write(counted)
	} else {
		sorted, err = b.parts == nil || !b.codec.RowID(), counted(b.w.Append)
	}
	return n, sorted, err
}

// readRows passes the rows in a range of row keys to visit.
func (b *sealBuffer) readRows(rows *mvcc.Scanner, from, to []byte, visit func(*vector.Batch) error) (err error) {
	rows.Seek(from, to, nil)
	for more := true; more; {
		b.morsel.Reset()
		if more, err = rows.Fill(&b.morsel); err != nil {
			return err
		}
		k := b.morsel.Rows()
		if k == 0 {
			continue
		}
		b.batch = vector.Batch{Len: k, Cols: b.batch.Cols[:0]}
		for i, o := range b.columns {
			if err := b.morsel.Decode(o, 0, k, &b.cols[i]); err != nil {
				return err
			}
			b.batch.Cols = append(b.batch.Cols, &b.cols[i])
		}
		if err := visit(&b.batch); err != nil {
			return err
		}
	}
	return nil
}

// readParts is readRows for rows that are all stored in parts.
func (b *sealBuffer) readParts(from, to []byte, visit func(*vector.Batch) error) error {
	b.parts.Seek(from, to)
	for {
		p, err := b.parts.Next(false)
		if p == nil || err != nil {
			return err
		}
		b.batch = vector.Batch{Len: p.Rows(), Cols: b.batch.Cols[:0]}
		for i, o := range b.columns {
			if err := p.DecodeDecimals(b.codec, o, 0, p.Rows(), &b.cols[i]); err != nil {
				return err
			}
			b.batch.Cols = append(b.batch.Cols, &b.cols[i])
		}
		if err := visit(&b.batch); err != nil {
			return err
		}
	}
}

// recordsTimes reports whether the segments of a table get segment.Times.
func (s *Sealer) recordsTimes(t *schema.Table) bool {
	if !t.Sliced() {
		return false
	}
	kind := t.Columns[t.Time].Type.ID
	return kind == types.Timestamp || kind == types.Timestamptz
}

// recordTimes is a step of its own, so that the segments of earlier releases get their times too.
func (s *Sealer) recordTimes(ctx context.Context, g *replica.Group, t *schema.Table, id segment.ID) error {
	delete(s.headers, id)
	local := g.Local()
	_, err := segment.RecordTimes(s.opts.Data, local.Apply, id, t.Columns[t.Time].ID, func() error { return admission.Pace(ctx) })
	if len(g.Tables(id.Table)) == 0 { // the header may have been written after the table was dropped
		return segment.Delete(s.opts.Data, local.Apply, id)
	}
	return err
}

// shardCursor walks through the shards of a segment.
type shardCursor struct {
	at, row int // the shard that was found last, or the next one, and its first row
}

// find returns the shard with an ID, or nil if h lacks it or is nil. The IDs of successive calls must rise.
func (c *shardCursor) find(h *segment.Header, id schema.ShardID) *segment.Shard {
	if h == nil {
		return nil
	}
	for ; c.at < len(h.Shards); c.at++ {
		sh := &h.Shards[c.at]
		if order := sh.ID.Compare(id); order == 0 {
			return sh
		} else if order > 0 {
			return nil
		}
		c.row += int(sh.Rows)
	}
	return nil
}
