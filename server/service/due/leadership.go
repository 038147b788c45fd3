package due

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

// maxTurns bounds the timers of a group that start or catch up at once. After an election, thousands do.
const maxTurns = 16

// leadership watches the indexes that have shards in one group, during one term of its leader.
type leadership struct {
	service *Service
	group   *replica.Group
	term    uint64
	ctx     context.Context
	cancel  context.CancelFunc
	unwatch func()
	turns   chan struct{}

	// mu guards the maps, which are keyed by the ID of the index. The applier takes it, so its holder
	// must not call the group.
	mu       sync.Mutex
	timers   map[schema.TableID]*timer
	expiries map[schema.TableID]*expiryWatch
	// moved lists the storages whose shards have come or gone since the last followMoves.
	moved []schema.TableID
}

func startLeadership(ctx context.Context, s *Service, g *replica.Group, term uint64) *leadership {
	l := &leadership{
		service: s, group: g, term: term, turns: make(chan struct{}, maxTurns),
		timers: map[schema.TableID]*timer{}, expiries: map[schema.TableID]*expiryWatch{},
	}
	l.ctx, l.cancel = context.WithCancel(ctx)
	l.unwatch = g.WatchIndexes(&replica.IndexWatch{Added: l.entryAdded, Removed: l.entryRemoved, Moved: l.shardsMoved, Locks: l.watchLocks})
	for _, x := range *s.indexes.Load() {
		l.update(x)
	}
	return l
}

func (l *leadership) stop() {
	l.unwatch()
	l.cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.timers {
		t.stop()
	}
}

// update starts or stops watching an index. A timer that goes on catches up, for a new listener.
func (l *leadership) update(x *trackedIndex) {
	wanted := x.wanted.Load()
	if wanted && len(l.group.OwnTables(x.storage)) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch t := l.timers[x.id]; {
	case wanted && t != nil:
		t.trigger(&t.catchingUp)
	case wanted:
		l.watch(x)
	case t != nil:
		t.stop()
		delete(l.timers, x.id)
	default:
		delete(l.expiries, x.id)
	}
}

// watch begins to watch an index, by reading it. The caller holds mu.
func (l *leadership) watch(x *trackedIndex) {
	if x.purpose == schema.DueIndex {
		l.timers[x.id] = startTimer(l, x.dueIndex)
	} else {
		l.expiries[x.id] = &expiryWatch{reader: reader{opts: &l.service.opts, index: x.dueIndex, group: l.group}}
	}
}

// entryAdded runs in the group's applier, for the entries of all indexes.
func (l *leadership) entryAdded(index schema.TableID, shard schema.ShardID, key []byte) {
	x := (*l.service.indexes.Load())[index]
	if x == nil || !x.wanted.Load() || shard.Table != x.storage {
		return // if the table is being rewritten, its new storage is read when the catalog has it
	}
	at, by, _, err := x.split(key)
	if err != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch t, e := l.timers[index], l.expiries[index]; {
	case !x.wanted.Load(): // update may have run while this waited for mu
	case t != nil:
		t.entryAdded(shard, key, by, at)
	case e != nil:
		e.earliest = min(e.earliest, x.clock.UnixMicros(at))
	default:
		l.watch(x) // the table's first entry in this group
	}
}

// entryRemoved runs in the group's applier, for the entries of all indexes.
func (l *leadership) entryRemoved(index schema.TableID, shard schema.ShardID, key []byte) {
	if t := l.timerOf(shard.Table); t != nil && t.index.id == index {
		if _, _, rowKey, err := t.index.split(key); err == nil {
			t.rowMoved(shard, rowKey)
		}
	}
}

// watchLocks passes the row locks of a storage to its timer, if it has one.
func (l *leadership) watchLocks(storage schema.TableID) replica.RowLocked {
	if t := l.timerOf(storage); t != nil {
		return t.rowLocked
	}
	return nil
}

// timerOf returns the timer of a storage, or nil. Other tables do not pay for the mutex.
func (l *leadership) timerOf(storage schema.TableID) *timer {
	x := (*l.service.byStorage.Load())[storage]
	if x == nil || !x.wanted.Load() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.timers[x.id]
}

// shardsMoved runs in the group's applier.
func (l *leadership) shardsMoved(storage schema.TableID) {
	l.mu.Lock()
	l.moved = append(l.moved, storage)
	l.mu.Unlock()
	l.service.wakeUp()
}

// followMoves reads the indexes of the tables again whose shards have moved, as a new leader would.
func (l *leadership) followMoves() {
	l.mu.Lock()
	moved := l.moved
	l.moved = nil
	l.mu.Unlock()
	if len(moved) == 0 {
		return
	}
	for _, x := range *l.service.indexes.Load() {
		if !slices.Contains(moved, x.storage) {
			continue
		}
		l.mu.Lock()
		if t := l.timers[x.id]; t != nil {
			t.stop()
		}
		delete(l.timers, x.id)
		delete(l.expiries, x.id)
		l.mu.Unlock()
		l.update(x)
	}
}

// replace starts a new timer in the place of one that has failed, after a pause.
func (l *leadership) replace(t *timer, failure error) {
	if t.ctx.Err() != nil {
		return
	}
	t.stop()
	pause := superviseEvery
	if !isRoutine(failure) {
		pause = failurePause
		t.opts.Logger.Warn("failed to announce due rows; trying again", slog.String("channel", t.index.channel),
			slog.Uint64("group", uint64(l.group.ID())), slog.Any("error", failure))
	}
	if tick.Sleep(l.ctx, pause) != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timers[t.index.id] == t {
		l.timers[t.index.id] = startTimer(l, t.index)
	}
}

func (l *leadership) eachTimer(f func(*timer)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.timers {
		f(t)
	}
}

// inTurn runs f when fewer than maxTurns other calls do.
func (l *leadership) inTurn(ctx context.Context, f func(context.Context) error) error {
	select {
	case l.turns <- struct{}{}:
		defer func() { <-l.turns }()
		return f(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}
