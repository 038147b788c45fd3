package localscan

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/colscan"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// Env has the stores, caches and thresholds that all scans of a node share.
type Env struct {
	Host    *replica.Host
	Data    *store.Store
	Columns colscan.Env
	// View returns the newest view of the shards.
	View func() *cluster.View
	// Table returns the newest committed descriptor of a storage, or nil.
	Table func(storage schema.TableID) *schema.Table
	// Codec returns the codec of a descriptor.
	Codec func(*schema.Table) (*mvcc.Codec, error)
	// Dropped reports whether a storage has been dropped, and IsIndexDropped whether it has lost an index.
	Dropped        func(schema.TableID) bool
	IsIndexDropped func(storage, index schema.TableID) bool
	// IsFormerAt reports whether a dropped storage has been kept for a read at a timestamp; see CheckTable for past.
	IsFormerAt func(storage schema.TableID, at schema.Timestamp, past bool) bool
	// Shared reports whether groups may be led by other nodes.
	Shared func() bool
	// UnitShards bounds the neighbouring shards in one unit.
	UnitShards int
	// LookupRows is how many packed rows can be scanned in the time of one lookup by key.
	LookupRows int64

	termCounts termCounts
	consumed   packedindex.Consumed
}

// Group returns a group that has a replica here.
func (e *Env) Group(id schema.GroupID) (*replica.Group, error) {
	if g := e.Host.Group(id); g != nil {
		return g, nil
	}
	return nil, txnerr.FromGroup(replica.ErrNotLeader)
}

// CheckTable returns an error if a table cannot be read at a timestamp, as far as this node knows.
// past means that the reader has chosen the timestamp, with AS OF SYSTEM TIME.
func (e *Env) CheckTable(tbl *schema.Table, at schema.Timestamp, past bool) error {
	switch {
	case past && at < tbl.Changed:
		return &read.PastError{Table: tbl, Newer: true}
	case e.Dropped(tbl.Storage()) && !e.IsFormerAt(tbl.Storage(), at, past) || at < tbl.Since:
		// A snapshot may have the rows of some groups only, or of none. A later one will do.
		return txnerr.ErrTableGone
	}
	return nil
}

// Snapshot is the state of the data that one statement reads. No scan keeps it after it has opened,
// so the caller can build it on the stack.
type Snapshot struct {
	Env   *Env
	Owner Owner
	Txn   replica.TxnID
	// At selects the versions, and Present is the timestamp of the read barriers. They differ only
	// for a read of the past.
	At, Present schema.Timestamp
	// View has every shard with rows at that timestamp.
	View *cluster.View
	// Barriers remembers the barriers that the statement has passed.
	Barriers *Barriers
	// Vouched has the leaders that those barriers need not confirm, or is nil.
	Vouched *replica.Vouched
	// Scope is nil, unless this node reads its share of another node's scan.
	Scope *Scope
}

// Owner is the party that a Snapshot belongs to: a transaction's statement, or a request from
// another node.
type Owner interface {
	// OwnWrites returns the uncommitted writes to a table that the statement sees.
	OwnWrites(ctx context.Context, storage schema.TableID) (writebuf.Views, error)
	// Verify fails if the table, the index or their versions may have been removed while a scan
	// opened. index is 0 if the scan uses none. mark is from before the barriers. groups is set only
	// in a cluster.
	Verify(ctx context.Context, tbl *schema.Table, index schema.TableID, mark store.Mark, groups []*replica.Group) error
}

// Scope restricts a scan to the share that its coordinator has given to this node.
type Scope struct {
	// Witnesses has the groups to read.
	Witnesses map[schema.GroupID]replica.Witness
	// Index is the index that the coordinator has decided to use, or 0.
	Index schema.TableID
	// OnlyLocators means that the caller will use OpenLocators, so the scan must keep its index
	// whatever that costs.
	OnlyLocators bool
	// SingleSlices keeps each scan window to one slice.
	SingleSlices bool
}

// only leaves out the shards that are outside the scope. It reuses the slice.
func (sn *Snapshot) only(shards []schema.Shard) []schema.Shard {
	if sn.Scope == nil {
		return shards
	}
	last, wanted := schema.SystemGroup, false
	return slices.DeleteFunc(shards, func(s schema.Shard) bool {
		if s.Group != last {
			_, wanted = sn.Scope.Witnesses[s.Group]
			last = s.Group
		}
		return !wanted
	})
}

func (sn *Snapshot) sendsLocators() bool { return sn.Scope != nil && sn.Scope.OnlyLocators }
