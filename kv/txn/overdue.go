package txn

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// A statement finishes all stored decisions before it takes its snapshot, because it must not see a
// change of the catalog without the rows. That is impossible while a decision's anchor has no
// majority. Such a decision becomes overdue: statements go on without it, but cannot use its tables.

// overdueAfter is how long the statements of a node wait for one decision. It covers an election.
const overdueAfter = 4 * time.Second

var errUndecided = fmt.Errorf("%w: a transaction that changed the schema cannot be finished", ErrNoGroup)

// decisionDeadlines says when decisions become overdue. It has the keys of those that are stored, and
// of those that were new within the last overdueAfter.
type decisionDeadlines struct {
	mu    sync.Mutex
	byKey map[string]time.Time
}

// overdueAt returns when a decision becomes overdue, counted from the first call for its key.
func (db *DB) overdueAt(key string) time.Time {
	d := &db.decisions
	d.mu.Lock()
	defer d.mu.Unlock()
	if at, known := d.byKey[key]; known {
		return at
	}
	if d.byKey == nil {
		d.byKey = map[string]time.Time{}
	}
	now, stored := time.Now(), db.opts.Peers.Registry.View().Decisions()
	maps.DeleteFunc(d.byKey, func(key string, at time.Time) bool {
		return at.Before(now) && !slices.ContainsFunc(stored, func(s live.Decision) bool { return s.Key == key })
	})
	d.byKey[key] = now.Add(overdueAfter)
	return d.byKey[key]
}

// storedDecisions returns the unfinished decisions. They include those of all changes that this
// node's catalog shows.
func (db *DB) storedDecisions(ctx context.Context) ([]live.Decision, error) {
	p := db.opts.Peers
	_, changed := p.Catalog()
	if v := p.Registry.View(); v.Rev() >= changed && len(v.Decisions()) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, learnTimeout, errUndecided)
	defer cancel()
	v, err := p.Registry.WaitRev(ctx, changed)
	if err != nil {
		return nil, err
	}
	return v.Decisions(), p.WaitCatalog(ctx, v.Rev())
}

// FinishDecisions commits the rows of all transactions whose change of the catalog is stored, and
// whose coordinator has not got further. A node that is alone calls it before it takes clients. The
// manager of a cluster calls it regularly, because no statement finishes an overdue decision.
func (db *DB) FinishDecisions(ctx context.Context) error {
	stored, err := db.storedDecisions(ctx)
	if err != nil {
		return err
	}
	var all errgroup.Group // so that one lost anchor does not hold up the other decisions
	for _, d := range stored {
		all.Go(func() error { return db.finishBy(ctx, d, time.Now().Add(learnTimeout)) })
	}
	return all.Wait()
}

// finishBy is finish with a deadline.
func (db *DB) finishBy(ctx context.Context, d live.Decision, deadline time.Time) error {
	if !time.Now().Before(deadline) {
		return errUndecided
	}
	ctx, cancel := context.WithDeadlineCause(ctx, deadline, errUndecided)
	defer cancel()
	if err := db.finish(ctx, d); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// awaitDecisions finishes the stored decisions, and bars the transaction from the tables of the
// overdue ones. The bar lasts until the transaction ends, because a cursor may keep the snapshot.
func (t *Txn) awaitDecisions(ctx context.Context) error {
	stored, err := t.db.storedDecisions(ctx)
	if err != nil {
		return err
	}
	deadlines := make([]time.Time, len(stored))
	for i, d := range stored {
		deadlines[i] = t.db.overdueAt(d.Key) // for all at once, so that the waits do not add up
	}
	for i, d := range stored {
		storages := storagesOf(d)
		if len(storages) == 0 { // an earlier release has stored it, and it may concern any table
			deadlines[i] = time.Now().Add(learnTimeout)
		}
		switch err := t.db.finishBy(ctx, d, deadlines[i]); {
		case err == nil:
		case len(storages) == 0 || time.Now().Before(deadlines[i]):
			return err
		case slices.ContainsFunc(storages, func(id schema.TableID) bool { return t.locks.Has(id, tablelock.RowShare) }):
			return err // DDL locks its table before it takes a snapshot, so the bar would come too late
		default:
			t.barred = append(t.barred, storages...)
			slices.Sort(t.barred)
			t.barred = slices.Compact(t.barred)
		}
	}
	return nil
}

// storagesOf returns the storages that a decision names, or nil if they are unknown.
func storagesOf(d live.Decision) (storages []schema.TableID) {
	fields := strings.Fields(d.Text)
	for _, field := range fields[min(3, len(fields)):] {
		id, err := strconv.ParseUint(field, 10, 32)
		if err != nil {
			return nil
		}
		storages = append(storages, schema.TableID(id))
	}
	return storages
}

// undecidedStorages returns a function that reports whether a stored decision may concern a storage.
func (db *DB) undecidedStorages(ctx context.Context) (_ func(schema.TableID) bool, err error) {
	var stored []live.Decision
	if db.shared() {
		stored, err = db.storedDecisions(ctx)
	}
	return func(id schema.TableID) bool {
		return slices.ContainsFunc(stored, func(d live.Decision) bool {
			named := storagesOf(d)
			return len(named) == 0 || slices.Contains(named, id)
		})
	}, err
}

// isBarred reports whether a storage belongs to a decision that the transaction has found overdue.
func (t *Txn) isBarred(storage schema.TableID) bool { return slices.Contains(t.barred, storage) }

// CheckAllTables returns an error if the transaction is barred from any table. A backup calls it,
// because it also vouches for the tables that it does not read.
func (t *Txn) CheckAllTables() error {
	if len(t.barred) > 0 {
		return errUndecided
	}
	return nil
}
