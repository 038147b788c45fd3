package seal

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// PackAlways is up to how many rows a shard is repacked after any change. A larger shard is
	// repacked when 1/packGrowth of its rows have versions.
	PackAlways = mvcc.PartRows
	packGrowth = 8
	// PackBytes is how many bytes of new parts are collected before they replace the old ones.
	PackBytes = 1 << 20
	// Parts that have largePartBytes or largePartRows on average are not worth joining.
	largePartBytes, largePartRows = 128 << 10, 1024
	// packShards bounds the small shards that are packed together: the group applies nothing else meanwhile.
	packShards = 256
	// packedMax bounds what is remembered of packed shards.
	packedMax = 1 << 18
)

// pack puts the rows of shards at rest into parts: versions, rows that have been changed or
// removed since they were packed, and parts of a few rows. worked says that there were some;
// done is false when something is left to do that has to wait. It goes on while the disk is
// nearly full, since what it writes is smaller than what it removes. sealed has those of the shards
// that are in a segment.
func (s *Sealer) pack(ctx context.Context, g *replica.Group, shards []schema.ShardID, sealed map[schema.ShardID]*segment.Shard) (worked, done bool, err error) {
	if g.Serving() == 0 { // Repack would refuse
		return false, true, nil
	}
	last := make([]schema.Timestamp, len(shards))
	g.LastTS(shards, last)
	known := func(i int) bool { return s.packed.has(shardIn{g.ID(), shards[i]}, last[i]) }
	if i := 0; !slices.ContainsFunc(shards, func(schema.ShardID) bool { i++; return !known(i - 1) }) {
		return false, true, nil
	}
	p, err := s.newPacker(ctx, g, shards[0].Table)
	if p == nil || err != nil {
		return false, false, err
	}
	defer func() { err = errors.Join(err, p.close()) }()
	// What the snapshot shows is the newest state of a shard that has not changed since.
	g.LastTS(shards, last)
	if len(s.packed) > packedMax {
		clear(s.packed)
	}
	due, done, err := s.worthPacking(p, shards, last, sealed)
	if err != nil {
		return false, false, err
	}
	err = p.shards(ctx, due)
	for _, x := range due {
		if done = done && x.Done; x.Done {
			s.packed[shardIn{g.ID(), x.ID}] = x.Last
		}
	}
	return len(due) > 0, done, err
}

// worthPacking returns the shards that are to be packed now, as of their commits last; all is false when others
// have to wait.
func (s *Sealer) worthPacking(p *packer, shards []schema.ShardID, last []schema.Timestamp, sealed map[schema.ShardID]*segment.Shard) (due []replica.Exchange, all bool, err error) {
	it, err := p.snap.NewIter(nil)
	if err != nil {
		return nil, false, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	all = true
	for i, id := range shards {
		if s.packed.has(shardIn{p.group.ID(), id}, last[i]) {
			continue
		}
		st, _ := p.group.Shard(id)
		few := st.Rows > 0 && st.Rows < int64(s.opts.PackRows) // their versions are smaller
		isInSegment := copies.Latest(last[i]).Segment(sealed[id]) == copies.Current
		if few || !loose(it, p.group, id, &st, isInSegment) {
			if err := it.Error(); err != nil {
				return nil, false, err
			}
			s.packed[shardIn{p.group.ID(), id}] = last[i]
			continue
		}
		if last[i] > p.horizon {
			all = false
			continue
		}
		due = append(due, replica.Exchange{ID: id, Last: last[i]})
	}
	return due, all, nil
}

// loose reports whether enough of a shard is not packed, or in very small parts; not when it fails.
func loose(it *store.Iterator, g *replica.Group, id schema.ShardID, st *replica.ShardStat, isInSegment bool) bool {
	from, to := keys.ShardBounds(g.ID(), id)
	most := int64(0)
	if st.Rows > PackAlways {
		most = st.Rows / packGrowth
	}
	if g.Rows().HasMoreKeys(it, g.ID(), id, from, to, most) {
		return true
	}
	// A full part of wide rows has few of them. Joining such parts gains nothing, and would copy
	// a released shard out of its segment after every restart and change of leader.
	mostParts := 4 + max(st.Rows/largePartRows, st.Bytes/largePartBytes)
	return !isInSegment && it.Error() == nil && g.Rows().HasMoreKeys(it, g.ID(), id, mvcc.PartBound(from), mvcc.PartBound(to), mostParts)
}

// morsels has the row buffers of packers, which are large.
var morsels = sync.Pool{New: func() any { return new(mvcc.Morsel) }}

// packer gives the rows of shards at rest another form: parts.
type packer struct {
	node    Coordinator
	data    *store.Store
	read    *Read
	group   *replica.Group
	local   replica.Local
	snap    *mvcc.View
	changed map[shardIn]changeCount // the Sealer's
	// horizon: nobody reads older states, and rows of commits up to it are followed by no lower
	// ids (M4 of package mvcc).
	horizon schema.Timestamp

	codec *mvcc.Codec
	rows  *mvcc.Scanner
	m     *mvcc.Morsel
	enc   *mvcc.Encoder // of values with so many columns, which are those of the table with ordinals
	count int
	order []int
	cols  []vector.Vector
	ids   []uint64
	sel   []uint16
}

// newPacker returns a packer of shards of a table, nil when there is no such table any more. It writes
// beside the state that the pass has begun with: another has other shards in its segments.
func (s *Sealer) newPacker(ctx context.Context, g *replica.Group, table schema.TableID) (*packer, error) {
	p, err := s.openPacker(ctx, g, table, func() *schema.Table {
		t := s.node.Table(table)
		if _, isBusy := s.drafts.Load(tableIn{g.ID(), table}); isBusy { // see PackDraft
			return nil
		}
		return t
	})
	if p != nil {
		p.local, p.changed = s.state[g.ID()], s.changed
	}
	return p, err
}

// openPacker takes the snapshot of a packer, and then calls describe for the table. If that returns nil, so does
// openPacker. The caller sets packer.local.
func (s *Sealer) openPacker(ctx context.Context, g *replica.Group, table schema.TableID, describe func() *schema.Table) (p *packer, err error) {
	read, err := s.node.BeginRead(ctx, g.ID(), table)
	if err != nil {
		return nil, err
	}
	p = &packer{node: s.node, data: s.opts.Data, read: read, group: g, snap: read.Snapshot, horizon: read.Horizon}
	p.m, _ = morsels.Get().(*mvcc.Morsel) // the pool has nothing else
	ok := false
	defer func() {
		if !ok {
			p, err = nil, errors.Join(err, p.close())
		}
	}()
	// A descriptor that is newer than the snapshot has all columns that its rows can have.
	tbl := describe()
	if tbl == nil {
		return p, nil
	}
	p.horizon = layout.HistoryStart(tbl, p.horizon) // who reads the past may be open for longer than the history is
	if p.codec, err = mvcc.NewCodec(tbl); err == nil && p.codec.Packs() {
		p.codec, err = mvcc.NewCodec(layout.WithDroppedColumns(tbl))
	}
	if err != nil {
		return p, err
	}
	p.rows, err = mvcc.NewScanner(p.snap, p.codec, p.read.Timestamp, true)
	ok = err == nil
	return p, err
}

func (p *packer) close() (err error) {
	if p.rows != nil {
		err = p.rows.Close()
	}
	p.m.Reset()
	morsels.Put(p.m)
	return errors.Join(err, p.read.End())
}

// shard is shards for one, and returns whether it is done.
func (p *packer) shard(ctx context.Context, id schema.ShardID, last schema.Timestamp) (ok bool, err error) {
	one := []replica.Exchange{{ID: id, Last: last}}
	err = p.shards(ctx, one)
	return one[0].Done, err
}

// shards packs shards as of their newest commits, small ones together. One is not done when it has had a newer
// commit, or a first stub (layout.Layout.MayForward). It ends at the first that fails.
func (p *packer) shards(ctx context.Context, all []replica.Exchange) (err error) {
	for len(all) > 0 && err == nil {
		var small []replica.Exchange
		var places []*replica.Exchange
		for size := 0; len(all) > 0 && err == nil && size < PackBytes && len(small) < packShards; all = all[1:] {
			x := &all[0]
			var whole *replica.Exchange
			if whole, err = p.pack(ctx, x); whole == nil {
				continue
			}
			small, places = append(small, *whole), append(places, x)
			for _, part := range whole.In {
				size += len(part.Part)
			}
		}
		if len(small) > 0 {
			err = errors.Join(err, p.local.Exchange(ctx, small))
		}
		for i, x := range places {
			x.Done = small[i].Done
		}
	}
	return err
}

// pack returns what is to take the place of a small shard. A larger one it packs at once, range by range, and sets
// x.Done when it has all of them.
func (p *packer) pack(ctx context.Context, x *replica.Exchange) (small *replica.Exchange, err error) {
	if p.node.CheckDiskSpace(p.group.ID()) != nil { // a segment would go on having the rows
		if sealed, err := mvcc.HasSealed(p.snap, p.group.ID(), x.ID); sealed || err != nil {
			return nil, err
		}
	}
	if err := p.deleteLists(x.ID); err != nil {
		return nil, err
	}
	delete(p.changed, shardIn{p.group.ID(), x.ID}) // packing may stop halfway, and must then go on
	from, end := keys.ShardBounds(p.group.ID(), x.ID)
	x.Done, err = p.packRange(from, end, func(from, to []byte, parts []replica.Repacked, whole bool) (bool, error) {
		admission.TaskOf(ctx).Pace(ctx)
		if whole {
			small = &replica.Exchange{ID: x.ID, Last: x.Last, In: parts}
			return false, nil
		}
		return p.local.Repack(ctx, x.ID, x.Last, from, to, parts)
	})
	return small, err
}

// packRange encodes the rows in the half-open key range [from, end) as parts. It passes them to
// replace about PackBytes at a time, with the range that they stand for; whole says that this is
// the only call. It reports whether all rows were replaced.
func (p *packer) packRange(from, end []byte, replace func(from, to []byte, parts []replica.Repacked, whole bool) (bool, error)) (done bool, err error) {
	// Nobody needs the forwarding entries of a closed shard once every statement knows that it is closed.
	id := keys.Shard(from[keys.RowOffset-keys.ShardLen:])
	closed := p.node.View().Closed(id.Table).Bounds(id)
	dropsStubs := closed != nil && closed.HoldAt(p.read.Horizon)
	p.rows.Seek(from, end, nil)
	var parts []replica.Repacked
	size := 0
	for more, whole := true, true; more; {
		p.m.Reset()
		if size < PackBytes {
			more, err = p.rows.Fill(p.m)
		} else { // an old part goes as a whole
			more, err = p.rows.FillPart(p.m)
		}
		if err != nil || p.rows.Stubs() && !dropsStubs {
			return false, err
		}
		n := p.m.Rows()
		for i := 0; i < n; {
			// Columns that were added later are no part of older rows.
			from, count := i, p.m.ColumnsOf(i)
			for i < n && p.m.ColumnsOf(i) == count {
				i++
			}
			part, err := p.part(from, i, count)
			if err != nil {
				return false, err
			}
			parts, size = append(parts, part), size+len(part.Part)
		}
		if more && (n == 0 || size < PackBytes || p.rows.InPart()) {
			continue
		}
		to := end
		if more {
			to = keys.AppendAfter(nil, p.m.LocatorOf(n-1))
		}
		if ok, err := replace(from, to, parts, whole && !more); !ok || err != nil {
			return false, err
		}
		from, parts, size, whole = to, nil, 0, false
	}
	return true, nil
}

// part encodes rows [from, to) of the morsel, whose values have so many columns.
func (p *packer) part(from, to, count int) (out replica.Repacked, err error) {
	if p.enc == nil || p.count != count {
		older, ordinals, err := p.codec.Prefix(count)
		if err != nil {
			return out, err
		}
		p.enc, p.count, p.order, p.cols = mvcc.NewEncoder(older), count, ordinals, make([]vector.Vector, len(ordinals)+1)
	}
	b := vector.Batch{Len: to - from}
	for i, o := range p.order {
		if err := p.m.Decode(o, from, to, &p.cols[i]); err != nil {
			return out, err
		}
		b.Cols = append(b.Cols, &p.cols[i])
	}
	p.ids, p.sel = p.ids[:0], p.sel[:0]
	if p.codec.RowID() {
		ids := &p.cols[len(p.order)]
		if err := p.m.Decode(mvcc.RowID, from, to, ids); err != nil {
			return out, err
		}
		for _, id := range ids.I64 {
			p.ids = append(p.ids, uint64(id))
		}
	}
	for i := range b.Len {
		p.sel = append(p.sel, uint16(i))
	}
	p.enc.LoadColumns(&b)
	out.RowKey = bytes.Clone(p.m.LocatorOf(from)[keys.RowOffset:])
	out.Part = p.enc.AppendPart(nil, p.sel, p.ids)
	return out, nil
}

// shows reports whether the snapshot has a shard exactly as of a commit, so that a copy may be stamped with it.
// That commit was the shard's newest before the snapshot was taken, and newest was read afterwards.
func (p *packer) shows(commit, newest schema.Timestamp) bool {
	return copies.SeenAt(newest, p.read.Timestamp).Copy(commit) == copies.Current
}
