// Package indexbuild makes the passes over a table that build an index, and divides the entries among
// transactions. Package txn encodes and checks the entries, as it does for every write.
//
// While the table is locked, a transaction has a few MiB. The replicas sort such transactions and ingest
// them as files. The entries of an index that is not unique are sorted in longer runs first (sort.go).
// Unique entries are checked as they are made. Shards that have got a position list are left out (skip.go).
package indexbuild

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// Writer takes the rows whose entries are to be written.
type Writer interface {
	// AddRows writes the entries of some stored rows, which come with their derived values. In a concurrent
	// build it skips the rows that have their entry, and those that it cannot lock.
	AddRows(ctx context.Context, b *vector.Batch, locators *vector.Vector, rows []uint16) error
}

// Txn is a transaction that writes entries for a build.
type Txn interface {
	Writer
	// Divert makes AddRows pass the entries to f instead of writing them.
	Divert(f func(group schema.GroupID, shard schema.ShardID, key, value []byte) error)
	// InGroup returns the function that writes such entries in a group.
	InGroup(schema.GroupID) (put func(shard schema.ShardID, key, value []byte) error, _ error)
	Bytes() int64
	Commit(context.Context) error
	// Rollback does nothing after Commit.
	Rollback(context.Context) error
}

// Options describes a build.
type Options struct {
	Session replica.SessionID // 0 for none
	// Table has the new index alone, and Derive is for that index.
	Table  *schema.Table
	Derive indexkey.Derive
	// Concurrent means that others write the table meanwhile.
	Concurrent bool
	// Source has the rows.
	Source read.Scanner
	// Begin starts a transaction, which has to be ended also after an error.
	Begin func(context.Context) (Txn, error)
}

// Builds has the builds of a node. It is safe for concurrent use once its fields are set.
type Builds struct {
	MaxTxnBytes int64
	Admission   *admission.Controller
	Cache       *store.Cache
	// SurvivePanic is deferred in the goroutines of a build. It turns a panic into an error.
	SurvivePanic func(*error)

	mu   sync.Mutex
	list []*Build
}

// Build is the making of one index. Only Progress may be called from other goroutines.
type Build struct {
	Options
	all          *Builds
	rows, passes atomic.Int64
	// isPacked has the shards that need no entries, and skipped the times at which there are no others.
	isPacked map[schema.ShardID]bool
	skipped  []read.TimeRange
}

// Start returns a Build, which the caller ends.
func (all *Builds) Start(o Options) *Build {
	b := &Build{Options: o, all: all}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.list = append(all.list, b)
	return b
}

// End takes the build off the list.
func (b *Build) End() {
	b.all.mu.Lock()
	defer b.all.mu.Unlock()
	b.all.list = slices.DeleteFunc(b.all.list, func(other *Build) bool { return other == b })
}

// List returns the builds that have not ended, the oldest first.
func (all *Builds) List() []*Build {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Clone(all.list)
}

// Has reports whether an index of a storage is being built.
func (all *Builds) Has(storage schema.TableID) bool {
	return slices.ContainsFunc(all.List(), func(b *Build) bool { return b.Table.Storage() == storage })
}

// Progress returns how many rows the current pass has read, and whether a concurrent build is past its first.
func (b *Build) Progress() (rows int64, isValidating bool) {
	return b.rows.Load(), b.Concurrent && b.passes.Load() > 1
}

// WriteIn makes a pass over the table, and gives w the rows whose locators are wanted. nil wants all.
func (b *Build) WriteIn(ctx context.Context, w Writer, isWanted func(locator []byte) bool) error {
	return b.eachBatch(ctx, isWanted, func(batch *vector.Batch) error { return b.add(ctx, w, batch) })
}

// Commit is WriteIn with transactions of its own. After an error some of them may have committed.
func (b *Build) Commit(ctx context.Context, isWanted func(locator []byte) bool) (err error) {
	if !b.Concurrent && !b.Table.Indexes[0].Unique {
		return b.commitSorted(ctx, isWanted)
	}
	var tx Txn // nil between two transactions
	// Entries that need no check are committed while the next batches are being encoded.
	var commits errgroup.Group
	var hasFailed atomic.Bool
	commits.SetLimit(overlappingCommits)
	defer func() {
		if tx != nil {
			err = errors.Join(err, tx.Rollback(ctx))
		}
		err = cmp.Or(err, commits.Wait())
	}()
	commit := func() error {
		ending := tx
		if tx = nil; b.Table.Indexes[0].Unique {
			return b.end(ctx, ending)
		}
		commits.Go(func() (err error) {
			defer b.all.SurvivePanic(&err)
			if err = b.end(ctx, ending); err != nil {
				hasFailed.Store(true)
			}
			return err
		})
		if hasFailed.Load() {
			return commits.Wait()
		}
		return nil
	}
	err = b.eachBatch(ctx, isWanted, func(batch *vector.Batch) (err error) {
		if tx == nil {
			if tx, err = b.Begin(ctx); err != nil {
				return err
			}
		}
		// A concurrent build commits each batch, because writers may be waiting for its rows.
		if err := b.add(ctx, tx, batch); err != nil || !b.Concurrent && tx.Bytes() < b.all.nextTxnBytes() {
			return err
		}
		return commit()
	})
	if err != nil || tx == nil {
		return err
	}
	return commit()
}

// overlappingCommits lets one transaction wait for the log while another is applied.
const overlappingCommits = 2

// end commits a transaction of a pass.
func (b *Build) end(ctx context.Context, tx Txn) error {
	err := b.commitPaced(ctx, tx)
	if b.Concurrent && errors.Is(err, txnerr.ErrConflict) {
		err = nil // the next pass finds these rows again
	}
	return errors.Join(err, tx.Rollback(ctx))
}

// commitPaced commits a transaction when the share allows. Most of a build's work is done by the replicas,
// which the turns of its statement do not cover.
func (b *Build) commitPaced(ctx context.Context, tx Txn) error {
	if b.Concurrent { // the table's writers wait for any other build
		defer b.all.Admission.PaceWrite(ctx, 0, 0)()
	}
	return tx.Commit(ctx)
}

// eachBatch makes a pass. The batches select the wanted rows, and end with the column of locators.
func (b *Build) eachBatch(ctx context.Context, isWanted func(locator []byte) bool, f func(*vector.Batch) error) error {
	b.rows.Store(0)
	b.passes.Add(1)
	var wanted []uint16
	visit := func(batch *vector.Batch) error {
		if b.rows.Add(int64(batch.Len)); isWanted == nil && len(b.isPacked) == 0 {
			return f(batch)
		}
		wanted = wanted[:0]
		for i := range batch.Len {
			locator := batch.Cols[len(batch.Cols)-1].Bytes(i)
			if !b.isPacked[localscan.ShardOfKey(locator)] && (isWanted == nil || isWanted(locator)) {
				wanted = append(wanted, uint16(i))
			}
		}
		if batch.Sel = wanted; len(wanted) == 0 {
			return nil
		}
		return f(batch)
	}
	for _, spec := range b.specs() {
		if err := read.EachBatch(ctx, b.Source, spec, visit); err != nil {
			return err
		}
	}
	return nil
}

func (b *Build) add(ctx context.Context, w Writer, batch *vector.Batch) error {
	rows, locators, err := b.Derive.Split(batch)
	if err != nil {
		return err
	}
	return w.AddRows(ctx, rows, locators, batch.Rows().Selection())
}
