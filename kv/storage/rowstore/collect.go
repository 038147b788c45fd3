package rowstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// supersededMax bounds the bytes of a group's list of superseded keys, and
	// supersededPart those that its writer hands over at once.
	supersededMax  = 12 << 20
	supersededPart = 64 << 10
	// collectStep is how many versions are looked at between two looks at the context
	// and two batches: some milliseconds of work.
	collectStep = 8 << 10
	// listedStep is the same for listed keys, each of which takes a seek.
	listedStep = 1 << 10
	// A shard of missed is scanned again when its horizon has moved on by rescanPause, or by
	// one part of rescanParts of the time for which its versions are kept.
	rescanPause = schema.Timestamp(10_000) << schema.LogicalBits
	rescanParts = 4
	// damagePause is that of a shard in which something is damaged.
	damagePause = 60 * rescanPause
)

// collector removes versions from a replica's store that nobody can read any more.
// That is no part of the replicated state: replicas may differ in what they hold below
// their horizon.
type collector struct {
	// trimTurn is held while somebody trims, and turn while somebody collects in the store.
	trimTurn, turn *admission.Mutex

	// horizon is the highest timestamp at which something was collected: reads and
	// checks below it are refused. It is stored before anything goes.
	horizon atomic.Uint64

	// Under the group's mutex:
	list superseded
	// missed are the shards with superseded keys that are not in list: because it was full, or
	// the process restarted.
	missed map[schema.ShardID]missed
	// trimmed has the horizons of the last trimming, until a collection in the store takes them.
	trimmed Horizons
	// complete is the highest horizon of a trimming. All commits up to it have been applied.
	complete schema.Timestamp
	// forgot has, by storage, below which timestamp reads may miss what they would have to see.
	forgot map[schema.TableID]schema.Timestamp

	clean schema.Timestamp // nothing is left to collect at or below it; who has the turn writes it

	// forms is held while rows get another form, and while removals are applied, whose keys may be
	// those of other rows then. reshaped counts the former.
	forms    sync.Mutex
	reshaped uint64
}

// cleanOf returns the timestamp at or below which a shard has no garbage. ok is false if the group
// does not have the shard. Its keys may then be an incomplete copy, in which nothing is garbage.
func (g *Group) cleanOf(id schema.ShardID) (clean schema.Timestamp, ok bool) {
	_, ok = g.owner.Describe(id)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.collector.missed[id].imported == 0 {
		clean = g.collector.clean
	}
	return clean, ok
}

// cleanAt returns the highest timestamp at or below which nothing is left after a collection at
// the horizon all; mu is held.
func (c *collector) cleanAt(all schema.Timestamp) schema.Timestamp {
	for _, by := range c.list.oldest {
		all = min(all, by-1)
	}
	for _, m := range c.missed {
		all = min(all, m.done)
	}
	return max(c.clean, all)
}

// Collect removes the garbage in the store, and counts the versions. It uses the horizons of the last
// trimming. Later ones may run beside it, because both phases only delete versions that nobody can read.
func (g *Group) Collect(ctx context.Context) (removed int, err error) {
	c := &g.collector
	return g.runPhase(ctx, c.turn, func(r *collection) error {
		g.mu.Lock()
		r.Horizons, c.trimmed = c.trimmed, Horizons{}
		g.mu.Unlock()
		if r.All == 0 {
			return nil
		}
		if err := errors.Join(r.listed(), r.scan()); err != nil {
			return err
		}
		// Garbage moves from the directory to the list, so the directory is asked first.
		clean := g.journal.CleanUpTo(r.All)
		if g.journal.Corrupt() {
			clean = 0 // its garbage is unknown, and a later replay must not take it for collected
		}
		g.mu.Lock()
		c.clean = c.cleanAt(clean)
		g.mu.Unlock()
		return r.step(func() (int, error) { return 0, nil })
	})
}

// due reports whether there may be something to collect.
func (g *Group) due(h *Horizons) bool {
	for _, garbage := range g.journal.Garbage() {
		if garbage.Oldest <= h.Of(garbage.Shard.Table) {
			return true
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, by := range g.collector.list.oldest {
		if by <= h.Of(id) {
			return true
		}
	}
	for id, s := range g.collector.missed {
		if s.due(h.Of(id.Table)) {
			return true
		}
	}
	return false
}

// collection is one run of a phase of garbage collection.
type collection struct {
	Horizons
	ctx     context.Context
	g       *Group
	batch   *store.Batch
	removed int
	// forgotten lists the storages whose new entry in collector.forgot is not in the batch yet.
	forgotten []schema.TableID
	// listedAt is the last horizon of listedMeanwhile.
	listedAt schema.Timestamp
}

// step applies the removals that f adds to the batch, and counts them. f looks at the store as it is, once more
// if rows have got another form meanwhile.
func (r *collection) step(f func() (removed int, err error)) error {
	c := &r.g.collector
	for applied := false; !applied; {
		c.forms.Lock()
		began := c.reshaped
		c.forms.Unlock()
		n, err := f()
		if err != nil {
			r.batch.Reset()
			return err
		}
		c.forms.Lock()
		if applied = c.reshaped == began; applied {
			r.removed += n
			err = errors.Join(r.setHorizon(), r.g.s.data.Apply(r.batch))
		}
		c.forms.Unlock()
		if err != nil {
			return err
		}
		r.batch.Reset()
		if err := cmp.Or(r.g.running.Err(), r.ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// listed collects the keys of the list that are old enough.
func (r *collection) listed() error {
	c, mu := &r.g.collector, r.g.mu
	mu.Lock()
	all := c.list
	// The next list will be about as long, and growing it step by step would copy it several times.
	c.list = superseded{items: make([]supersededKey, 0, len(all.items)), keys: make([]byte, 0, len(all.keys))}
	due := make([]supersededKey, 0, len(all.items))
	for _, i := range all.items {
		id := shardOf(all.key(i))
		switch at := r.Of(id.Table); {
		case i.by <= at:
			due = append(due, i)
		case at < r.All && c.list.size() >= supersededMax/2:
			// The other half is for what goes soon.
			c.miss(i.by, i.by+r.pause(at), all.key(i))
		default:
			c.superseded(i, all.key(i))
		}
	}
	mu.Unlock()
	// Seeks go in key order, so that neighbours find their blocks in the cache.
	slices.SortFunc(due, func(a, b supersededKey) int { return bytes.Compare(all.key(a), all.key(b)) })
	for len(due) > 0 {
		r.g.s.data.AwaitMemTable(r.ctx)
		at, n := r.Of(shardOf(all.key(due[0])).Table), 1
		for n < min(len(due), listedStep) && r.Of(shardOf(all.key(due[n])).Table) == at {
			n++
		}
		if err := r.step(func() (int, error) { return r.keys(&all, due[:n], at) }); damaged(err) {
			mu.Lock()
			for _, i := range due[:n] { // scan finds out in which shard
				c.miss(i.by, 0, all.key(i))
			}
			mu.Unlock()
		} else if err != nil {
			mu.Lock()
			for _, i := range due {
				c.superseded(i, all.key(i))
			}
			mu.Unlock()
			return err
		}
		// The garbage of one large change can wait. That of steady traffic cannot, and shows in the next list.
		mu.Lock()
		isKeepingUp := len(c.list.items) < 16*listedStep
		mu.Unlock()
		if due = due[n:]; len(due) > 0 && isKeepingUp {
			admission.TaskOf(r.ctx).Pace(r.ctx)
		}
	}
	return nil
}

// listedMeanwhile collects the list during a scan, if a trimming has brought newer horizons. Otherwise the
// list would overflow during each long scan, and cause the next one.
func (r *collection) listedMeanwhile() error {
	r.g.mu.Lock()
	newer := r.g.collector.trimmed
	r.g.mu.Unlock()
	if newer.All <= r.listedAt {
		return nil
	}
	defer func(own Horizons) { r.Horizons = own }(r.Horizons)
	r.Horizons, r.listedAt = newer, newer.All
	return r.listed()
}

func damaged(err error) bool { return store.Damage(err) != nil || errors.Is(err, mvcc.ErrCorrupt) }

// keys collects a part of the list whose storages have one horizon.
func (r *collection) keys(l *superseded, part []supersededKey, at schema.Timestamp) (removed int, err error) {
	c, err := mvcc.NewCollector(r.g.s.Live(), at, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	var shard schema.ShardID
	task := admission.TaskOf(r.ctx)
	for i := range part {
		task.Yield()
		key := l.key(part[i])
		if i > 0 && bytes.Equal(key, l.key(part[i-1])) {
			continue
		}
		if id := shardOf(key); id != shard {
			clean, ok := r.g.cleanOf(id)
			if !ok {
				continue
			}
			c.SetDone(clean)
			shard = id
			if err := r.forgetShard(id); err != nil {
				return 0, err
			}
		}
		n, err := c.Key(r.batch, key)
		if err != nil {
			return 0, err
		}
		removed += n
	}
	return removed, nil
}

// pause returns by how much a horizon has to move until a shard is scanned again.
func (r *collection) pause(at schema.Timestamp) schema.Timestamp {
	return max(rescanPause, (r.All-at)/rescanParts)
}

// scan collects what the missed shards have, between their missed keys. While a long transaction keeps
// the horizon, or the list runs over all the time, that is little: they get a pause then.
func (r *collection) scan() error {
	c, mu := &r.g.collector, r.g.mu
	mu.Lock()
	shards := maps.Clone(c.missed)
	mu.Unlock()
	for _, id := range slices.SortedFunc(maps.Keys(shards), schema.ShardID.Compare) {
		at := r.Of(id.Table)
		if !shards[id].due(at) {
			continue
		}
		var err error
		ranges, after := r.g.beginScan(id)
		for _, bounds := range ranges {
			if err = r.shard(id, bounds.from, bounds.to, after, at); err != nil {
				break
			}
		}
		if damaged(err) {
			r.g.s.logger.Warn("failed to garbage-collect a corrupt shard; run fasti check", slog.Any("shard", id), slog.Any("error", err))
		} else if err != nil {
			return err
		}
		mu.Lock()
		switch m, ok := c.missed[id]; {
		case !ok:
		case err != nil:
			m.by, m.next = max(m.by, at+damagePause), at+damagePause
			c.missed[id] = m
		case m.oldestNew <= at: // the scan may not have covered that key, so the shard stays due
		case m.by <= at:
			delete(c.missed, id)
		default:
			if m.imported <= at {
				m.imported = 0
			}
			m.next, m.done = at+r.pause(at), at
			c.missed[id] = m
		}
		mu.Unlock()
	}
	return nil
}

// shard collects in a range of a shard's keys. Unless after is 0, it looks only
// at the keys with newer versions, as long as those are so few that this beats reading all.
func (r *collection) shard(id schema.ShardID, from, to []byte, after, at schema.Timestamp) error {
	info, _ := r.g.owner.Describe(id)
	for seeksLeft := info.Rows/mvcc.StepsPerSeek + 1; from != nil; {
		r.g.s.data.AwaitMemTable(r.ctx)
		var next []byte
		err := r.step(func() (removed int, err error) {
			if _, ok := r.g.cleanOf(id); !ok {
				next = nil
				return 0, nil
			}
			c, err := mvcc.NewCollector(r.g.s.Live(), at, 0)
			if err != nil {
				return 0, err
			}
			c.Yield = admission.TaskOf(r.ctx).Yield
			if after != 0 && seeksLeft > 0 {
				var sought int
				next, removed, sought, err = c.Recent(r.batch, from, to, after, collectStep)
				seeksLeft -= int64(sought)
			} else {
				next, removed, err = c.Range(r.batch, from, to, collectStep)
			}
			return removed, errors.Join(err, c.Close(), r.forgetShard(id))
		})
		if err != nil {
			return err
		}
		from = next
		if from != nil {
			admission.TaskOf(r.ctx).Pace(r.ctx)
			if err := r.listedMeanwhile(); err != nil {
				return err
			}
		}
	}
	return nil
}
