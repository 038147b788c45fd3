package mvcc

import (
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/shardcache"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file lets Scanners and Seekers read from the shard cache instead of the store.

// A scan of a cached shard reads firstBatch versions, and then twice as many each time.
const firstBatch, largestBatch = 16, 512

// Cacheable reports whether a table's shards may be kept in the shard cache: it is a regular table
// with a primary key, so its rows are never stored in parts.
func Cacheable(t *schema.Table) bool { return len(t.Key) > 0 && !t.Sliced() }

// cursor is the position of a Scanner, in the store or in a cached shard.
type cursor interface {
	Key() []byte
	ValueAndErr() ([]byte, error)
	Next() bool
	NextPrefix() bool
	Prev() bool
	Error() error
}

// NewCachedScanner is NewScanner, but prefers the cached shards of a view. The caller has passed
// the read barriers, and keeps the versions at its timestamp from being collected. If r is a
// snapshot, the view must have been taken with it.
func NewCachedScanner(r store.Reader, view *shardcache.View, c *Codec, at schema.Timestamp, keys bool) (*Scanner, error) {
	if !Cacheable(c.table) {
		return NewScanner(r, c, at, keys)
	}
	s := &Scanner{codec: c, at: at, keys: keys, header: noHeader, reader: r, view: view}
	s.cached.scanner, s.it = s, &s.cached
	return s, nil
}

// useStore moves the Scanner to the store. If that fails, its range ends with the error.
func (s *Scanner) useStore() bool {
	if s.stored == nil {
		var err error
		if s.stored, err = s.reader.NewIter(&filtered); err != nil {
			s.cached.batch, s.cached.err, s.it, s.valid = nil, err, &s.cached, false
			return false
		}
	}
	s.it = s.stored
	return true
}

// inCache reports whether the current range is read from a cached shard.
func (s *Scanner) inCache() bool { return s.it == &s.cached }

// seekCached begins a range in a cached shard, and reports false if there is none.
func (s *Scanner) seekCached(from, to []byte, backward bool) bool {
	c := &s.cached
	if s.view == nil || !c.rest.Reset(from, to, backward) {
		return false
	}
	if c.shard = s.view.Shard(from); c.shard == nil {
		s.missed(from)
		return false
	}
	s.it, c.size = c, firstBatch
	s.valid = c.refill()
	return true
}

// seekCachedKey is seekCached for one key.
func (s *Scanner) seekCachedKey(key []byte) bool {
	if s.view == nil {
		return false
	}
	shard := s.view.Shard(key)
	if shard == nil {
		s.missed(key)
		return false
	}
	v, ok := shard.Get(key, s.at, s.at)
	if ok {
		c := &s.cached
		c.batch, c.next, c.rest.Done = append(c.batch[:0], v), 0, true
		s.it, s.valid = c, v.TS() != 0
	}
	return ok
}

// missed reports to the cache a seek in the store, and the steps since the previous one.
func (s *Scanner) missed(key []byte) {
	s.reportSteps()
	s.missedShard = append(s.missedShard[:0], key[:keys.RowOffset]...)
	s.view.Missed(key, shardcache.SeekWork)
}

func (s *Scanner) reportSteps() {
	if s.stored == nil || len(s.missedShard) == 0 {
		return
	}
	stats := s.stored.Stats()
	steps := stats.ForwardStepCount[store.InternalIterCall] + stats.ReverseStepCount[store.InternalIterCall]
	if steps-s.reportedSteps >= shardcache.SeekWork {
		s.view.Missed(s.missedShard, steps-s.reportedSteps)
		s.reportedSteps = steps
	}
}

// cachedCursor is a cursor in a cached shard. It has only the version that decides each key.
type cachedCursor struct {
	scanner *Scanner
	shard   *shardcache.Shard
	rest    shardcache.Range // what follows batch
	batch   []shardcache.Version
	next    int // the position in batch
	size    int // of the next batch
	err     error
}

// refill reads the next batch. If the shard can no longer answer, because it was dropped or trimmed,
// the Scanner continues in the store.
func (c *cachedCursor) refill() bool {
	s := c.scanner
	for c.batch, c.next = c.batch[:0], 0; len(c.batch) == 0 && !c.rest.Done; {
		var ok bool
		if c.batch, ok = c.shard.Read(c.batch, &c.rest, s.at, c.size); ok {
			continue
		}
		if !s.useStore() {
			return false
		}
		if s.stored.SetBounds(c.rest.From, c.rest.To); c.rest.Backward {
			return s.stored.Last()
		}
		return s.stored.First()
	}
	c.size = min(2*c.size, largestBatch)
	return len(c.batch) > 0
}

func (c *cachedCursor) Key() []byte                  { return c.batch[c.next].Key() }
func (c *cachedCursor) ValueAndErr() ([]byte, error) { return c.batch[c.next].Value(), nil }
func (c *cachedCursor) NextPrefix() bool             { return c.Next() }
func (c *cachedCursor) Prev() bool                   { return c.Next() }
func (c *cachedCursor) Error() error                 { return c.err }

func (c *cachedCursor) Next() bool {
	c.next++
	return c.next < len(c.batch) || c.refill()
}

// NewCachedSeeker is NewSeeker, but prefers the cached shards of a view, and opens the store only
// when it needs it. It may report no version for a key that was deleted at or before since.
func NewCachedSeeker(r store.Reader, view *shardcache.View, since schema.Timestamp) *Seeker {
	return &Seeker{reader: r, view: view, since: since}
}

// Cached reports whether the last answer came from the shard cache.
func (s *Seeker) Cached() bool { return s.cached }

// Missed tells the cache that the last lookup, if it went to the store, was in a shard that may be cached.
func (s *Seeker) Missed() {
	if !s.cached {
		s.view.Missed(s.key, shardcache.SeekWork)
	}
}

// seekCached looks s.key up in its cached shard. s.cached then says whether there was an answer.
func (s *Seeker) seekCached(at, since schema.Timestamp) (v shardcache.Version) {
	s.cached = false
	if shard := s.view.Shard(s.key); shard != nil {
		v, s.cached = shard.Get(s.key[:len(s.key)-keys.VersionLen], at, since)
	}
	return v
}
