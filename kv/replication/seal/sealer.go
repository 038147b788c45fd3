package seal

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/head"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// sealInterval is how often the sealer looks for shards that have come to rest.
	sealInterval = time.Second
	// A pass lists all shards of each table that has changed. When those are millions, passes become rarer,
	// so that listing takes only this share of the time. Packing itself is not limited.
	listingDutyCycle = 0.02
	// listingCost is charged for each shard. The clock would also count the wait for the group's mutex.
	listingCost = 40 * time.Nanosecond
	// The changed shards of a segment are rewritten once they hold 1/sealGrowth of the slice
	// group's rows.
	sealGrowth = 4
	// Outside a segment, coming to a further shard costs a reader as much as shardWeight rows. So many nearly
	// empty slices deserve a segment too.
	shardWeight = 48
	// FirstRetry is how long the sealer skips a slice group that it has failed to seal. Each further
	// failure doubles the delay, up to maxRetry.
	FirstRetry = 10 * time.Second
	maxRetry   = 10 * time.Minute
)

// Everything is the quiet time with which Pass also writes segments of slice groups with few rows.
const Everything time.Duration = -2

// Sealer packs idle shards and writes their segments. It is safe for concurrent use.
type Sealer struct {
	clock    timestampClock
	node     Coordinator
	opts     Options
	stopJobs func()

	// drafts has a tableIn for each running PackDraft, which does not take the turn.
	drafts sync.Map

	turn    *admission.Mutex                 // held while sealing
	state   map[schema.GroupID]replica.Local // that the others are known of
	headers map[segment.ID]*segment.Header   // of the blocks that are not finished
	settled map[schema.GroupID]uint64        // applied index up to which there is nothing to do
	failed  map[segment.ID]failure           // blocks that could not be sealed
	// progress lets background passes skip the tables and blocks that have not changed.
	progress map[tableIn]*tableProgress
	// reordered holds the segments that were sorted again. A shard that is still unsorted then is too
	// wide for the sorter's memory, and must not make the sealer rewrite its segment for ever.
	reordered map[segment.ID]bool
	level     uint32 // of the cluster, as noticeTableChanges saw it last
	placement int64  // likewise, its PlacementRev
	// storages are those that have blocks in headers, failed or progress. Each has the version of its
	// table's descriptor that noticeTableChanges saw last.
	storages map[schema.TableID]uint32
	// Of shards, as of a commit: their rows lie in parts, or a segment alone has them.
	packed, released finishedShards
	changed          map[shardIn]changeCount
	// resorted has the shards whose rows have moved in their segment since they were released.
	resorted map[shardIn]bool
	// unlisted has the states in which shards have turned out to be unfit for a list.
	unlisted  map[indexIn]dueList
	freed     map[schema.TableID]freedRows
	hot       map[shardIn]hotShard
	unflushed int // keys that packHotShard has replaced since it last flushed the store
}

// shardIn names a group's copy of a shard. During a move there are two, which are packed separately.
type shardIn struct {
	group schema.GroupID
	id    schema.ShardID
}

// finishedShards has the commits as of which shards need a step of packing no more.
type finishedShards map[shardIn]schema.Timestamp

// has reports whether the step is finished for a shard with this newest commit. A shard without one needs none.
func (f finishedShards) has(key shardIn, newest schema.Timestamp) bool {
	return newest == 0 || copies.Latest(newest).Copy(f[key]) == copies.Current
}

// tableIn names a table's shards in one group.
type tableIn struct {
	group   schema.GroupID
	storage schema.TableID
}

// tableProgress holds the states in which a table, and each of its blocks, needed no more work.
type tableProgress struct {
	finished   tableState
	hasEntries bool
	blocks     map[int64]blockState
}

// tableState has the versions of a table's descriptor and of its shards (replica.TableLoad).
type tableState struct {
	descriptor uint32
	shards     uint64
	// placement is cluster.View.PlacementRev if the table has closed shards. Closing one is no commit.
	placement    int64
	hasSummaries bool
}

// blockState changes with the table's descriptor and with every commit in a block, and when one of
// its shards comes, goes or closes.
type blockState struct {
	hasSummaries   bool
	version        uint32
	shards, closed int32
	commits        uint64 // the sum of the shards' newest commit timestamps
}

func stateOfBlock(t *schema.Table, closed cluster.Closures, shards []replica.ShardStat) blockState {
	state := blockState{version: t.Version, shards: int32(len(shards))}
	for i := range shards {
		state.commits += uint64(shards[i].LastTS)
		if closed.Bounds(shards[i].ID) != nil {
			state.closed++
		}
	}
	return state
}

// freedRows counts the rows of a storage that were left to segments since it was compacted, and the index
// entries that lists have replaced; at is when the last were.
type freedRows struct {
	rows, entries int64
	at            time.Time
}

// failure says when a block that could not be sealed is tried again.
type failure struct {
	at   time.Time
	wait time.Duration // that it was put off for
}

// Start returns a running Sealer. The caller closes it.
func Start(node Coordinator, o Options) *Sealer {
	s := &Sealer{node: node, opts: o, stopJobs: func() {}, turn: admission.NewMutex(), state: map[schema.GroupID]replica.Local{}}
	s.headers, s.settled, s.failed = map[segment.ID]*segment.Header{}, map[schema.GroupID]uint64{}, map[segment.ID]failure{}
	s.packed, s.released = finishedShards{}, finishedShards{}
	s.freed, s.progress = map[schema.TableID]freedRows{}, map[tableIn]*tableProgress{}
	s.storages, s.hot = map[schema.TableID]uint32{}, map[shardIn]hotShard{}
	s.reordered, s.resorted = map[segment.ID]bool{}, map[shardIn]bool{}
	s.changed, s.unlisted = map[shardIn]changeCount{}, map[indexIn]dueList{}
	if o.Quiet >= 0 {
		s.stopJobs = o.Background.Start(context.Background(), s.packingJob())
	}
	return s
}

// JobName is the name of the Sealer's background jobs.
const JobName = "packing"

// packingJob makes a pass over all groups now and then, and follows loads in between.
func (s *Sealer) packingJob() background.Job {
	interval := min(sealInterval, max(s.opts.Quiet, time.Millisecond))
	pause, last := interval, time.Now()
	run := func(ctx context.Context) (failures error) {
		quiet := s.opts.Quiet
		if background.IsRequested(ctx) {
			quiet = -1
		}
		pause = min(2*pause, interval)
		due := background.IsAwaited(ctx) || time.Since(last) >= interval && !background.IsResting(ctx)
		if due {
			last = time.Now()
			s.noticeTableChanges(ctx)
		}
		for _, g := range s.node.LedGroups() {
			found, err := s.Follow(ctx, g, s.opts.Quiet)
			if found && err == nil {
				pause = min(FollowInterval, interval)
			}
			if due {
				err = errors.Join(err, s.Pass(ctx, g, quiet, 0))
			}
			if err != nil && g.Serving() != 0 {
				failures = errors.Join(failures, fmt.Errorf("write columnar segments in group %d: %w", g.ID(), err))
			}
		}
		if s.opts.Heads != nil {
			s.opts.Heads.Expire()
		}
		for _, x := range s.worthCompacting(ctx, quiet) {
			if err := s.node.CompactRows(ctx, x.storage, x.withEntries); err != nil {
				failures = errors.Join(failures, fmt.Errorf("compact the packed rows of storage %d: %w", x.storage, err))
			}
		}
		background.RunAgainIn(ctx, pause)
		return failures
	}
	return background.Job{Name: JobName, Class: admission.Optional, Every: interval, Delay: interval, DutyCycle: listingDutyCycle, Run: background.Step(run)}
}

// noticeTableChanges makes the next passes look at all groups if a sliced table's descriptor or
// the cluster's level has changed. Either can give the sealer work although nothing was written.
func (s *Sealer) noticeTableChanges(ctx context.Context) {
	s.turn.Lock(ctx)
	defer s.turn.Unlock()
	if placement := s.node.View().PlacementRev(); placement != s.placement { // shards may have closed
		s.placement = placement
		clear(s.settled)
	}
	if level := s.node.View().Level(); level != s.level {
		s.level = level
		clear(s.settled)
		clear(s.progress)
		clear(s.released)
		clear(s.changed)
	}
	for id, version := range s.storages {
		if t := s.node.Table(id); t != nil && t.Version != version && t.Sliced() {
			s.storages[id] = t.Version
			clear(s.settled)
		}
	}
}

// compaction has the arguments of Coordinator.CompactRows.
type compaction struct {
	storage     schema.TableID
	withEntries bool
}

// worthCompacting returns the storages of which the store has many rows twice: as they were written, and in segments. By
// itself it drops the former when enough new ones have come, which after a load may be never.
func (s *Sealer) worthCompacting(ctx context.Context, quiet time.Duration) (storages []compaction) {
	s.turn.Lock(ctx)
	defer s.turn.Unlock()
	for id, freed := range s.freed {
		all, _, _ := s.node.View().TableRows(id)
		isMuch := func(n int64) bool { return n >= s.opts.CompactRows && n*sealGrowth >= all }
		due := time.Since(freed.at) >= quiet && (isMuch(freed.rows) || isMuch(freed.entries))
		if due {
			storages = append(storages, compaction{id, freed.entries > 0})
		}
		if due || s.node.Dropped(id) {
			delete(s.freed, id)
		}
	}
	return storages
}

// Close stops the background work and waits for it.
func (s *Sealer) Close() { s.stopJobs() }

// Pass seals the shards of a group that have been unchanged for quiet, in the table only, or in every
// table if only is 0. A negative quiet selects all that has changed. A slice group that fails does not
// keep the others from being sealed; unless quiet is negative, it is skipped until its retry is due.
func (s *Sealer) Pass(ctx context.Context, g *replica.Group, quiet time.Duration, only schema.TableID) error {
	s.turn.Lock(ctx)
	defer s.turn.Unlock()
	s.renew(g)
	applied := g.Info().Applied
	if quiet >= 0 && s.settled[g.ID()] == applied {
		return nil
	}
	s.forgetDropped()
	p := sealPass{Sealer: s, group: g, quiet: quiet, settled: true}
	for _, load := range g.Tables(only) {
		if t := s.node.Table(load.ID.Table); t != nil && ctx.Err() == nil {
			state := tableState{descriptor: t.Version, shards: load.Version, hasSummaries: hasSummaries(s.node.View(), t)}
			if view := s.node.View(); len(view.Closed(t.Storage())) > 0 {
				state.placement = view.PlacementRev()
			}
			p.changedTable(ctx, t, state)
		} else {
			p.settled = false
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if p.settled && only == 0 {
		s.settled[g.ID()] = applied
	}
	return p.failures
}

// leading returns how many shards at the start of a list fulfil a condition; the first one counts in
// any case.
func leading(shards []replica.ShardStat, same func(schema.ShardID) bool) int {
	n := 1
	for n < len(shards) && same(shards[n].ID) {
		n++
	}
	return n
}

// sealPass is one pass of the sealer over a group.
type sealPass struct {
	*Sealer
	group    *replica.Group
	quiet    time.Duration
	settled  bool // no block has to be looked at again unless it changes
	failures error
	// finished is tableProgress.blocks of the current table.
	finished map[int64]blockState
}

// changedTable seals a table, unless it was finished in the same state.
func (p *sealPass) changedTable(ctx context.Context, t *schema.Table, state tableState) {
	if _, known := p.storages[t.Storage()]; !known {
		p.storages[t.Storage()] = t.Version
	}
	key := tableIn{p.group.ID(), t.Storage()}
	progress := p.progress[key]
	if progress == nil {
		progress = &tableProgress{blocks: map[int64]blockState{}}
		p.progress[key] = progress
	}
	if had := progress.hasEntries; had != hasEntries(t) { // released shards may need positions now
		progress.hasEntries = !had
		clear(p.changed)
		maps.DeleteFunc(p.released, func(k shardIn, _ schema.Timestamp) bool { return k.group == key.group && k.id.Table == key.storage })
	}
	if p.quiet >= 0 && progress.finished == state {
		return
	}
	shards, othersSettled := p.group.Shards(t.Storage()), p.settled
	background.Charge(ctx, time.Duration(len(shards))*listingCost)
	p.finished, p.settled, progress.finished = progress.blocks, true, tableState{}
	if p.table(ctx, t, shards); p.settled && ctx.Err() == nil {
		progress.finished = state
	}
	p.settled = p.settled && othersSettled
}

// table seals the shards of a table, block by block.
func (p *sealPass) table(ctx context.Context, t *schema.Table, shards []replica.ShardStat) {
	for len(shards) > 0 && ctx.Err() == nil {
		id := segment.ID{Group: p.group.ID(), Table: t.Storage(), Block: segment.Block(t, shards[0].ID.Start)}
		n := leading(shards, func(sh schema.ShardID) bool { return segment.Block(t, sh.Start) == id.Block })
		p.seal(ctx, t, id, shards[:n])
		shards = shards[n:]
	}
}

// seal seals one block, unless it is finished or has failed lately.
func (p *sealPass) seal(ctx context.Context, t *schema.Table, id segment.ID, shards []replica.ShardStat) {
	state, isBackground := stateOfBlock(t, p.node.View().Closed(id.Table), shards), p.quiet >= 0
	state.hasSummaries = hasSummaries(p.node.View(), t)
	if isBackground && p.finished[id.Block] == state {
		return
	}
	if isBackground && time.Now().Before(p.failed[id].at) || background.ShouldStop(ctx) {
		p.settled = false
		return
	}
	// In the background, summaries come first, because searches gain the most from them. VACUUM makes them
	// last, when the keys are cheaper to read.
	isSummarized, summaryErr := true, error(nil)
	if state.hasSummaries && isBackground {
		isSummarized, summaryErr = p.summarize(ctx, t, id, shards)
	}
	worked, done, err := p.block(ctx, p.group, t, id, shards, p.quiet)
	if state.hasSummaries && !isBackground {
		isSummarized, summaryErr = p.summarize(ctx, t, id, shards)
	}
	isListed, listErr := p.packIndexes(ctx, t, id, shards)
	done, err = done && isSummarized && isListed, errors.Join(err, summaryErr, listErr)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		p.failures = errors.Join(p.failures, fmt.Errorf("block %d of table %d: %w", id.Block, id.Table, err))
		wait := min(max(2*p.failed[id].wait, FirstRetry), maxRetry)
		p.failed[id] = failure{at: time.Now().Add(wait), wait: wait}
	} else if worked {
		delete(p.failed, id)
	}
	if done && err == nil {
		p.finished[id.Block] = state
		delete(p.headers, id)
	} else {
		delete(p.finished, id.Block)
		p.settled = false
	}
}

// forgetDropped forgets the blocks of storages that were dropped. It looks only when there is one.
func (s *Sealer) forgetDropped() {
	before := len(s.storages)
	maps.DeleteFunc(s.storages, func(id schema.TableID, _ uint32) bool { return s.node.Dropped(id) })
	if len(s.storages) == before {
		return
	}
	forgotten := func(id segment.ID) bool {
		_, known := s.storages[id.Table]
		return !known
	}
	maps.DeleteFunc(s.headers, func(id segment.ID, _ *segment.Header) bool { return forgotten(id) })
	maps.DeleteFunc(s.reordered, func(id segment.ID, _ bool) bool { return forgotten(id) })
	maps.DeleteFunc(s.failed, func(id segment.ID, _ failure) bool { return forgotten(id) })
	maps.DeleteFunc(s.progress, func(k tableIn, _ *tableProgress) bool { return forgotten(segment.ID{Table: k.storage}) })
}

// renew forgets what is known of an earlier term of a group: a snapshot may have brought other segments.
func (s *Sealer) renew(g *replica.Group) {
	if state := g.Local(); s.state[g.ID()] != state {
		s.state[g.ID()] = state
		clear(s.headers)
		maps.DeleteFunc(s.progress, func(k tableIn, _ *tableProgress) bool { return k.group == g.ID() })
		clear(s.packed)
		clear(s.hot)
		clear(s.unlisted)
		clear(s.changed)
		clear(s.released)
	}
}

// RemoveOrphans deletes the segments and summaries of a table in a group whose shards have all been dropped or moved.
func (s *Sealer) RemoveOrphans(ctx context.Context, g *replica.Group, table schema.TableID) error {
	if !s.turn.LockUnless(ctx, nil) { // a pass may take minutes
		return ctx.Err()
	}
	defer s.turn.Unlock()
	// Blocks may have lost all their shards, and then no pass comes to them again.
	delete(s.progress, tableIn{g.ID(), table})
	// A shard that has moved away may come back in another form, with the same newest commit.
	isGone := func(k shardIn) bool {
		if k.group != g.ID() || k.id.Table != table {
			return false
		}
		_, ok := g.Shard(k.id)
		return !ok
	}
	maps.DeleteFunc(s.packed, func(k shardIn, _ schema.Timestamp) bool { return isGone(k) })
	maps.DeleteFunc(s.released, func(k shardIn, _ schema.Timestamp) bool { return isGone(k) })
	maps.DeleteFunc(s.changed, func(k shardIn, _ changeCount) bool { return isGone(k) })
	maps.DeleteFunc(s.hot, func(k shardIn, _ hotShard) bool { return isGone(k) })
	local := g.Local()
	var empty []segment.ID
	t := s.node.Table(table)
	err := segment.List(s.opts.Data.Reader(), g.ID(), table, func(id segment.ID, h *segment.Header) {
		isRead := func(sh segment.Shard) bool {
			_, exists := g.Shard(sh.ID)
			// Releases up to level 11 kept extra copies of sparse shards under an ID that is no block.
			return exists && (t == nil || segment.Block(t, id.Block) == id.Block)
		}
		// Whose rows a damaged one has nobody can say.
		if h != nil && !slices.ContainsFunc(h.Shards, isRead) {
			empty = append(empty, id)
		}
	})
	if err != nil {
		return err
	}
	for _, id := range empty {
		delete(s.headers, id)
		if err := segment.Delete(s.opts.Data, local.Apply, id); err != nil {
			return err
		}
	}
	return s.removeSummaries(g, table)
}

// block seals the shards of one block when that is worth it: worked says that it was.
// done is false when it has to be looked at again although nothing changes.
func (s *Sealer) block(ctx context.Context, g *replica.Group, t *schema.Table, id segment.ID, shards []replica.ShardStat, quiet time.Duration) (worked, done bool, err error) {
	c, err := s.node.Codec(t)
	if err != nil {
		return true, false, err
	}
	h, known := s.headers[id]
	if !known {
		if h, err = segment.Find(s.opts.Data.Reader(), id); err != nil {
			return true, false, err
		}
		s.headers[id] = h
	}
	if h != nil && quiet < 0 && !c.Packs() {
		if h, err = s.dropDamagedCopy(g, id, h); err != nil {
			return true, false, err
		}
	}
	sealed := map[schema.ShardID]*segment.Shard{}
	dropped := int64(0) // rows in the segment of shards that are gone
	if h != nil {
		for i := range h.Shards {
			sealed[h.Shards[i].ID] = &h.Shards[i]
			dropped += int64(h.Shards[i].Rows)
		}
	}
	room := segment.MaxRows(s.opts.GroupRows) - dropped // which still counts all of the segment's rows
	limit := s.ago(quiet)
	var all []sealShard
	packs := c.Packs() && s.opts.PackRows > 0
	homes, view := layout.Of(t), s.node.View()
	var rest []schema.ShardID // to pack
	var rows, changed, added, addedShards int64
	stale := int64(0) // rows of the changed shards of past slices that are worth packing again
	restless := 0
	done = true
	awaitsScans := s.awaitsScans(g, t, shards, quiet)
	for _, sh := range shards {
		if sh.ID.Index() {
			continue
		}
		rests := quiet < 0 || sh.LastTS <= limit
		has := sealed[sh.ID]
		state := copies.Latest(sh.LastTS).Segment(has)
		isSealed, isStale := state == copies.Current, state == copies.Changed
		if rests && quiet > 0 && !isSealed && (awaitsScans || awaitsItsTime(t, sh.ID)) {
			rests = false
		}
		if b := view.Closed(id.Table).Bounds(sh.ID); b != nil && !b.HoldAt(s.node.Horizon(id.Table)) {
			rests = false // packing would stop at its first forwarding entry
		}
		if rests && quiet > 0 && (!t.Sliced() && sh.Changed || g.Rows().IsCostlyToPack(g.ID(), sh.ID)) {
			rests = sh.LastTS <= s.ago(quiet+rewritePause(sh.Bytes))
		}
		// The first segment of a regular table is a copy that only scans need. Writing it on every replica
		// would slow the lookups down.
		if h == nil && quiet > 0 && !t.Sliced() && sh.Rows >= s.opts.SegmentRows && g.Rows().IsOnlyLookedUp(g.ID(), sh.ID) {
			rests = false
		}
		if rests && quiet > 0 && t.Stripe() > 0 && isCurrent(t, sh.ID) {
			rests = sh.LastTS <= s.ago(quiet*s.stripePatience(sh.ID))
		}
		if !rests {
			done, restless = false, restless+1
		}
		full := packs && homes.MayForward(view, sh.ID)
		if packs && !full && rests && isStale && quiet > 0 {
			count, err := s.changedRows(g, t, id, has, &sh)
			if err != nil {
				return true, false, err
			}
			delay, repays := repackDelay(quiet, int64(has.Rows), count)
			rests = repays && sh.LastTS <= s.ago(delay)
			done = done && (rests || !repays)
		}
		if full && rests && isStale {
			// Rows that the segment alone has stay there, below what has changed.
			only, err := mvcc.HasSealed(s.opts.Data.Reader(), g.ID(), sh.ID)
			if err != nil {
				return true, false, err
			}
			rests = !only
		}
		few := sh.Rows > 0 && sh.Rows < int64(s.opts.PackRows) // they stay versions
		if packs && rests && !full && !few && c.PacksIn(sh.ID) {
			// What a history may be asked for stays as it was written.
			tracked := quiet > 0 && s.opts.IsTracked != nil && s.opts.IsTracked(sh.ID.Table) && sh.LastTS > layout.TrackedStart(limit)
			if tracked || c.Table().History > 0 && sh.LastTS > layout.HistoryStart(c.Table(), limit) {
				done = false
			} else {
				rest = append(rest, sh.ID)
				if isStale && !isCurrent(t, sh.ID) {
					stale += sh.Rows
				}
			}
		}
		// A shard that does not fit stays in parts or versions. Writing the segment would fail at its end, every time.
		growth := sh.Rows
		if has != nil {
			growth -= int64(has.Rows)
		}
		if rests && growth > 0 {
			if rests = growth <= room; rests {
				room -= growth
			}
		}
		if sh.Rows > 0 || sealed[sh.ID] != nil { // else it has no place in a segment
			all = append(all, sealShard{sh.ID, sh.LastTS, rests})
		}
		switch {
		case has != nil:
			dropped -= int64(has.Rows)
			n := max(sh.Rows, int64(has.Rows))
			if rows += n; rests && isStale && (quiet < 0 || c.Packs() || !hasFewChanges(g, has)) {
				changed += n
			}
		case rests:
			rows, changed, added = rows+sh.Rows, changed+sh.Rows, added+sh.Rows
			addedShards += min(sh.Rows, 1)
		}
	}
	if packs && len(rest) > 0 {
		packed, all, err := s.pack(ctx, g, rest, sealed)
		if err != nil {
			return true, false, err
		}
		worked, done = packed, done && all
	}
	if s.node.CheckDiskSpace(g.ID()) != nil {
		return worked, false, nil
	}
	rows, changed = rows+dropped, changed+dropped
	whole := quiet < 0 || changed*sealGrowth >= rows || stale > 0 && stale >= s.opts.AddRows
	if !whole && packs && changed > 0 {
		if whole, err = s.awaitsList(g, t, sealed, all); err != nil {
			return true, false, err
		}
	}
	perShard := int64(0)
	// While several shards are still written, a segment would soon lack them, and they might be too few for another.
	if t.Sliced() && restless <= t.Partitions {
		perShard = shardWeight
	}
	grown := changed > 0 && (quiet == Everything || rows+perShard*int64(len(all)-1) >= s.opts.SegmentRows) &&
		(whole || added >= s.opts.AddRows || perShard*(addedShards-1) >= s.opts.SegmentRows)
	if reorder := s.needsReorder(c, id, h); grown || reorder {
		if packs && whole {
			if due, err := s.unseal(ctx, g, sealed, all); !due && dropped == 0 && !reorder || err != nil {
				return err != nil, false, err
			}
		}
		if h, err = s.write(ctx, g, id, all, whole); err != nil {
			return true, false, err
		}
		s.headers[id], worked = h, true
		for _, sh := range all {
			if whole && sh.rests {
				g.ResetChurn(sh.id, sh.last)
			}
			if sh.rests && s.opts.Heads != nil {
				s.opts.Heads.Forget(head.Key{Group: g.ID(), Shard: sh.id})
			}
		}
		if reorder {
			s.reordered[id] = true
		}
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
	if h != nil && s.recordsTimes(t) && h.LacksTimes() {
		return true, done, s.recordTimes(ctx, g, t, id)
	}
	return worked, done, nil
}

// rewritePause returns how much longer a regular table's shard must be idle if its rows have been
// changed or it is cached. Such a table, a queue for example, is likely to change again, and each
// segment would copy all of it.
func rewritePause(bytes int64) time.Duration {
	const bytesPerSecond, longest = 4 << 20, 5 * time.Minute
	return min(time.Duration(bytes/bytesPerSecond)*time.Second, longest)
}

// needsReorder reports whether a segment was written before its table got its present order, or has
// a shard that was left unsorted. Earlier releases gave a growing segment the new order
// without sorting its old shards again.
func (s *Sealer) needsReorder(c *mvcc.Codec, id segment.ID, h *segment.Header) bool {
	t := c.Table()
	if h == nil || len(t.OrderBy) == 0 || !c.RowID() || !c.Packs() || !slices.Contains(h.Columns, segment.RowIDs) {
		return false
	}
	same := slices.EqualFunc(t.OrderBy, h.Order, func(o int, id schema.ColumnID) bool { return t.Columns[o].ID == id })
	if same && !s.reordered[id] {
		most := maxRankedRows(s.opts.Data)
		same = !slices.ContainsFunc(h.Shards, func(sh segment.Shard) bool { return !sh.Sorted && sh.Rows > 0 && int64(sh.Rows) <= most })
	}
	return !same
}

// sealShard is a shard of a block that has rows, as of its newest commit: rests says that it has
// come to rest.
type sealShard struct {
	id    schema.ShardID
	last  schema.Timestamp
	rests bool
}

// needsCopy reports whether the shard is idle, and its copy in a segment is outdated or nil.
func (sh sealShard) needsCopy(copied *segment.Shard) bool {
	return sh.rests && copies.Latest(sh.last).Segment(copied) != copies.Current
}

// IsCurrent reports whether a copy in a segment has all commits of its shard.
func IsCurrent(shard *replica.ShardStat, copied *segment.Shard) bool {
	return copies.Latest(shard.LastTS).Segment(copied) == copies.Current
}
