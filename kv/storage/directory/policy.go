package directory

import (
	"cmp"
	"context"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// This file decides which shards are in the directory, and which maintenance they get.

// The work of using the store is counted in steps from one key to the next. A shard is loaded when
// that work equals roughly the cost of loading it, so loads take at most a constant share of the time.
const (
	// SeekWork is the work of finding a key.
	SeekWork = 64
	// rowWork is the work of loading a row with its index entries, and minWork that of any load.
	rowWork, minWork = 2, 16 * SeekWork
)

const (
	tickEvery = 10 * time.Second
	// A shard settles when it has not been written for settleTicks, so that a restart has little to
	// replay. It leaves the directory when it has not been used for leaveTicks.
	settleTicks, leaveTicks = int(time.Minute / tickEvery), int(10 * time.Minute / tickEvery)
	// maxShards bounds the shards that are admitted, and maxCandidates the others whose work is counted.
	maxShards, maxCandidates = 1024, 4096
	// rowOverhead is a guess at the memory that a row takes beyond its size in the store.
	rowOverhead = 2 * itemBytes
	// defaultMaxSlack is how many bytes of garbage any journal may have. Each cleaning deletes a range of
	// keys, which slows the store's readers if it happens often.
	defaultMaxSlack = 4 << 20
)

// demand counts the work that is done in the store for shards outside the directory.
type demand struct {
	mu     sync.Mutex
	shards map[ID]candidate
}

type candidate struct {
	work, needed int64
	written      bool
}

// policy is what the decisions remember of a shard.
type policy struct {
	unusedTicks, unwrittenTicks int
	loadWork                    int64 // at which Shard.missed justifies a load, after one has failed
	loadedBytes                 int64 // since the last eviction
	// leavingSweeps counts the sweeps that LeaveGradually has begun.
	leavingSweeps int
	// promptTicks is for how many more ticks no deletion is deferred.
	promptTicks int
	// markedSize is the bytes of the shard's rows as of its last mark.
	markedSize int64
	// The remaining fields are positions in the journal. The last checkpoint was considered at attemptedAt,
	// and the last one that was sent has cut at checkpointedAt.
	attemptedAt, checkpointedAt uint64
	// The shard does not become append-only before inMemoryUntil, because it has been rebuilt, or before
	// lateUntil, because a commit has come late.
	inMemoryUntil, lateUntil uint64
}

// Missed reports work that was done in the store for the shard of a key. written says that a write
// has caused it.
func (d *Directory) Missed(key []byte, work int, written bool) {
	if s := d.view.Load().shard(key); s != nil {
		s.Missed(work)
	} else if id := idOf(key); d.demand.add(id, int64(work), written) && d.opts.Wanted != nil {
		d.opts.Wanted(id)
	}
}

// Missed counts work in the store towards loading the shard.
func (s *Shard) Missed(work int) {
	// Looking at the shard again each time the work has doubled is often enough.
	if now := s.missed.Add(int64(work)); now >= minWork && now^(now-int64(work)) > now-int64(work) {
		s.wake()
	}
}

// add reports whether the shard has become due for a call of Admit.
func (d *demand) add(id ID, work int64, written bool) (due bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.shards == nil || len(d.shards) == maxCandidates {
		d.shards = map[ID]candidate{}
	}
	c := d.shards[id]
	if written && !c.written {
		c.written, c.needed = true, min(c.needed, c.work+minWork)
	}
	c.work += work
	if due = c.work >= max(c.needed, minWork); due {
		c.needed = 2 * c.work // in case it is refused
	}
	d.shards[id] = c
	return due
}

// Admit adds a busy shard to the directory, if it is being written or is worth loading. The applier
// calls it between two entries, or before an entry has written the shard.
func (j *Journal) Admit(id schema.ShardID) {
	d, size := j.d, j.replica.Size(id)
	if j.closed || j.shards[id] != nil || len(d.view.Load().shards) >= maxShards {
		return
	}
	s := newShard(j, id, size.Newest)
	d.demand.mu.Lock()
	c := d.demand.shards[s.id]
	d.demand.mu.Unlock()
	s.missed.Store(c.work)
	if !c.written && !s.worthLoading() || d.hasKeys(s.id, keys.KindPart, keys.KindList) {
		return
	}
	d.demand.mu.Lock()
	delete(d.demand.shards, s.id)
	d.demand.mu.Unlock()
	s.takeKeptFilters()
	j.shards[id] = s
	d.add(s)
	s.plan()
}

// Loads stop at loadLimit and eviction begins at evictLimit. The gap keeps a shard that barely fits
// from being loaded and evicted in turns. Beyond Options.Limit, writers have to evict.
func (d *Directory) loadLimit() int64  { return d.opts.Limit / 4 * 3 }
func (d *Directory) evictLimit() int64 { return d.opts.Limit / 8 * 7 }

func (s *Shard) worthLoading() bool {
	work := s.missed.Load()
	if s.complete || work < max(minWork, s.policy.loadWork) {
		return false
	}
	size := s.size()
	return work >= rowWork*size.Rows && s.seemsToFit(size)
}

// seemsToFit estimates whether the shard can be loaded.
func (s *Shard) seemsToFit(size Size) bool {
	d, rows := s.j.d, max(size.Rows-int64(s.rows.count), 0)
	return d.bytes.Load()+rows*(size.Bytes/max(size.Rows, 1)+rowOverhead) <= s.loadLimit(size)
}

// journalLimits returns how long a journal may be before it is cleaned, and how much of it stays then.
// The latter is enough for the backlog of a queue and the commits that have consumed as many messages,
// so a queue that is consumed in order copies almost nothing.
func (s *Shard) journalLimits() (limit, kept uint64) {
	kept = uint64(s.arena.live)*7/4 + uint64(s.arena.bodies)*5/4
	return kept + kept/2 + uint64(s.j.d.slack()), kept
}

// slack returns how many bytes of garbage any journal may have.
func (d *Directory) slack() int64 { return min(d.maxSlack, d.opts.Limit/8) }

// plan starts the maintenance that a shard needs.
func (s *Shard) plan() {
	if a := s.appendOnly; a != nil && a.isRebuilding {
		background.Signal(s.j.d.wakeRebuilder)
	}
	if s.damage != nil || s.appendOnly != nil {
		return
	}
	if limit, kept := s.journalLimits(); s.sweep == nil && s.next-s.first > limit {
		s.beginSweep(cleaning, s.next-kept)
	}
	s.planDeferred()
	if s.sweep == nil && s.loading == nil && s.worthLoading() {
		s.loading = new(cursor)
	}
	if s.loading == nil {
		s.planFilters()
	}
	if d := s.j.d; s.sweep != nil || s.loading != nil || d.bytes.Load() > d.evictLimit() {
		s.wake()
	}
}

func (s *Shard) wake() {
	if !s.busy.Swap(true) {
		background.Signal(s.j.d.wake)
	}
}

func (s *Shard) beginEviction() {
	if s.damage == nil && s.appendOnly == nil && (s.sweep == nil || s.sweep.mode != evicting) {
		cut := s.evictionCut()
		if s.policy.loadedBytes > s.bytes.Load()/4 {
			cut = s.first // the copies of stored rows go first, because that needs no writes
		}
		s.policy.loadedBytes = 0
		s.beginSweep(evicting, cut)
	}
}

// evictionCut returns the position below which an eviction empties the journal. It spares the newest
// pages if their versions wait for trimming. In a queue those are the leases and tombstones of the last
// moments, which would otherwise be stored, and then searched for and deleted again. At least half of the
// journal goes, so that evictions make progress although an old snapshot holds trimming back.
func (s *Shard) evictionCut() uint64 {
	if d := s.j.d; len(s.untrimmed) == 0 || d.bytes.Load() > d.opts.Limit {
		return s.next
	}
	return max(s.arena.record(s.untrimmed[0].ref).position(), s.next-(s.next-s.first)/2)
}

// afterWrite bounds the shard's memory and its journal after an entry has added some versions.
func (s *Shard) afterWrite(versions int) error {
	s.policy.unusedTicks, s.policy.unwrittenTicks = 0, 0
	if s.appendOnly != nil {
		return s.afterAppend(versions)
	}
	if err := s.survive(s.storeHistory(versions)); err != nil {
		return err
	}
	s.plan()
	// A writer that is over a limit sweeps many times as many keys as it has added, so the excess stays small.
	d := s.j.d
	for range 1 + 16*versions/stepKeys {
		// A small shard is left alone, because evicting it would free little.
		full := d.bytes.Load() > d.opts.Limit && s.bytes.Load() >= d.opts.Limit/int64(4*len(d.view.Load().shards))
		if full {
			s.beginEviction()
		}
		if limit, _ := s.journalLimits(); s.sweep == nil || !full && (s.sweep.mode == evicting || s.next-s.first <= 2*limit) {
			break
		}
		if err := s.survive(s.sweepSome()); err != nil {
			return err
		}
	}
	return nil
}

// maintain calls f with the Journal locked, unless the shard needs no maintenance any more.
func (s *Shard) maintain(f func() error) error {
	s.j.Lock()
	defer s.j.Unlock()
	if s.removed || s.j.closed || s.damage != nil {
		return nil
	}
	return s.survive(f())
}

// step does a short piece of the shard's maintenance.
func (s *Shard) step() (err error) {
	d := s.j.d
	switch {
	case s.appendOnly != nil:
		if s.appendOnly.isRebuilding {
			err = s.rebuildSome()
		}
	case s.sweep != nil:
		err = s.sweepSome()
	case s.loading != nil:
		before := s.bytes.Load()
		loadErr := s.loadSome()
		s.policy.loadedBytes += s.bytes.Load() - before
		if loadErr != nil {
			d.opts.Logger.Warn("failed to load a shard into memory", slog.Any("shard", s.id.Shard), slog.Any("error", loadErr))
		}
		if loadErr != nil || !s.complete && d.bytes.Load() > s.loadLimit(s.size()) {
			s.loading, s.policy.loadWork = nil, 4*s.missed.Load()
		}
	}
	s.plan()
	return err
}

// tick notes whether the shard has been used, and lets an idle one settle or leave.
func (s *Shard) tick() error {
	p := &s.policy
	if p.unusedTicks, p.unwrittenTicks = p.unusedTicks+1, p.unwrittenTicks+1; s.used.Swap(false) {
		p.unusedTicks = 0
	}
	if p.promptTicks = max(p.promptTicks-1, 0); s.deferred.oldest != 0 {
		s.deferred.ticks++
	}
	s.dropUnusedRanges()
	switch {
	case s.appendOnly != nil:
		// A shard with so few writes saves little time, and its garbage would stay for long.
		if s.appendOnly.ticks++; s.appendOnly.ticks >= settleTicks {
			s.beginRebuild()
		}
	case s.sweep != nil:
	case s.first < s.next && (p.unusedTicks >= leaveTicks || p.unwrittenTicks >= settleTicks && s.arena.bodies == 0):
		s.beginSweep(settling, s.next)
	case p.unusedTicks >= leaveTicks:
		return s.j.Remove(s.id.Shard)
	}
	s.plan()
	return nil
}

// evictOne begins to evict a shard, unless the previous victim is still being evicted. It prefers
// large shards, and those that have not been used since the last tick.
func evictOne(shards []*Shard, previous *Shard) *Shard {
	if previous != nil {
		previous.j.Lock()
		running := previous.sweep != nil && previous.sweep.mode == evicting && !previous.j.closed
		previous.j.Unlock()
		if running {
			return previous
		}
	}
	weight := func(s *Shard) int64 {
		if s.used.Load() {
			return s.bytes.Load()
		}
		return 16 * s.bytes.Load()
	}
	s := slices.MaxFunc(shards, func(a, b *Shard) int { return cmp.Compare(weight(a), weight(b)) })
	_ = s.maintain(func() error {
		s.beginEviction()
		s.wake()
		return nil
	})
	return s
}

// Settle stores the journaled versions of a shard in short steps, and deletes its pages. A Remove that
// follows then holds up the group's commits only briefly. Settle takes the lock itself.
func (j *Journal) Settle(ctx context.Context, id schema.ShardID) error {
	j.Lock()
	s, end := j.shards[id], uint64(0)
	if s != nil {
		end = s.next
	}
	j.Unlock()
	for more := s != nil; more && ctx.Err() == nil; runtime.Gosched() {
		more = false
		err := s.maintain(func() error {
			if more = s.first < end; !more {
				return nil
			}
			if s.appendOnly != nil {
				return s.rebuildSome()
			}
			if s.sweep == nil || s.sweep.mode == cleaning {
				s.beginSweep(settling, s.next)
			}
			return s.sweepSome()
		})
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// JournalBytes returns the size of the shard's pages and bodies.
func (s *Shard) JournalBytes() int64 { return int64(s.next - s.first) }
