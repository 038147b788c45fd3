package txn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// sealInterval is how often the sealer looks for shards that have come to rest.
	sealInterval = time.Second
	// sealGrowth is the part, as a divisor, of a block's rows that must have changed
	// before all that has changed in its segment is written anew.
	sealGrowth = 4
	// sealRetry is how long a block that could not be sealed is left alone at first;
	// each further failure doubles it, to sealRetryMost.
	sealRetry     = 10 * time.Second
	sealRetryMost = 10 * time.Minute
	// sortedRows and sortedBytes bound the rows of a shard that are sorted at a time, and so does a share of the cache.
	sortedRows  = 128 << 10
	sortedBytes = 64 << 20
)

// sealer writes segments of shards that have come to rest, in the background. It
// works on them at most half of the time.
type sealer struct {
	db     *DB
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex                       // held while sealing
	state   map[schema.GroupID]replica.Local // that the others are known of
	headers map[segment.ID]*segment.Header
	settled map[schema.GroupID]uint64 // applied index up to which there is nothing to do
	failed  map[segment.ID]failure    // blocks that could not be sealed
	// finished holds the state in which a block needed no more work. While that is unchanged,
	// background passes skip the block, so that writes to one slice do not cost a look at all others.
	finished map[segment.ID]blockState
	storages map[schema.TableID]bool // that have blocks in headers, failed or finished
	// Of shards, as of a commit: their rows lie in parts, or a segment alone has them.
	packed, released map[schema.ShardID]schema.Timestamp
	freed            map[schema.TableID]freedRows
}

// blockState changes with the table's descriptor and with every commit in a block, and when one of
// its shards comes or goes.
type blockState struct {
	version uint32
	shards  int
	commits uint64 // the sum of the shards' newest commit timestamps
}

func stateOfBlock(t *schema.Table, shards []replica.ShardStat) blockState {
	state := blockState{version: t.Version, shards: len(shards)}
	for i := range shards {
		state.commits += uint64(shards[i].LastTS)
	}
	return state
}

// freedRows counts the rows of a storage that were left to segments since it was compacted; at is when the last were.
type freedRows struct {
	rows int64
	at   time.Time
}

// failure says when a block that could not be sealed is tried again.
type failure struct {
	at   time.Time
	wait time.Duration // that it was put off for
}

func (s *sealer) start(db *DB) {
	ctx, cancel := context.WithCancel(context.Background())
	s.db, s.cancel, s.state = db, cancel, map[schema.GroupID]replica.Local{}
	s.headers, s.settled, s.failed = map[segment.ID]*segment.Header{}, map[schema.GroupID]uint64{}, map[segment.ID]failure{}
	s.packed, s.released = map[schema.ShardID]schema.Timestamp{}, map[schema.ShardID]schema.Timestamp{}
	s.freed, s.finished = map[schema.TableID]freedRows{}, map[segment.ID]blockState{}
	s.storages = map[schema.TableID]bool{}
	if db.opts.SealQuiet < 0 {
		return
	}
	s.wg.Go(func() { s.run(ctx, db.opts.SealQuiet) })
}

// run makes a pass over all groups now and then, and follows loads in between.
func (s *sealer) run(ctx context.Context, quiet time.Duration) {
	interval := min(sealInterval, max(quiet, time.Millisecond))
	for pause, last := interval, time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		pause = min(2*pause, interval)
		due := time.Since(last) >= interval
		if due {
			last = time.Now()
		}
		for _, g := range s.db.ledGroups() {
			found, err := s.follow(ctx, g, quiet)
			if found && err == nil {
				pause = min(followInterval, interval)
			}
			if due {
				err = errors.Join(err, s.pass(ctx, g, quiet, 0))
			}
			if err != nil && ctx.Err() == nil && g.Serving() != 0 {
				s.db.opts.Logger.Warn("failed to write columnar segments",
					slog.Uint64("group", uint64(g.ID())), slog.Any("error", err))
			}
		}
		for _, id := range s.worthCompacting(quiet) {
			if err := s.db.compact(ctx, id, keys.KindRow, keys.KindPart); err != nil && ctx.Err() == nil {
				s.db.opts.Logger.Warn("failed to compact sealed rows",
					slog.Uint64("storage", uint64(id)), slog.Any("error", err))
			}
		}
	}
}

// worthCompacting returns the storages of which the store has many rows twice: as they were written, and in segments. By
// itself it drops the former when enough new ones have come, which after a load may be never.
func (s *sealer) worthCompacting(quiet time.Duration) (storages []schema.TableID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, freed := range s.freed {
		all, _, _ := s.db.opts.Cluster.View().TableRows(id)
		due := time.Since(freed.at) >= quiet && freed.rows >= s.db.opts.freedRows && freed.rows*sealGrowth >= all
		if due {
			storages = append(storages, id)
		}
		if due || s.db.gone.has(id) {
			delete(s.freed, id)
		}
	}
	return storages
}

func (s *sealer) close() {
	s.cancel()
	s.wg.Wait()
}

func (db *DB) compact(ctx context.Context, id schema.TableID, kinds ...keys.Kind) error {
	for _, g := range db.opts.Host.Groups() {
		for _, kind := range kinds {
			from, to := keys.KindBounds(g.ID(), kind)
			if id != 0 {
				from, to = keys.TableBounds(g.ID(), kind, id)
			}
			if err := db.opts.Data.Compact(ctx, from, to); err != nil {
				return err
			}
		}
	}
	return nil
}

// pass seals what has come to rest in a group for as long as quiet says; quiet < 0
// means all that has changed in a table, 0 for every table. A block that fails does
// not keep the others from being sealed; in the background it is left alone for a
// while.
func (s *sealer) pass(ctx context.Context, g *replica.Group, quiet time.Duration, only schema.TableID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.renew(g)
	applied := g.Info().Applied
	if quiet >= 0 && s.settled[g.ID()] == applied {
		return nil
	}
	s.forgetDropped()
	settled := true
	var failures error
	var tbl *schema.Table
	shards := g.Shards(only)
	for len(shards) > 0 {
		n, storage := 1, shards[0].ID.Table
		if tbl == nil || tbl.Storage() != storage {
			if tbl = s.db.opts.Table(storage); tbl == nil {
				for n < len(shards) && shards[n].ID.Table == storage {
					n++
				}
				shards, settled = shards[n:], false
				continue
			}
			s.storages[storage] = true
		}
		id := segment.ID{Group: g.ID(), Table: storage, Block: segment.Block(tbl, shards[0].ID.Start)}
		for n < len(shards) && shards[n].ID.Table == storage && segment.Block(tbl, shards[n].ID.Start) == id.Block {
			n++
		}
		block := shards[:n]
		shards = shards[n:]
		state := stateOfBlock(tbl, block)
		if quiet >= 0 && s.finished[id] == state {
			continue
		}
		if quiet >= 0 && time.Now().Before(s.failed[id].at) {
			settled = false
			continue
		}
		started := time.Now()
		worked, done, err := s.block(ctx, g, tbl, id, block, quiet)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("block %d of table %d: %w", id.Block, id.Table, err))
			wait := min(max(2*s.failed[id].wait, sealRetry), sealRetryMost)
			s.failed[id] = failure{at: time.Now().Add(wait), wait: wait}
		} else if worked {
			delete(s.failed, id)
		}
		settled = settled && done && err == nil
		if done && err == nil {
			s.finished[id] = state
		} else {
			delete(s.finished, id)
		}
		if worked && quiet >= 0 {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(time.Since(started)):
			}
		}
	}
	if settled && only == 0 {
		s.settled[g.ID()] = applied
	}
	return failures
}

// forgetDropped forgets the blocks of storages that were dropped. It looks only when there is one.
func (s *sealer) forgetDropped() {
	before := len(s.storages)
	maps.DeleteFunc(s.storages, func(id schema.TableID, _ bool) bool { return s.db.gone.has(id) })
	if len(s.storages) == before {
		return
	}
	maps.DeleteFunc(s.headers, func(id segment.ID, _ *segment.Header) bool { return !s.storages[id.Table] })
	maps.DeleteFunc(s.failed, func(id segment.ID, _ failure) bool { return !s.storages[id.Table] })
	maps.DeleteFunc(s.finished, func(id segment.ID, _ blockState) bool { return !s.storages[id.Table] })
}

// renew forgets what is known of an earlier term of a group: a snapshot may have brought other segments.
func (s *sealer) renew(g *replica.Group) {
	if state := g.Local(); s.state[g.ID()] != state {
		s.state[g.ID()] = state
		clear(s.headers)
		clear(s.finished)
		clear(s.packed)
		clear(s.released)
	}
}

// clear removes the segments of a table in a group that have no shard any more.
func (s *sealer) clear(ctx context.Context, g *replica.Group, table schema.TableID) error {
	for !s.mu.TryLock() { // a pass may take minutes
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer s.mu.Unlock()
	// Blocks may have lost all their shards, and then no pass comes to them again.
	maps.DeleteFunc(s.finished, func(id segment.ID, _ blockState) bool { return id.Table == table })
	view := s.db.opts.Cluster.View()
	local := g.Local()
	var empty []segment.ID
	err := segment.List(s.db.opts.Data.Reader(), g.ID(), table, func(id segment.ID, h *segment.Header) {
		// Whose rows a damaged one has nobody can say.
		if h != nil && !slices.ContainsFunc(h.Shards, func(sh segment.Shard) bool { _, ok := view.Shard(sh.ID); return ok }) {
			empty = append(empty, id)
		}
	})
	if err != nil {
		return err
	}
	for _, id := range empty {
		delete(s.headers, id)
		if err := segment.Delete(s.db.opts.Data, local.Apply, id); err != nil {
			return err
		}
	}
	return nil
}

// block seals the shards of one block when that is worth it: worked says that it was.
// done is false when it has to be looked at again although nothing changes.
func (s *sealer) block(ctx context.Context, g *replica.Group, t *schema.Table, id segment.ID, shards []replica.ShardStat, quiet time.Duration) (worked, done bool, err error) {
	c, err := s.db.codec(t)
	if err != nil {
		return true, false, err
	}
	h, known := s.headers[id]
	if !known {
		if h, err = segment.Find(s.db.opts.Data.Reader(), id); err != nil {
			return true, false, err
		}
		s.headers[id] = h
	}
	sealed := map[schema.ShardID]*segment.Shard{}
	dropped := int64(0) // rows in the segment of shards that are gone
	if h != nil {
		for i := range h.Shards {
			sealed[h.Shards[i].ID] = &h.Shards[i]
			dropped += int64(h.Shards[i].Rows)
		}
	}
	limit := ago(quiet)
	var all []sealShard
	packs := c.Packs() && s.db.opts.packRows > 0
	homes, view := layout.Of(t), s.db.opts.Cluster.View()
	var rest []schema.ShardID // to pack
	var rows, changed, added int64
	done = true
	for _, sh := range shards {
		if sh.ID.Index() {
			continue
		}
		rests := quiet < 0 || sh.LastTS <= limit
		done = done && rests
		full := packs && homes.MayForward(view, sh.ID)
		if has := sealed[sh.ID]; full && rests && has != nil && has.LastTS != sh.LastTS {
			// Rows that the segment alone has stay there, below what has changed.
			only, err := mvcc.HasSealed(s.db.opts.Data.Reader(), g.ID(), sh.ID)
			if err != nil {
				return true, false, err
			}
			rests = !only
		}
		few := sh.Rows > 0 && sh.Rows < int64(s.db.opts.packRows) // they stay versions
		if packs && rests && !full && !few && c.PacksIn(sh.ID) {
			// What a history may be asked for stays as it was written.
			if keeps := c.Table().History > 0 && sh.LastTS > past(c.Table(), limit); keeps {
				done = false
			} else {
				rest = append(rest, sh.ID)
			}
		}
		if sh.Rows > 0 || sealed[sh.ID] != nil { // else it has no place in a segment
			all = append(all, sealShard{sh.ID, sh.LastTS, rests})
		}
		switch has := sealed[sh.ID]; {
		case has != nil:
			dropped -= int64(has.Rows)
			n := max(sh.Rows, int64(has.Rows))
			if rows += n; rests && has.LastTS != sh.LastTS {
				changed += n
			}
		case rests:
			rows, changed, added = rows+sh.Rows, changed+sh.Rows, added+sh.Rows
		}
	}
	if packs && len(rest) > 0 {
		packed, all, err := s.pack(ctx, g, rest)
		if err != nil {
			return true, false, err
		}
		worked, done = packed, done && all
	}
	if s.db.opts.Room(g.ID()) != nil {
		return worked, false, nil
	}
	rows, changed = rows+dropped, changed+dropped
	whole := quiet < 0 || changed*sealGrowth >= rows
	if changed > 0 && rows >= s.db.opts.SealRows && (whole || added >= s.db.opts.sealAdded) {
		if packs && whole {
			if due, err := s.unseal(ctx, g, sealed, all); !due && dropped == 0 || err != nil {
				return err != nil, false, err
			}
		}
		if h, err = s.write(ctx, g, id, all, whole); err != nil {
			return true, false, err
		}
		s.headers[id], worked = h, true
	}
	if packs && h != nil && len(rest) > 0 {
		released, all, err := s.release(ctx, g, id, h, rest)
		if released && !all && err == nil { // what had versions is packed by now
			_, all, err = s.release(ctx, g, id, h, rest)
		}
		if err != nil {
			return true, false, err
		}
		worked, done = worked || released, done && all
	}
	return worked, done, nil
}

// sealShard is a shard of a block that has rows, as of its newest commit: rests says that it has
// come to rest.
type sealShard struct {
	id    schema.ShardID
	last  schema.Timestamp
	rests bool
}

// write writes the segment of the shards of a block. Those at rest that it does not have yet,
// or with whole those that have changed too, come in with the rows that they have now, unless
// somebody writes them meanwhile; over the others changes go on lying.
func (s *sealer) write(ctx context.Context, g *replica.Group, id segment.ID, all []sealShard, whole bool) (h *segment.Header, err error) {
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
	defer func() { err = errors.Join(err, p.close(ctx)) }()
	// Every commit at or below the read timestamp was published by the barrier. Where
	// the newest one is still the one of before, it is what the snapshot shows.
	g.LastTS(shards, after)

	tbl := p.codec.Table()
	w, err := segment.NewWriter(s.db.opts.Data, p.local.Apply, id, tbl)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	w.GroupRows = s.db.opts.groupRows
	defer func() {
		if err != nil && len(g.Shards(id.Table)) == 0 { // what came behind the end of the table
			err = errors.Join(err, segment.Delete(s.db.opts.Data, p.local.Apply, id))
		}
	}()
	out := sealBuffer{w: w, codec: p.codec}
	if p.codec.Packs() {
		if out.parts, err = mvcc.NewParts(p.snap, p.txn.readTS); err != nil {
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
		out.sorts(tbl, s.db.opts.Data)
		defer out.release()
	}
	old := kept{w: w}
	for i, sh := range shards {
		has := old.find(sh)
		renew := all[i].rests && (whole || has == nil) && before[i] == after[i] && after[i] != 0 && after[i] <= p.txn.readTS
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
	if s.db.emptied.Since(id.Table, p.txn.moment) {
		return nil, ErrTableGone
	}
	h, err = w.Finish()
	if err != nil || slices.ContainsFunc(h.Shards, func(sh segment.Shard) bool { _, ok := g.Shard(sh.ID); return ok }) {
		return h, err
	}
	// None of them has rows, or they went while the segment was being finished.
	return nil, segment.Delete(s.db.opts.Data, p.local.Apply, id)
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
