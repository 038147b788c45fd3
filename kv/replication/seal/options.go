package seal

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/head"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// ErrTableGone is returned when a table was dropped or emptied while its segment was being written.
var ErrTableGone = errors.New("seal: the table was dropped or emptied")

// Coordinator is what the sealer needs of the node's transaction coordinator.
type Coordinator interface {
	// Table returns the newest committed descriptor for a storage ID, or nil if there is none.
	Table(storage schema.TableID) *schema.Table
	// Codec returns the codec of a table, which may be shared.
	Codec(t *schema.Table) (*mvcc.Codec, error)
	// View returns the newest known list of shards.
	View() *cluster.View
	// LedGroups returns the groups that this node leads.
	LedGroups() []*replica.Group
	// Horizon returns the timestamp below which no transaction reads a storage.
	Horizon(storage schema.TableID) schema.Timestamp
	// Dropped reports whether a storage was dropped recently.
	Dropped(storage schema.TableID) bool
	// CheckDiskSpace returns an error if the data of a group must not grow.
	CheckDiskSpace(g schema.GroupID) error
	// CompactRows makes this node's store drop the deleted versions and parts of a storage, and with
	// withEntries also its deleted index entries.
	CompactRows(ctx context.Context, storage schema.TableID, withEntries bool) error
	// BeginRead begins a read of a storage in a group at a new timestamp. The caller calls its End.
	BeginRead(ctx context.Context, g schema.GroupID, storage schema.TableID) (*Read, error)
}

// Read is a read-only transaction on one group.
type Read struct {
	// Snapshot has every commit of the group at or below Timestamp.
	Snapshot  *mvcc.View
	Timestamp schema.Timestamp
	// Horizon is a timestamp below which no transaction reads the storage. Rows that are committed later have
	// higher row IDs than all rows committed up to it.
	Horizon schema.Timestamp
	// Emptied reports whether a storage may have been dropped or truncated since the read began.
	Emptied func(storage schema.TableID) bool
	// End closes the snapshot and ends the transaction.
	End func() error
}

// Options configures a Sealer. There are no defaults.
type Options struct {
	Data *store.Store
	// Background runs the background work. It may be nil.
	Background *background.Registry
	// Quiet is how long a shard must be unchanged to count as idle. If it is negative, nothing runs
	// in the background.
	Quiet time.Duration
	// PackRows is the fewest rows of a shard that are packed into parts. Below 1, none are.
	PackRows int
	// HotWrites is how many versions a shard of a sorted table receives before its older rows are
	// packed although it is not idle. A part counts as replica.PartWrites versions.
	HotWrites int
	// Heads is told which shards need their heads no more. It may be nil.
	Heads *head.Cache
	// SegmentRows is the fewest rows of a slice group that get a segment.
	SegmentRows int64
	// AddRows is the fewest rows of new shards for which a segment is rewritten.
	AddRows int64
	// GroupRows is the number of rows in a row group of a segment.
	GroupRows int
	// CompactRows is the fewest released rows of a table for which the store is compacted.
	CompactRows int64
	// NewestTimestamp returns the newest timestamp that the node has seen. It may be nil.
	NewestTimestamp func() schema.Timestamp
	// IsTracked reports whether background packing leaves a table's versions for layout.TrackedHistory. It may be nil.
	IsTracked func(storage schema.TableID) bool
}

// Status is what a Sealer remembers between passes.
type Status struct {
	// Settled has, for each group, the applied index at which the sealer last had nothing to do.
	Settled map[schema.GroupID]uint64
	// Failed has the current retry delay of each segment that could not be written.
	Failed map[segment.ID]time.Duration
	// CachedHeaders is the number of slice groups whose segment header, or lack of one, is cached.
	CachedHeaders int
}

// Status returns a copy of the sealer's state. It waits for a running pass.
func (s *Sealer) Status() Status {
	s.turn.Lock(context.Background())
	defer s.turn.Unlock()
	status := Status{Settled: maps.Clone(s.settled), Failed: map[segment.ID]time.Duration{}, CachedHeaders: len(s.headers)}
	for id, f := range s.failed {
		status.Failed[id] = f.wait
	}
	return status
}
