package head

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxShards bounds the shards that have heads or credit.
	maxShards = 4096
	// A head that no scan has read for keepFor is dropped. After yieldAfter it makes room for others, and
	// a shard without a head loses its credit.
	keepFor, yieldAfter = 15 * time.Minute, time.Minute
	// Shards with fewer than minRows are better read several at a time, unless the table has a primary key or the
	// scan names its series. Seeking in the store for each then costs more than a lookup in a head.
	minRows = 16
	// A scan saves at least the cost of visitRows, and a load costs at least that of loadRows.
	visitRows, loadRows = 128, 512
	// maxFailures bounds how often the price of a load doubles.
	maxFailures = 8
	// Heads leave one part in tailsPart of the budget to the tails.
	tailsPart = 4
)

var errNoRoom = errors.New("head: no room")

// Key names a group's copy of a shard.
type Key struct {
	Group schema.GroupID
	Shard schema.ShardID
}

// Rows is where a Cache gets the rows of shards. rowstore.Store implements it.
type Rows interface {
	// Follow passes a shard's further writes to a tail, and returns a snapshot with all earlier ones, or nil.
	Follow(g schema.GroupID, id schema.ShardID, tail *copies.Tail, at schema.Timestamp) (_ *mvcc.View, asOf schema.Timestamp)
	// CountRows returns the size of a shard.
	CountRows(schema.GroupID, schema.ShardID) int64
}

// Options configures a Cache. The zero value has the defaults.
type Options struct {
	// FreezeRows is the size from which a layer is frozen, and GroupRows that of the row groups of a run.
	FreezeRows, GroupRows int
	// IsEager is for tests. The first scan of a shard then loads its head, and each scan freezes what is due.
	IsEager bool
}

// Cache has the heads of a node. It is safe for concurrent use.
type Cache struct {
	opts   Options
	rows   Rows
	memory *store.Cache
	share  *store.Share
	// working is held while a head is loaded or frozen.
	working sync.Mutex
	tasks   sync.WaitGroup

	// The lock of a head comes before mu, and mu before the lock of a tail.
	mu       sync.Mutex
	shards   map[Key]*entry
	isClosed bool
}

// entry is the state of one shard.
type entry struct {
	key  Key
	head *head // nil until it is loaded
	// bytes is the memory that is counted for head, and paidRows its rows that have been taken from credit.
	bytes, paidRows int64
	// The next load is for this codec and these columns, by a scan at the timestamp at.
	codec   *mvcc.Codec
	columns []int
	at      schema.Timestamp

	credit   int64
	failures int
	usedAt   time.Time
	hasTask  bool
}

// New returns an empty cache that takes its memory from a store's. The caller closes it.
func New(memory *store.Cache, rows Rows, o Options) *Cache {
	o.FreezeRows, o.GroupRows = cmp.Or(o.FreezeRows, 16<<10), cmp.Or(o.GroupRows, segment.GroupRows)
	c := &Cache{opts: o, rows: rows, memory: memory, shards: map[Key]*entry{}}
	c.share = memory.Share(store.SortedRows, &c.mu, func() { c.makeRoom(0, 0) })
	return c
}

// Close gives all memory back.
func (c *Cache) Close() {
	c.mu.Lock()
	c.isClosed = true
	for _, e := range c.shards {
		c.remove(e)
	}
	c.mu.Unlock()
	c.tasks.Wait()
	c.share.Close()
}

// Query describes a scan of a shard that has changed since it was copied into a segment, or has no copy.
type Query struct {
	Key
	// Codec satisfies Supports. Columns has ordinals of its table, and may have mvcc.RowID or mvcc.Locator.
	Codec   *mvcc.Codec
	Columns []int
	// At is the scan's timestamp, whose barrier it has passed.
	At schema.Timestamp
	// Copied is the shard in the segment that the scan reads, or nil.
	Copied *segment.Shard
	// Without a head, the scan costs as much as loading one row in Waste.
	Waste int64
	// HasLeads says that the scan will pass Wanted.Leads. MayLoad says that it may cause a load.
	HasLeads, MayLoad bool
}

// Read makes v the view of a shard's head, and reports whether there is one that serves the scan.
func (c *Cache) Read(q *Query, v *View) bool {
	e, h := c.visit(q)
	if h == nil {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	hasGrown := h.catchUp()
	state := copies.SeenAt(0, q.At).Head(h.tail, h.floor, h.base, q.Copied)
	if state == copies.Current {
		optimization.SortedRows.Count()
		hasGrown = v.set(h, q.At, q.HasLeads) || hasGrown
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.head != h {
		return state == copies.Current
	}
	switch saved := visitRows + h.rows/q.Waste; state {
	case copies.Current:
		// The bound makes the upkeep end soon after the scans have.
		e.credit, e.usedAt = min(e.credit+saved, 2*h.rows+int64(hurryFactor*c.opts.FreezeRows)), time.Now()
	case copies.Changed:
		c.drop(e)
		return false
	case copies.Absent: // the base may be gone for good
		if e.credit -= saved; e.credit < 0 {
			c.drop(e)
			return false
		}
	case copies.TooNew:
	}
	if hasGrown && c.account(e) && !c.opts.IsEager && (h.isDue(c.opts.FreezeRows) || h.firstClosed() >= 0) {
		c.start(e)
	}
	return state == copies.Current
}

// visit returns the head of a shard if it has the scan's columns. Otherwise it credits the shard with the scan.
func (c *Cache) visit(q *Query) (*entry, *head) {
	c.mu.Lock()
	e := c.shards[q.Key]
	if e != nil && e.head != nil && !e.head.shape.serves(q) && q.MayLoad {
		c.drop(e)
	}
	if e == nil || e.head == nil {
		c.mu.Unlock()
		if !q.MayLoad {
			return nil, nil
		}
		rows := c.rows.CountRows(q.Group, q.Shard)
		c.mu.Lock()
		e = c.credit(q, rows)
	}
	if e != nil && c.opts.IsEager {
		c.mu.Unlock()
		c.work(e)
		c.mu.Lock()
	}
	defer c.mu.Unlock()
	if e == nil || e.head == nil || !e.head.shape.serves(q) {
		return nil, nil
	}
	return e, e.head
}

// credit notes a scan of a shard with so many rows, and begins a load once that is paid for. mu is held.
func (c *Cache) credit(q *Query, rows int64) *entry {
	e := c.shards[q.Key]
	if e == nil {
		if c.isClosed || len(c.shards) == maxShards || !q.Shard.HasTimedRows() {
			return nil
		}
		// Small shards leave half of the entries to the large ones, which gain far more from a head.
		if rows < minRows && (q.Codec.RowID() && !q.HasLeads && !c.opts.IsEager || len(c.shards) >= maxShards/2) {
			return nil
		}
		e = &entry{key: q.Key}
		c.shards[q.Key] = e
	}
	if e.head != nil {
		return e
	}
	if e.codec != q.Codec {
		e.codec, e.columns = q.Codec, nil
	}
	// The columns of earlier scans stay, so that two queries do not replace each other's heads.
	for _, o := range q.Columns {
		e.want(o)
	}
	if q.Copied != nil {
		rows = max(0, rows-int64(q.Copied.Rows))
	}
	e.credit, e.at, e.usedAt = e.credit+visitRows+rows/q.Waste, max(e.at, q.At), time.Now()
	if e.credit >= (rows+loadRows)<<e.failures && !c.opts.IsEager {
		c.start(e)
	}
	return e
}

func (e *entry) want(ordinal int) {
	if !slices.Contains(e.columns, ordinal) {
		e.columns = append(e.columns, ordinal)
	}
}

// start has the work on a shard done in the background. mu is held.
func (c *Cache) start(e *entry) {
	if !e.hasTask && !c.isClosed {
		e.hasTask = true
		c.tasks.Go(func() { c.work(e) })
	}
}

// work loads the head of a shard, or decodes its tail and freezes what is due.
func (c *Cache) work(e *entry) {
	c.working.Lock()
	defer c.working.Unlock()
	c.mu.Lock()
	h, isRemoved := e.head, c.shards[e.key] != e
	c.mu.Unlock()
	var err error
	if h == nil && !isRemoved {
		h, err = c.load(e)
		if errors.Is(err, errNeedsRowIDs) { // the entry wants them now
			h, err = c.load(e)
		}
	}
	if h != nil {
		h.mu.Lock()
		if h.catchUp(); h.isDue(c.opts.FreezeRows) {
			h.addLayer()
		}
		h.mu.Unlock()
		err = h.freeze(c.memory, c.opts.GroupRows)
		h.mu.RLock()
		defer h.mu.RUnlock()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	// An error is not reported, because the scans that read the store instead meet it too.
	if e.hasTask = false; h == nil {
		e.fail()
	} else if e.head == h && (err != nil || h.tail.IsBroken() || c.account(e) && e.credit < 0 && !c.opts.IsEager) {
		c.drop(e)
	}
}

// load gives an entry a head. It returns nil if that fails.
func (c *Cache) load(e *entry) (*head, error) {
	c.mu.Lock()
	h := &head{key: e.key, shape: newShape(e.codec, e.columns), sortLimit: min(c.memory.Limit(store.Sorting), c.share.Limit()/tailsPart)}
	at := e.at
	c.mu.Unlock()
	// The writer calls this with the tail's lock, which must not wait for mu.
	h.tail = copies.NewTail(c.share, c.opts.FreezeRows, func() { go c.noteBacklog(e, h) })
	snap, asOf := c.rows.Follow(e.key.Group, e.key.Shard, h.tail, at)
	if snap == nil {
		return nil, nil
	}
	h.loaded, h.floor, h.unordered = asOf, asOf, asOf
	h.addLayer()
	// reserve counts the memory of the load, which ends early if it would not fit or is not wanted any more.
	reserve := func() error {
		if c.shards[e.key] != e || !c.makeRoom(h.bytes()-e.bytes, yieldAfter) {
			return errNoRoom
		}
		c.hold(e, h.bytes())
		return nil
	}
	err := errors.Join(h.load(snap, func() error {
		err := h.freeze(c.memory, c.opts.GroupRows)
		c.mu.Lock()
		defer c.mu.Unlock()
		return cmp.Or(err, reserve())
	}), snap.Close())
	c.mu.Lock()
	defer c.mu.Unlock()
	if errors.Is(err, errNeedsRowIDs) {
		e.want(mvcc.RowID)
	}
	if err = cmp.Or(err, reserve()); err != nil {
		h.tail.Break()
		c.hold(e, 0)
		return nil, err
	}
	e.head, e.paidRows, e.credit = h, h.rows, int64(c.opts.FreezeRows)+h.rows
	return h, nil
}

// noteBacklog has a long tail decoded before the next scan comes.
func (c *Cache) noteBacklog(e *entry, h *head) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.head == h && !c.opts.IsEager {
		c.start(e)
	}
}

// account charges an entry with what its head has gained. It drops the head, and reports false, if that
// does not fit. mu and the head's mutex are held.
func (c *Cache) account(e *entry) bool {
	h := e.head
	e.credit, e.paidRows = e.credit-(h.rows-e.paidRows), h.rows
	bytes := h.bytes()
	if bytes > e.bytes && !c.makeRoom(bytes-e.bytes, yieldAfter) && e.head == h {
		c.drop(e)
	}
	if e.head == h {
		c.hold(e, bytes)
	}
	return e.head == h
}

func (c *Cache) hold(e *entry, bytes int64) {
	if bytes != e.bytes {
		c.share.Add(bytes - e.bytes)
		e.bytes = bytes
	}
}

// drop discards the head of an entry, and keeps what the next load should know. mu is held.
func (c *Cache) drop(e *entry) {
	h := e.head
	if h == nil {
		return
	}
	h.tail.Break()
	if h.needsRowIDs.Load() {
		e.want(mvcc.RowID)
	}
	// A head begins with less credit than that.
	if e.credit > 2*e.paidRows+2*int64(c.opts.FreezeRows) {
		e.failures = -1
	}
	e.fail()
	e.head = nil
	c.hold(e, 0)
}

func (e *entry) fail() { e.credit, e.failures = 0, min(e.failures+1, maxFailures) }

// remove forgets a shard. mu is held.
func (c *Cache) remove(e *entry) {
	c.drop(e)
	delete(c.shards, e.key)
}

// Forget drops the head of a shard, for example because its segment has all rows now.
func (c *Cache) Forget(key Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.shards[key]; e != nil {
		c.remove(e)
	}
}

// Expire drops the heads that are unused or broken. It is called about once a second.
func (c *Cache) Expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for _, e := range c.shards {
		if idle := now.Sub(e.usedAt); idle > keepFor || e.head == nil && idle > yieldAfter {
			c.remove(e)
		} else if e.head != nil && e.head.tail.IsBroken() {
			c.drop(e)
		}
	}
}

// makeRoom drops the least recently used heads, of those that have been unused for at least idle, until so
// many more bytes fit. It reports whether they do. mu is held.
func (c *Cache) makeRoom(more int64, idle time.Duration) bool {
	for c.share.Bytes()+more > c.share.Limit()-c.share.Limit()/tailsPart {
		var oldest *entry
		for _, e := range c.shards {
			if e.head != nil && (oldest == nil || e.usedAt.Before(oldest.usedAt)) {
				oldest = e
			}
		}
		if oldest == nil || time.Since(oldest.usedAt) < idle {
			return false
		}
		c.drop(oldest)
	}
	return true
}
