package mvcc

import (
	"errors"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Source has all places in which a node keeps versions and parts. Package rowstore owns it, and tells it of
// every change.
type Source struct {
	dir            *directory.Directory
	segments       *segment.Cache
	empty, deleted gapSet
	live           View
}

// Scheduler runs an optional job for a group, or drops it. It calls begin at a moment when the store has all
// writes of the group, and then finish in the background. It must not block.
type Scheduler func(group schema.GroupID, begin func(), finish func() error)

// NewSource returns the Source of a store. dir is nil if the store has no journals, and schedule may be nil too.
func NewSource(data *store.Store, dir *directory.Directory, schedule Scheduler) *Source {
	s := &Source{
		dir: dir, segments: segment.NewCache(data),
		empty: gapSet{data: data, schedule: schedule}, deleted: gapSet{data: data, schedule: schedule, hasTombstones: true},
	}
	s.live = View{Reader: data.Reader(), source: s}
	return s
}

// Close returns the Source's memory to the store's cache.
func (s *Source) Close() { s.segments.Close() }

// Storing must be called before a version is put under its own key.
func (s *Source) Storing(storeKey []byte) {
	s.empty.cut(storeKey)
	s.deleted.cut(storeKey)
}

// Replaced must be called after the keys in [from, to) have been replaced as a whole.
func (s *Source) Replaced(from, to []byte) {
	s.empty.forget(from, to)
	s.deleted.forget(from, to)
}

// View is a Source as it is now, or a snapshot of it. Rows can be read only through a View, because a
// store.Reader alone lacks those of the directory.
type View struct {
	store.Reader
	source *Source
	// The remaining fields are set in a snapshot.
	snapshot       store.Snapshot
	pin            *directory.Pin
	empty, deleted knownGaps
}

// Live returns the changing state, which is never closed. Its readers must keep their versions from being collected.
func (s *Source) Live() *View { return &s.live }

// Snapshot is store.Mark.NewSnapshot for reading a table (0: all) at a timestamp. The caller has passed the
// read barriers. Afterwards it checks that those versions have not been collected yet.
func (s *Source) Snapshot(mark store.Mark, reads func(schema.GroupID) bool, table schema.TableID, at schema.Timestamp) *View {
	v := &View{source: s}
	if s.empty.data.Cache().Allows(optimization.Gaps) {
		v.empty, v.deleted = s.empty.soFar(), s.deleted.soFar() // before the snapshot; see knownGaps
	}
	v.Reader, v.pin = &v.snapshot, s.dir.Pin(table, at, func() *store.Snapshot {
		v.snapshot = mark.Take(reads)
		return &v.snapshot
	})
	return v
}

// Close releases a snapshot.
func (v *View) Close() error { return errors.Join(v.pin.Close(), v.snapshot.Close()) }

// HeaderVersion serves store.HeaderVersion.
func (v *View) HeaderVersion() uint64 { return v.snapshot.HeaderVersion() }

// Segments returns the node's cache of decoded segments.
func (v *View) Segments() *segment.Cache { return v.source.segments }

func (v *View) directory() directory.Reader { return v.source.dir.NewReader(v.pin) }
