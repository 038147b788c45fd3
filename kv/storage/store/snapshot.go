package store

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dejaq/fasti/meta/schema"
)

// ErrReplaced is returned to a reader when the keys of a group that it reads were replaced by an
// Import or removed by Clear.
var ErrReplaced = errors.New("store: a part was replaced after the snapshot was taken")

// replacements records when the keys of each group were last replaced. Pebble removes an excised
// range from open snapshots too, so without this record their readers would silently lose rows.
// A value is never modified after it is published.
type replacements struct {
	count  uint64                    // of all replacements since the store was opened
	latest map[schema.GroupID]uint64 // count after the group's last replacement
}

// replace runs f, which replaces the keys in [from, to) of one group.
func (s *Store) replace(from, to []byte, f func() error) error {
	group := binary.BigEndian.Uint32(from)
	if last := binary.BigEndian.Uint32(to); last != group && (last != group+1 || len(to) > 5) {
		return errors.New("store: a replaced range must lie within one group")
	}
	return s.replaceGroups(GroupRange{schema.GroupID(group), schema.GroupID(group)}, f)
}

// replaceGroups is replace for keys of several groups.
func (s *Store) replaceGroups(groups GroupRange, f func() error) error {
	s.writes.RLock()
	defer s.writes.RUnlock()
	s.installing.Lock()
	defer s.installing.Unlock()
	// Publish the record first, so that a reader who sees any effect of f also sees the record.
	old := s.replaced.Load()
	next := &replacements{count: old.count + 1, latest: maps.Clone(old.latest)}
	for id := groups.First; id <= groups.Last; id++ {
		next.latest[id] = next.count
	}
	s.replaced.Store(next)
	return s.headers.count(f)
}

// Mark is a point in time from which a reader can detect that the keys of a group were replaced.
// Take it before the read barriers: a replica can be removed between a barrier and the read.
type Mark struct {
	s     *Store
	count uint64
}

// Mark returns the present point in time. It costs one atomic load.
func (s *Store) Mark() Mark { return Mark{s, s.replaced.Load().count} }

// Check returns ErrReplaced if a group for which reads returns true has been replaced since the
// mark. A nil reads selects all groups. Call it after reading from the live store. It calls reads
// only after a replacement, so reads may be slow.
func (m Mark) Check(reads func(schema.GroupID) bool) error {
	r := m.s.replaced.Load()
	if r.count == m.count {
		return nil
	}
	for g, count := range r.latest {
		if count > m.count && (reads == nil || reads(g)) {
			return ErrReplaced
		}
	}
	return nil
}

// NewSnapshot returns the present state for reading the groups for which reads returns true. The
// snapshot fails as Check does. reads must be safe for concurrent use.
func (m Mark) NewSnapshot(reads func(schema.GroupID) bool) *Snapshot { return new(m.Take(reads)) }

// Take is NewSnapshot without the allocation.
func (m Mark) Take(reads func(schema.GroupID) bool) Snapshot {
	m.s.installing.RLock()
	defer m.s.installing.RUnlock()
	s := Snapshot{mark: m, reads: reads}
	s.headerVersion = m.s.headers.versionDuring(func() { s.snap = m.s.snapshots.take(m.s.db) })
	return s
}

// Snapshot is the state of a store when it was taken. It returns ErrReplaced once a group that it
// reads has been replaced. Iterators that it has returned before are unaffected.
type Snapshot struct {
	mark  Mark
	reads func(schema.GroupID) bool
	snap  *pebble.Snapshot

	headerVersion uint64
}

// Renew returns a snapshot of the present state, which fails whenever s would.
func (s *Snapshot) Renew() *Snapshot { return s.mark.NewSnapshot(s.reads) }

// NewLiveIter returns an iterator over the present state. It fails whenever NewIter would.
func (s *Snapshot) NewLiveIter(o *IterOptions) (*Iterator, error) {
	return s.checked(s.mark.s.NewIter(o))
}

var _ Reader = (*Snapshot)(nil)

// NewSnapshot returns the present state for reading all groups. The caller closes it soon,
// because it keeps deleted keys from being reclaimed.
func (s *Store) NewSnapshot() *Snapshot { return s.Mark().NewSnapshot(nil) }

// Get is that of Store.
func (s *Snapshot) Get(key []byte) ([]byte, io.Closer, error) {
	v, c, err := s.snap.Get(key)
	if e := s.mark.Check(s.reads); e != nil {
		if err == nil {
			e = errors.Join(e, c.Close())
		}
		return nil, nil, e
	}
	return v, c, err
}

// NewIter returns an iterator over the snapshot. The caller closes it before.
func (s *Snapshot) NewIter(o *IterOptions) (*Iterator, error) {
	return s.NewIterWithContext(context.Background(), o)
}

// NewIterWithContext is NewIter, with a context for the reads that the iterator does.
func (s *Snapshot) NewIterWithContext(ctx context.Context, o *IterOptions) (*Iterator, error) {
	return s.checked(s.snap.NewIterWithContext(ctx, s.mark.s.withUsefulFilters(o)))
}

// checked returns a new iterator, unless one of the snapshot's groups has been replaced.
func (s *Snapshot) checked(it *Iterator, err error) (*Iterator, error) {
	if err != nil {
		return nil, err
	}
	if err := s.mark.Check(s.reads); err != nil {
		return nil, errors.Join(err, it.Close())
	}
	return it, nil
}

// Close releases the snapshot.
func (s *Snapshot) Close() error { return s.mark.s.snapshots.release(s.snap) }

// openSnapshots lists Pebble's snapshots, so that exciseIfEmpty can check what they see.
type openSnapshots struct {
	mu   sync.Mutex
	open map[*pebble.Snapshot]struct{}
	// lingering is a released snapshot that stays open for lingerTime, or nil. Pebble looks through all
	// files for a compaction whenever its oldest snapshot is closed, which would be after every statement.
	lingering *pebble.Snapshot
}

const lingerTime = 20 * time.Millisecond

func (o *openSnapshots) take(db *pebble.DB) *pebble.Snapshot {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open == nil {
		o.open = map[*pebble.Snapshot]struct{}{}
	}
	snapshot := db.NewSnapshot()
	o.open[snapshot] = struct{}{}
	return snapshot
}

func (o *openSnapshots) release(snapshot *pebble.Snapshot) error {
	o.mu.Lock()
	delete(o.open, snapshot)
	lingers := o.lingering == nil
	if lingers {
		o.lingering = snapshot
		time.AfterFunc(lingerTime, o.closeLingering)
	}
	o.mu.Unlock()
	if lingers {
		return nil
	}
	return snapshot.Close()
}

// closeLingering is also called before a flush or compaction that is meant to drop deleted keys.
func (o *openSnapshots) closeLingering() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.lingering != nil {
		_ = o.lingering.Close() // it never fails
		o.lingering = nil
	}
}
