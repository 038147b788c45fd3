package replica

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// supersededMax bounds the bytes of a group's list of superseded keys, and
	// supersededPart those that its applier hands over at once.
	supersededMax  = 12 << 20
	supersededPart = 64 << 10
	// collectStep is how many versions are looked at between two looks at the context
	// and two batches: some milliseconds of work.
	collectStep = 16 << 10
	// A shard of missed is scanned again when its horizon has moved on by rescanPause, or by
	// one part of rescanParts of the time for which its versions are kept.
	rescanPause = schema.Timestamp(10_000) << schema.LogicalBits
	rescanParts = 4
	// damagePause is that of a shard in which something is damaged.
	damagePause = 60 * rescanPause
)

// Horizons say what may be collected: what no read at or above All needs, and of the storages in
// Kept, which keep a history, no read at or above theirs.
type Horizons struct {
	All  schema.Timestamp
	Kept map[schema.TableID]schema.Timestamp
}

// Of returns the horizon of a storage.
func (h *Horizons) Of(id schema.TableID) schema.Timestamp {
	if at, ok := h.Kept[id]; ok {
		return min(at, h.All)
	}
	return h.All
}

// holdBack lowers the horizons of some storages. It keeps the map, and leaves the old Kept unchanged.
func (h *Horizons) holdBack(lower map[schema.TableID]schema.Timestamp) {
	if lower == nil {
		return
	}
	for id, at := range h.Kept {
		if other, ok := lower[id]; !ok || at < other {
			lower[id] = at
		}
	}
	h.Kept = lower
}

// collector removes versions from a replica's store that nobody can read any more.
// That is no part of the replicated state: replicas may differ in what they hold below
// their horizon.
type collector struct {
	// trimTurn holds a token while somebody trims, and turn while somebody collects in the store.
	trimTurn, turn chan struct{}

	// horizon is the highest timestamp at which something was collected: reads and
	// checks below it are refused. It is stored before anything goes.
	horizon atomic.Uint64

	// Under the machine's mu:
	list superseded
	// missed are the shards with superseded keys that are not in list: because it was full, or
	// the process began anew.
	missed map[schema.ShardID]missed
	// told is the last cmdCollect: what commits at or below its horizon is applied.
	told Horizons
	// trimmed has the horizons of the last trimming, until a collection in the store takes them.
	trimmed Horizons
	// forgot has, by storage, below which timestamp reads may miss what they would have to see.
	forgot map[schema.TableID]schema.Timestamp

	clean schema.Timestamp // nothing is left to collect at or below it; who has the turn writes it

	// forms is held while rows get another form, and while removals are applied, whose keys may be
	// those of other rows then. reshaped counts the former.
	forms    sync.Mutex
	reshaped uint64
}

// raise makes the horizon at least at.
func (c *collector) raise(at schema.Timestamp) { raise(&c.horizon, at) }

// missed is a shard to scan.
type missed struct {
	by   schema.Timestamp // the newest commit that has superseded a key
	next schema.Timestamp // the horizon at which a scan is worth it even if that is below by
	done schema.Timestamp // nothing that is not in the list is left to collect at or below it
	// imported is set if the shard may have come from another group, with garbage from below
	// collector.clean. That lasts until a scan at this timestamp.
	imported schema.Timestamp
	// within contains the missed keys. It is nil if they may be anywhere in the shard.
	within *keyHulls
	// oldestNew is the oldest commit that was missed since the running scan took its ranges from within.
	oldestNew schema.Timestamp
}

// cleanOf returns the timestamp at or below which a shard has no garbage. ok is false if the group
// does not have the shard. Its keys may then be an incomplete copy, in which nothing is garbage.
func (m *machine) cleanOf(id schema.ShardID) (clean schema.Timestamp, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.collector.missed[id].imported == 0 {
		clean = m.collector.clean
	}
	return clean, m.shards.has(id)
}

func (m missed) due(at schema.Timestamp) bool { return min(m.by, m.next) <= at }

// superseded lists keys to which applied entries have given a newer version or a
// tombstone: when no read is older than that, what is below can go.
type superseded struct {
	items []supersededKey
	keys  []byte // store keys without their versions, one after the other
	// oldest has, by storage, the oldest commit of an item; the collector's list alone has it.
	oldest map[schema.TableID]schema.Timestamp
}

type supersededKey struct {
	by       schema.Timestamp // the commit that superseded it
	from, to uint32           // in keys
}

func (l *superseded) key(i supersededKey) []byte { return l.keys[i.from:i.to] }

func (l *superseded) size() int { return len(l.keys) + 16*len(l.items) }

func (l *superseded) append(k supersededKey, key []byte) {
	k.from = uint32(len(l.keys))
	l.keys = append(l.keys, key...)
	k.to = uint32(len(l.keys))
	l.items = append(l.items, k)
}

// take moves the keys of a part into the list; mu is held.
func (c *collector) take(part *superseded) {
	for _, i := range part.items {
		c.superseded(i, part.key(i))
	}
	part.items, part.keys = part.items[:0], part.keys[:0]
}

// superseded notes that a commit has superseded a key; mu is held.
func (c *collector) superseded(k supersededKey, key []byte) {
	id, by := shardOf(key), k.by
	if c.list.size() >= supersededMax {
		c.miss(by, 0, key)
		return
	}
	c.list.append(k, key)
	if old, ok := c.list.oldest[id.Table]; ok && old <= by {
		return
	}
	if c.list.oldest == nil {
		c.list.oldest = map[schema.TableID]schema.Timestamp{}
	}
	c.list.oldest[id.Table] = by
}

// shardOf returns the shard that a store key is of.
func shardOf(key []byte) schema.ShardID { return keys.Shard(key[keys.RowOffset-keys.ShardLen:]) }

// miss notes that a commit has superseded a key, and when its shard is to be scanned unless
// that is known already.
func (c *collector) miss(by, next schema.Timestamp, key []byte) {
	id := shardOf(key)
	m, known := c.missed[id]
	if !known {
		m.next, m.done, m.within = next, by-1, new(keyHulls)
	}
	if m.within != nil {
		m.within.add(key)
	}
	m.by, m.done, m.oldestNew = max(m.by, by), min(m.done, by-1), min(m.oldestNew, by)
	c.missed[id] = m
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

// load takes in what is stored, and finds the shards that were left with something to
// collect; their states are loaded before.
func (m *machine) loadCollector() error {
	m.collector.trimTurn, m.collector.turn = make(chan struct{}, 1), make(chan struct{}, 1)
	m.collector.missed, m.collector.forgot = map[schema.ShardID]missed{}, map[schema.TableID]schema.Timestamp{}
	if err := errors.Join(m.load(kindHorizon), m.load(kindForgot)); err != nil {
		return err
	}
	m.shards.each(0, 0, func(s *shardState, _ *shard) {
		if s.supersededTS > m.collector.clean {
			x := missed{by: s.supersededTS, done: m.collector.clean}
			if m.lastMove != 0 {
				x.imported = x.by
			}
			m.collector.missed[s.id] = x
		}
	})
	return nil
}

// renew takes over what another collector has loaded; mu is held.
func (c *collector) renew(from *collector) {
	c.horizon.Store(from.horizon.Load())
	c.list, c.missed, c.forgot, c.clean = superseded{}, from.missed, from.forgot, from.clean
	c.trimmed = Horizons{}
}

// Collect removes from this replica the versions that no read needs at or above the horizons,
// and returns how many. They must come from the oracle. Transactions that read
// below All must be over: what they still send is refused as a conflict.
// Shards with damaged blocks are left for later. The leader does it, and has the other replicas follow.
func (g *Group) Collect(ctx context.Context, h Horizons) (removed int, err error) {
	trimmed, err := g.trimAsLeader(ctx, h)
	if err == nil {
		removed, err = g.collectStored(ctx)
	}
	return trimmed + removed, err
}

// Forgot returns the timestamp below which reads of a storage may miss rows, because versions that
// they would have to see are no longer there. A snapshot of the data store that was taken before
// has all that reads at or above it need.
func (g *Group) Forgot(storage schema.TableID) schema.Timestamp {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	return g.m.collector.forgot[storage]
}

// Horizon is Host.Horizon for one group.
func (g *Group) Horizon() schema.Timestamp { return schema.Timestamp(g.m.collector.horizon.Load()) }

// Horizon returns the highest timestamp at which the groups of this node have collected. A snapshot
// of the data store that was taken before has all that reads at or above it need.
func (h *Host) Horizon() schema.Timestamp {
	at := uint64(0)
	for _, g := range h.list() {
		at = max(at, g.m.collector.horizon.Load())
	}
	return schema.Timestamp(at)
}

// collectStored is the second phase of garbage collection (trim.go). It uses the horizons of the last
// trimming. Later ones may run beside it, because both phases only delete versions that nobody can read.
func (g *Group) collectStored(ctx context.Context) (removed int, err error) {
	c := &g.m.collector
	return g.runPhase(ctx, c.turn, func(r *collection) error {
		g.m.mu.Lock()
		r.Horizons, c.trimmed = c.trimmed, Horizons{}
		g.m.mu.Unlock()
		if r.All == 0 {
			return nil
		}
		if err := errors.Join(r.listed(), r.scan()); err != nil {
			return err
		}
		// Garbage moves from the directory to the list, so the directory is asked first.
		clean := r.All
		for _, garbage := range g.m.journal.Garbage() {
			clean = min(clean, garbage.Oldest-1)
		}
		if g.m.journal.Corrupt() {
			clean = 0 // its garbage is unknown, and a later replay must not take it for collected
		}
		g.m.mu.Lock()
		c.clean = c.cleanAt(clean)
		g.m.mu.Unlock()
		return r.step(func() (int, error) { return 0, nil })
	})
}

// due reports whether there may be something to collect.
func (m *machine) due(h *Horizons) bool {
	for _, garbage := range m.journal.Garbage() {
		if garbage.Oldest <= h.Of(garbage.Shard.Table) {
			return true
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, by := range m.collector.list.oldest {
		if by <= h.Of(id) {
			return true
		}
	}
	for id, s := range m.collector.missed {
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
	m       *machine
	batch   *store.Batch
	logger  *slog.Logger
	removed int
	// forgotten lists the storages whose new entry in collector.forgot is not in the batch yet.
	forgotten []schema.TableID
	// listedAt is the last horizon of listedMeanwhile.
	listedAt schema.Timestamp
}

// errPinned ends a collection during which a read of the past has begun in the directory.
var errPinned = errors.New("replica: a snapshot needs these versions")

// setHorizon adds to the batch how far the replica has collected. The caller holds collector.forms
// until it has applied the batch, so that older values never overwrite newer ones.
func (r *collection) setHorizon() (err error) {
	c := &r.m.collector
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	for _, id := range r.forgotten {
		if below, ok := c.forgot[id]; ok { // the table may have been dropped
			key, _ := keys.TableBounds(r.m.gid, kindForgot, id)
			err = errors.Join(err, r.batch.Set(key, appendTS(nil, below), nil))
		}
	}
	r.forgotten = r.forgotten[:0]
	key := keys.AppendEnd(keys.AppendPrefix(nil, r.m.gid, kindHorizon))
	return errors.Join(err, r.batch.Set(key, appendUint64s(nil, c.horizon.Load(), uint64(c.clean)), nil))
}

// forget notes that reads of a storage below a timestamp may miss what the batch removes.
func (r *collection) forget(id schema.TableID, below schema.Timestamp) {
	c := &r.m.collector
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	c.forgot[id] = max(below, c.forgot[id])
	if n := len(r.forgotten); n == 0 || r.forgotten[n-1] != id {
		r.forgotten = append(r.forgotten, id)
	}
}

// forgetShard is forget of what is collected in a shard: it was superseded when its newest such
// commit came at the latest.
func (r *collection) forgetShard(id schema.ShardID) error {
	s, ok := r.m.shardState(id)
	if !ok {
		return nil
	}
	below := min(s.supersededTS, r.Of(id.Table))
	r.forget(id.Table, below)
	// This must follow forget, because a read of the past may begin below the horizon until then.
	if _, pinned := r.m.dir.Pinned(below)[id.Table]; pinned {
		return errPinned
	}
	return nil
}

// step applies the removals that f adds to the batch, and counts them. f looks at the store as it is, once more
// if rows have got another form meanwhile.
func (r *collection) step(f func() (removed int, err error)) error {
	c := &r.m.collector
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
			err = errors.Join(r.setHorizon(), r.m.data.Apply(r.batch))
		}
		c.forms.Unlock()
		if err != nil {
			return err
		}
		r.batch.Reset()
		if r.m.closing.Load() {
			return ErrClosed
		}
		if err := r.ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// listed collects the keys of the list that are old enough.
func (r *collection) listed() error {
	c, mu := &r.m.collector, &r.m.mu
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
		at, n := r.Of(shardOf(all.key(due[0])).Table), 1
		for n < min(len(due), collectStep/4) && r.Of(shardOf(all.key(due[n])).Table) == at {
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
		due = due[n:]
	}
	return nil
}

// listedMeanwhile collects the list during a scan, if a trimming has brought newer horizons. Otherwise the
// list would overflow during each long scan, and cause the next one.
func (r *collection) listedMeanwhile() error {
	r.m.mu.Lock()
	newer := r.m.collector.trimmed
	r.m.mu.Unlock()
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
	c, err := mvcc.NewCollector(r.m.data.Reader(), at, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	var shard schema.ShardID
	for i := range part {
		key := l.key(part[i])
		if i > 0 && bytes.Equal(key, l.key(part[i-1])) {
			continue
		}
		if id := shardOf(key); id != shard {
			clean, ok := r.m.cleanOf(id)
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
	c, mu := &r.m.collector, &r.m.mu
	mu.Lock()
	shards := maps.Clone(c.missed)
	mu.Unlock()
	for _, id := range slices.SortedFunc(maps.Keys(shards), schema.ShardID.Compare) {
		at := r.Of(id.Table)
		if !shards[id].due(at) {
			continue
		}
		var err error
		for _, bounds := range r.m.beginScan(id) {
			if err = r.shard(id, bounds.from, bounds.to, at); err != nil {
				break
			}
		}
		if damaged(err) {
			r.logger.Warn("failed to garbage-collect a corrupt shard; run fasti check", slog.Any("shard", id), slog.Any("error", err))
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

// shard collects in a range of a shard's keys, for at most half of the time.
func (r *collection) shard(id schema.ShardID, from, to []byte, at schema.Timestamp) error {
	for from != nil {
		began := time.Now()
		var next []byte
		err := r.step(func() (removed int, err error) {
			if _, ok := r.m.cleanOf(id); !ok {
				next = nil
				return 0, nil
			}
			c, err := mvcc.NewCollector(r.m.data.Reader(), at, 0)
			if err != nil {
				return 0, err
			}
			next, removed, err = c.Range(r.batch, from, to, collectStep)
			return removed, errors.Join(err, c.Close(), r.forgetShard(id))
		})
		if err != nil {
			return err
		}
		from = next
		if from != nil {
			select {
			case <-r.ctx.Done():
			case <-time.After(time.Since(began)):
			}
			if err := r.listedMeanwhile(); err != nil {
				return err
			}
		}
	}
	return nil
}

// collectable lets this replica collect at the horizons in body. Whoever leads the group
// in this term has applied all that commits at or below them before.
func (m *machine) collectable(body []byte) (func(), error) {
	h, err := decodeHorizons(body)
	return func() {
		if h.All >= m.collector.told.All {
			m.collector.told = h
		}
		m.told()
	}, err
}
