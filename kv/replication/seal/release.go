package seal

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// release leaves the rows of shards at rest to the segment that has them: in the place of their
// parts come such as say where they are in it (mvcc.Sealed). worked and done are as of pack.
func (s *Sealer) release(ctx context.Context, g *replica.Group, id segment.ID, h *segment.Header, shards []schema.ShardID) (worked, done bool, err error) {
	if g.Serving() == 0 { // Repack would refuse
		return false, true, nil
	}
	last := make([]schema.Timestamp, len(shards))
	g.LastTS(shards, last)
	var due []schema.ShardID
	at := 0
	for i, sh := range shards {
		for at < len(h.Shards) && h.Shards[at].ID.Compare(sh) < 0 {
			at++
		}
		if at < len(h.Shards) && h.Shards[at].ID == sh && copies.Latest(last[i]).Segment(&h.Shards[at]) == copies.Current &&
			!s.released.has(shardIn{g.ID(), sh}, last[i]) {
			due = append(due, sh)
		}
	}
	if len(due) == 0 {
		return false, true, nil
	}
	p, err := s.newPacker(ctx, g, id.Table)
	if p == nil || err != nil {
		return false, false, err
	}
	defer func() { err = errors.Join(err, p.close()) }()
	r := releaser{packer: p, id: id, positionRows: s.positionRows(p.codec.Table()), resorted: s.resorted}
	if err := r.open(); err != nil {
		return false, false, err
	}
	defer func() { err = errors.Join(err, r.reader.Close(), r.parts.Close()) }()
	last = last[:len(due)]
	g.LastTS(due, last)
	if len(s.released) > packedMax {
		clear(s.released)
		clear(s.resorted)
	}
	done = true
	var out []replica.Exchange
	var rows []uint32 // of each
	size := 0
	flush := func() error {
		if len(out) == 0 {
			return nil
		}
		if err := p.local.Exchange(ctx, out); err != nil {
			return err
		}
		for i := range out {
			if key := (shardIn{g.ID(), out[i].ID}); out[i].Done {
				s.released[key] = out[i].Last
				freed := s.freed[id.Table]
				freed.rows, freed.at = freed.rows+int64(rows[i]), time.Now()
				s.freed[id.Table] = freed
				delete(s.resorted, key)
			}
			done = done && out[i].Done
		}
		out, rows, size, worked = nil, nil, 0, true
		return nil
	}
	for i, sh := range due {
		sealed := r.find(r.header, sh)
		if copies.Latest(last[i]).Segment(sealed) != copies.Current {
			continue // somebody writes it
		}
		if sealed.Rows < uint32(s.opts.PackRows) { // it is not worth it
			s.released[shardIn{g.ID(), sh}] = last[i]
			continue
		}
		if last[i] > p.horizon {
			done = false
			continue
		}
		if alone, err := r.parts.Alone(keys.ShardBounds(g.ID(), sh)); err != nil {
			return worked, false, err
		} else if !alone { // it is released when all rows lie in parts
			worked = true
			if _, err = p.shard(ctx, sh, last[i]); err != nil {
				return worked, false, err
			}
			done = false
			continue
		}
		x, err := r.exchange(sealed)
		if err != nil {
			return worked, false, err
		}
		if x == nil {
			s.released[shardIn{g.ID(), sh}] = last[i]
			continue
		}
		out, rows = append(out, *x), append(rows, sealed.Rows)
		for _, part := range x.In {
			size += len(part.Part)
		}
		if size >= PackBytes { // the positions of a whole segment would not fit in memory
			if err := flush(); err != nil {
				return true, false, err
			}
		}
	}
	if err := flush(); err != nil {
		return true, false, err
	}
	return worked, done, nil
}

// positionsShare says which shards store no positions: those below this fraction of a row group.
// Searching so few row IDs is as fast as decoding their positions.
const positionsShare = 16

// positionRows returns the size from which the sealed parts of a sorted shard store their rows' positions.
func (s *Sealer) positionRows(t *schema.Table) uint32 {
	if !hasEntries(t) || len(t.Key) > 0 {
		return math.MaxUint32
	}
	return uint32(s.opts.GroupRows / positionsShare)
}

// hasEntries reports whether rows of a table are fetched through the entries of an index.
func hasEntries(t *schema.Table) bool {
	return slices.ContainsFunc(t.Indexes, func(x schema.Index) bool { return x.State != schema.IndexImplied })
}

// releaser releases shards of a segment.
type releaser struct {
	shardCursor
	*packer
	id           segment.ID
	header       *segment.Header
	reader       *segment.Reader
	parts        *mvcc.Parts
	positionRows uint32
	resorted     map[shardIn]bool // see Sealer

	ids []int64

	// The columns of the primary key in the row group that was read last.
	keyed []segment.Chunk
	group int
}

func (r *releaser) open() (err error) {
	if r.header, err = segment.Find(r.snap, r.id); err != nil {
		return err
	}
	if r.header == nil { // a snapshot has taken its place
		r.header = &segment.Header{}
	}
	if r.reader, err = segment.NewReader(r.snap); err != nil {
		return err
	}
	if r.parts, err = mvcc.NewParts(r.snap, r.read.Timestamp); err != nil {
		return errors.Join(err, r.reader.Close())
	}
	return nil
}

// exchange returns what releases the shard found last, whose rows all lie in parts; nil when that
// is done, or has to wait for the next segment.
func (r *releaser) exchange(sh *segment.Shard) (*replica.Exchange, error) {
	keyed, withPositions := !r.codec.RowID(), sh.Rows >= r.positionRows && len(r.header.Order) > 0
	// A released shard is released again if it has got an index or another order. That is decided
	// without reading the segment, because every shard comes here after a restart.
	old, err := r.parts.FirstSealed(r.id.Group, sh.ID)
	if err != nil {
		return nil, err
	}
	if old != nil {
		isOutdated := r.resorted[shardIn{r.id.Group, sh.ID}] || old.LacksPositions()
		if !withPositions || !isOutdated {
			return nil, nil
		}
	}
	var sum uint64
	var scattered bool
	if !keyed {
		if sum, scattered, err = r.look(int(sh.Rows)); err != nil {
			return nil, err
		}
	}
	x := &replica.Exchange{ID: sh.ID, Last: sh.LastTS}
	var next mvcc.Sealed
	var refs []mvcc.Sealed // of x.In
	var first []byte       // row key
	add := func() {
		if next.Rows > 0 {
			x.In, refs = append(x.In, replica.Repacked{RowKey: first}), append(refs, next)
		}
	}
	rows, weight := uint32(0), 0
	r.parts.Seek(keys.ShardBounds(r.id.Group, sh.ID))
	for {
		p, err := r.parts.Next(false)
		if err != nil {
			return nil, err
		}
		if p == nil {
			break
		}
		column := p.LastColumn()
		if p.Sealed() != (old != nil) || !r.has(column) {
			return nil, nil
		}
		n, last := p.Rows(), bytes.Clone(p.LastKey())
		if weight += p.Weight(); next.Rows+n > mvcc.PartRows || weight > mvcc.MorselBytes || next.Column != column || next.Rows == 0 {
			add()
			weight = p.Weight()
			next = mvcc.Sealed{Block: r.id.Block, First: rows, Scattered: scattered, Column: column}
			first = bytes.Clone(p.Locator[keys.RowOffset:])
		}
		if next.Rows += n; keyed {
			next.Key = r.codec.PartKey(last)
			if same, err := r.same(int(rows), int(sh.Rows), p.Locator[keys.RowOffset:], last, n); !same || err != nil {
				return nil, errors.Join(errReleased, err)
			}
		} else {
			next.Last = binary.BigEndian.Uint64(last)
			for _, id := range p.IDs() {
				sum -= mix(uint64(id))
			}
		}
		rows += uint32(n)
	}
	add()
	if rows != sh.Rows || sum != 0 {
		return nil, errReleased
	}
	for i := range refs {
		if scattered && withPositions {
			locator := append(keys.AppendRowPrefix(nil, r.id.Group, sh.ID), x.In[i].RowKey...)
			if refs[i].Positions, err = r.parts.PositionsOf(locator, &refs[i]); err != nil {
				return nil, err
			}
		}
		x.In[i].Part = refs[i].Append(nil)
	}
	return x, nil
}

var errReleased = errors.New("seal: a segment does not have the rows that its shard has")

// same reports whether the n rows of the segment from one on, of all that the shard has, begin and
// end with these row keys.
func (r *releaser) same(from, all int, first, last []byte, n int) (bool, error) {
	if from+n > all {
		return false, nil
	}
	key, err := r.key(r.row + from)
	if err != nil || !bytes.Equal(key, first) {
		return false, err
	}
	key, err = r.key(r.row + from + n - 1)
	return bytes.Equal(key, last), err
}

// key returns the row key of a row of the segment.
func (r *releaser) key(row int) ([]byte, error) {
	group, start := r.header.Group(row)
	ids := r.codec.KeyIDs()
	if r.keyed == nil || r.group != group {
		r.keyed, r.group = make([]segment.Chunk, len(ids)), group
		for i, id := range ids {
			if err := r.reader.Read(r.id, r.header, id, group, &r.keyed[i]); err != nil {
				return nil, err
			}
		}
	}
	cols := make([]vector.Vector, len(ids))
	for i := range cols {
		r.keyed[i].Decode(row-start, row-start+1, &cols[i])
	}
	return r.codec.AppendKeyRow(nil, cols, 0), nil
}

// has reports whether the segment has the columns of the table up to one.
func (r *releaser) has(last schema.ColumnID) bool {
	return !slices.ContainsFunc(r.codec.Table().Columns, func(c schema.Column) bool {
		return c.ID <= last && !slices.ContainsFunc(r.header.Columns, func(h segment.Column) bool { return h.ID == c.ID })
	})
}

// look returns a checksum of the ids of the next rows of the segment, which does not depend on
// their order, and whether they are in another than theirs.
func (r *releaser) look(rows int) (sum uint64, scattered bool, err error) {
	last := uint64(0)
	for at, end := r.row, r.row+rows; at < end; {
		group, start := r.header.Group(at)
		if r.ids, err = r.reader.RowIDs(r.ids, r.id, r.header, group); err != nil {
			return 0, false, err
		}
		to := min(end, start+int(r.header.Groups[group].Rows))
		for _, id := range r.ids[at-start : to-start] {
			sum += mix(uint64(id))
			scattered, last = scattered || uint64(id) <= last, uint64(id)
		}
		at = to
	}
	return sum, scattered, nil
}

// mix spreads the bits of an id, so that sums of different ones differ (the last steps of
// SplitMix64: Steele, Lea, Flood, Fast splittable pseudorandom number generators, 2014).
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// unseal gives shards that have changed since a segment was written, and whose rows that alone
// has, parts of their own, so that they can come into its next generation. Those for which that
// has to wait rest no longer; due says that others are left for the segment.
func (s *Sealer) unseal(ctx context.Context, g *replica.Group, sealed map[schema.ShardID]*segment.Shard, all []sealShard) (due bool, err error) {
	var p *packer
	for i := range all {
		sh := &all[i]
		has := sealed[sh.id]
		if !sh.needsCopy(has) {
			continue
		}
		if has != nil {
			if p == nil {
				if p, err = s.newPacker(ctx, g, sh.id.Table); p == nil || err != nil {
					return false, err
				}
				defer func() { err = errors.Join(err, p.close()) }()
			}
			only, err := mvcc.HasSealed(p.snap, g.ID(), sh.id)
			if only && err == nil && sh.last <= p.horizon && g.Serving() != 0 {
				only, err = p.shard(ctx, sh.id, sh.last)
				only = !only
			}
			if err != nil {
				return false, err
			}
			sh.rests = !only
		}
		due = due || sh.rests
	}
	return due, nil
}
