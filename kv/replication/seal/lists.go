package seal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file gives released shards the position lists that replace their index entries (package packedindex).

const (
	// firstListQuiets is for how many quiet times a shard must be idle before it loses its entries. That
	// cannot be undone, and searches are slow whenever a marked shard is being packed again.
	firstListQuiets = 20
	// newIndexPatience is how long CREATE INDEX waits for a running pass, while the table's writers wait for it.
	newIndexPatience = 2 * time.Second
)

// indexIn names an index in a group's copy of a shard.
type indexIn struct {
	shardIn
	index schema.TableID
}

// dueList is a list that is missing or outdated. last is the shard's newest commit, and copied that of its copy in the segment.
type dueList struct {
	shard        schema.ShardID
	last, copied schema.Timestamp
	purpose      packedindex.Purpose
}

// packableIndexes returns the indexes of a table that can have lists.
func (s *Sealer) packableIndexes(t *schema.Table) (all []*schema.Index) {
	for i := range t.Indexes {
		if x := &t.Indexes[i]; packedindex.CanPack(t, x) {
			all = append(all, x)
		}
	}
	return all
}

// isWorthMarking reports whether a shard has enough rows for a list to be much smaller than its entries.
func (s *Sealer) isWorthMarking(rows int64) bool { return rows >= 2*int64(s.opts.PackRows) }

// packIndexes brings the lists of a block up to date. done is false if a shard has to wait for its list.
func (p *sealPass) packIndexes(ctx context.Context, t *schema.Table, id segment.ID, shards []replica.ShardStat) (done bool, err error) {
	indexes := p.packableIndexes(t)
	if len(indexes) == 0 || p.group.Serving() == 0 {
		return true, nil
	}
	h, isKnown := p.headers[id]
	if !isKnown {
		h, err = segment.Find(p.opts.Data.Reader(), id)
	}
	if h == nil || err != nil {
		return true, err
	}
	done = true
	for _, x := range indexes {
		due, isAll, findErr := p.dueLists(t, x, h, shards)
		done, err = done && isAll, errors.Join(err, findErr)
		for len(due) > 0 && findErr == nil {
			if background.ShouldStop(ctx) || ctx.Err() != nil {
				return false, err
			}
			var storeErr error
			due, isAll, storeErr = p.storeLists(ctx, t, x, due)
			done, err = done && isAll, errors.Join(err, storeErr)
		}
	}
	return done, err
}

// dueLists returns the shards of a segment that should get a list of an index now. isAll is false if others have to wait.
func (p *sealPass) dueLists(t *schema.Table, x *schema.Index, h *segment.Header, shards []replica.ShardStat) (due []dueList, isAll bool, err error) {
	pages, err := packedindex.OpenPages(p.opts.Data.Reader())
	if err != nil {
		return nil, false, err
	}
	defer func() { err = errors.Join(err, pages.Close()) }()
	parts, err := mvcc.NewParts(p.group.Rows().Live(), mvcc.MaxTimestamp)
	if err != nil {
		return nil, false, err
	}
	defer func() { err = errors.Join(err, parts.Close()) }()
	g, horizon := p.group.ID(), layout.HistoryStart(t, p.node.Horizon(t.Storage()))
	var cursor shardCursor
	isAll = true
	for _, sh := range shards {
		copied := cursor.find(h, sh.ID)
		if copied == nil {
			continue
		}
		d, pause := dueList{shard: sh.ID, last: sh.LastTS, copied: copied.LastTS}, p.quiet*firstListQuiets
		state, err := pages.State(g, sh.ID, x.ID)
		if err != nil {
			return nil, false, err
		}
		isWanted := state.IsMarked || !packedindex.KeepsEntries(t) && p.isWorthMarking(sh.Rows)
		if !isWanted || copies.ListFits(copied, state.Listed) || p.unlisted[indexIn{shardIn{g, sh.ID}, x.ID}] == d {
			continue
		}
		if first, err := parts.FirstSealed(g, sh.ID); err != nil {
			return nil, false, err
		} else if first == nil {
			continue // the pass that releases it will come here again
		}
		if state.IsMarked { // searches are slow until it has a list again
			d.purpose, pause = packedindex.RenewAndReplace, p.quiet/4
		}
		move := p.group.Moves().Of(sh.ID)
		if p.quiet >= 0 && d.last > p.ago(pause) || !state.IsMarked && d.last > horizon || move != nil && move.Phase != replica.MoveActive {
			isAll = false
			continue
		}
		due = append(due, d)
	}
	return due, isAll, nil
}

// storeLists builds lists from one snapshot until they fill a rewrite, and stores them. It returns the
// lists that are left. isAll is false if some of the others have to be tried again.
func (p *sealPass) storeLists(ctx context.Context, t *schema.Table, x *schema.Index, due []dueList) (rest []dueList, isAll bool, err error) {
	b, err := p.newListBuilder(ctx, p.group, t, x)
	if b == nil || err != nil {
		return nil, false, err
	}
	defer func() { err = errors.Join(err, b.close()) }()
	// The index may have been dropped since the pass began. The snapshot keeps its removal back only if it came first.
	if b.packer.codec.Table().Index(x.ID) == nil {
		return nil, false, nil
	}
	var failures error
	for isAll = true; len(due) > 0 && !b.isFull() && ctx.Err() == nil; due = due[1:] {
		d := due[0]
		if d.last > b.packer.horizon {
			if d.purpose == packedindex.ReplaceEntries {
				isAll = false
				continue
			}
			d.purpose = packedindex.Renew
		}
		switch isBuilt, err := b.add(ctx, d); {
		case errors.Is(err, errChanged):
			isAll = false
		case err != nil: // this must not keep the other shards from their lists
			failures = errors.Join(failures, fmt.Errorf("pack index %s in shard %v: %w", x.Name, d.shard, err))
		case !isBuilt:
			if len(p.unlisted) > packedMax {
				clear(p.unlisted)
			}
			p.unlisted[indexIn{shardIn{p.group.ID(), d.shard}, x.ID}] = dueList{shard: d.shard, last: d.last, copied: d.copied}
		}
	}
	if err := b.packer.local.PackIndexes(ctx, b.lists); err != nil {
		return nil, false, errors.Join(failures, err)
	}
	for _, list := range b.lists {
		if isAll = isAll && list.Done; list.Done && list.ReplacesEntries {
			sh, _ := p.group.Shard(list.Shard)
			freed := p.freed[t.Storage()]
			freed.entries, freed.at = freed.entries+sh.Rows, time.Now()
			p.freed[t.Storage()] = freed
		}
	}
	return due, isAll, failures
}

// errChanged says that a shard has had another commit than the one that its list was planned for.
var errChanged = errors.New("seal: the shard has changed")

// listBuilder collects the lists of one index for one rewrite.
type listBuilder struct {
	*packedindex.Builder
	packer *packer
	share  *store.Share
	lists  []*replica.PackedIndex
	bytes  int
}

// newListBuilder takes a snapshot. It returns nil if the table is gone, or has not been committed yet.
func (s *Sealer) newListBuilder(ctx context.Context, g *replica.Group, t *schema.Table, x *schema.Index) (*listBuilder, error) {
	p, err := s.newPacker(ctx, g, t.Storage())
	if p == nil || err != nil {
		return nil, err
	}
	builder, err := packedindex.NewBuilder(packedindex.Index{Table: t, Index: x, View: p.snap, At: p.read.Timestamp})
	if err != nil {
		return nil, errors.Join(err, p.close())
	}
	cache := s.opts.Data.Cache()
	builder.SortBytes = int(min(cache.Limit(store.Sorting), sortedBytes))
	return &listBuilder{Builder: builder, packer: p, share: cache.Share(store.Sorting, nil, nil)}, nil
}

func (b *listBuilder) close() error {
	b.share.Hold(0)
	return errors.Join(b.Close(), b.packer.close())
}

func (b *listBuilder) isFull() bool { return b.bytes >= PackBytes || len(b.lists) >= packShards }

// add builds a list, and reports whether the shard can have one. d.last must be from before the snapshot.
func (b *listBuilder) add(ctx context.Context, d dueList) (isBuilt bool, err error) {
	now, _ := b.packer.group.Shard(d.shard)
	if !b.packer.shows(d.last, now.LastTS) {
		return false, errChanged
	}
	const bytesPerRow = 64
	b.share.Hold(min(now.Rows*bytesPerRow, int64(b.SortBytes)))
	list, err := b.Build(ctx, b.packer.group.ID(), d.shard, d.last, d.purpose)
	if list == nil || err != nil {
		return false, err
	}
	b.lists, b.bytes = append(b.lists, list), b.bytes+list.Size()
	return true, nil
}

// PackNewIndex gives lists to the shards of a group whose rows are all in segments, and returns those
// shards. They need no entries. The index is the only one of t, and nobody may write the table.
// maxKeyBytes is the longest key of an entry that a writer could delete later.
func (s *Sealer) PackNewIndex(ctx context.Context, g *replica.Group, t *schema.Table, maxKeyBytes int) (packed []schema.ShardID, err error) {
	indexes := s.packableIndexes(t)
	if len(indexes) == 0 {
		return nil, nil
	}
	hasSegments := false
	if err := segment.List(s.opts.Data.Reader(), g.ID(), t.Storage(), func(segment.ID, *segment.Header) { hasSegments = true }); err != nil || !hasSegments {
		return nil, err
	}
	// Without the turn, a pass could sort a segment again while its lists are being built.
	patience, cancel := context.WithTimeout(ctx, newIndexPatience)
	defer cancel()
	if !s.turn.LockUnless(ctx, patience.Done()) {
		return nil, context.Cause(ctx)
	}
	defer s.turn.Unlock()
	s.renew(g)
	shards := slices.DeleteFunc(g.Shards(t.Storage()), func(sh replica.ShardStat) bool { return !s.isWorthMarking(sh.Rows) })
	for len(shards) > 0 {
		b, err := s.newListBuilder(ctx, g, t, indexes[0])
		if b == nil || err != nil {
			return packed, err
		}
		for b.MaxKeyBytes = maxKeyBytes; len(shards) > 0 && !b.isFull() && err == nil; shards = shards[1:] {
			d := dueList{shard: shards[0].ID, last: shards[0].LastTS, purpose: packedindex.CreateIndex}
			if _, err = b.add(ctx, d); errors.Is(err, errChanged) {
				err = nil
			}
		}
		if err == nil {
			err = b.storeNew(ctx)
		}
		if err := errors.Join(err, b.close()); err != nil {
			return nil, err
		}
		for _, list := range b.lists {
			if list.Done {
				packed = append(packed, list.Shard)
			}
		}
	}
	return packed, nil
}

// storeNew stores the lists of a new index.
func (b *listBuilder) storeNew(ctx context.Context) error {
	pages, err := packedindex.OpenPages(b.packer.snap)
	if err != nil {
		return err
	}
	for _, list := range b.lists {
		// A call is repeated if its answer was lost. The size of a marked shard already counts the entries.
		state, stateErr := pages.State(b.packer.group.ID(), list.Shard, list.Index)
		if err = errors.Join(err, stateErr); state.IsMarked {
			list.EntryBytes = 0
		}
	}
	if err := errors.Join(err, pages.Close()); err != nil {
		return err
	}
	return b.packer.local.PackNewIndex(ctx, b.lists)
}

// awaitsList reports whether one of some idle shards is marked, and needs a new copy in the segment for its next list.
func (s *Sealer) awaitsList(g *replica.Group, t *schema.Table, sealed map[schema.ShardID]*segment.Shard, all []sealShard) (_ bool, err error) {
	isLeftOut := func(sh sealShard) bool { return sh.needsCopy(sealed[sh.id]) }
	indexes := s.packableIndexes(t)
	if len(indexes) == 0 || !slices.ContainsFunc(all, isLeftOut) {
		return false, nil
	}
	pages, err := packedindex.OpenPages(s.opts.Data.Reader())
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, pages.Close()) }()
	for _, sh := range all {
		for i := 0; i < len(indexes) && isLeftOut(sh); i++ {
			if state, err := pages.State(g.ID(), sh.id, indexes[i].ID); err != nil || state.IsMarked && state.Listed == 0 {
				return err == nil, err
			}
		}
	}
	return false, nil
}

// deleteLists deletes the lists of shards whose sealed rows are about to be moved or replaced (L4 of package packedindex).
func (p *packer) deleteLists(shards ...schema.ShardID) error {
	if !p.codec.Table().Sliced() || len(shards) == 0 {
		return nil
	}
	b := p.data.NewBatch()
	defer func() { _ = b.Close() }()
	if err := packedindex.DeleteLists(b, p.snap, p.group.ID(), shards...); err != nil || b.Empty() {
		return err
	}
	return p.local.Apply(b)
}
