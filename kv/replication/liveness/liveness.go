// Package liveness keeps groups safe from coordinators that have died, or that are wrongly believed
// to have died. It provides the hooks of replica.Options, and the replica.Guard.
//
// Two rules make a wrong belief harmless:
//
//   - A node announces the revision of a death to the timestamp oracle before it acts on that death,
//     for instance by releasing the dead coordinator's row locks.
//   - A commit is refused if its coordinator is dead at the revision that came with its commit
//     timestamp.
//
// So a transaction either had its commit timestamp before anybody took its locks away, or it never
// commits.
package liveness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	methodEnded = "coordinator.ended"
	// askTimeout bounds the wait for a coordinator. One that is silent is asked at the next sweep.
	askTimeout = time.Second
	// confirmTimeout bounds the confirmation of locks, during which readers of the anchor wait.
	confirmTimeout = 2 * time.Second
)

// Registry is the part of *live.Registry that this package reads.
type Registry interface {
	View() *live.View
	WaitRev(ctx context.Context, rev int64) (*live.View, error)
}

// Options configures a Judge. All fields are required.
type Options struct {
	Registry Registry
	Router   *route.Router
	// Announce is that of the timestamp oracle.
	Announce func(ctx context.Context, rev int64) error
	// CheckTables returns replica.ErrSchemaChanged if, at the revision or a later one, a table is
	// gone or has another version.
	CheckTables func(ctx context.Context, rev int64, tables []replica.TableVersion) error
	// Metadata returns the revision of the catalog's last change, and the shards, as of a revision or a
	// later one.
	Metadata func(ctx context.Context, rev int64) (definitions int64, shards *cluster.View, err error)
	// IsOutdated, unless nil, is cluster.View.IsOutdated. The coordinators of such nodes count as dead.
	IsOutdated func(schema.NodeID) bool
}

// Judge decides for the groups of one node which transactions can no longer commit. It is safe for
// concurrent use.
type Judge struct {
	opts Options
	// announced is the newest view whose deaths the oracle knows; nil before the first Update.
	announced atomic.Pointer[live.View]
}

var _ replica.Guard = (*Judge)(nil)

// New returns a Judge that considers no coordinator dead before its first Update.
func New(o Options) *Judge { return &Judge{opts: o} }

// Update takes notice of the deaths so far, and reports whether there were new ones. One goroutine
// calls it whenever the registry has changed.
func (j *Judge) Update(ctx context.Context) (died bool, err error) {
	old, v := j.announced.Load(), j.opts.Registry.View()
	if old != nil && old.ChangedRev() == v.ChangedRev() {
		return false, nil
	}
	if err := j.opts.Announce(ctx, v.ChangedRev()); err != nil {
		return false, err
	}
	j.announced.Store(v)
	return old == nil || slices.ContainsFunc(old.Coordinators(), v.Dead), nil
}

// Gone implements replica.Options.Gone.
func (j *Judge) Gone(c live.Coordinator) bool {
	v := j.announced.Load()
	return v != nil && v.Dead(c)
}

func coordinatorOf(txn replica.TxnID) live.Coordinator {
	return live.Coordinator{Node: txn.Node(), Epoch: txn.Epoch()}
}

// decided reports whether a transaction has committed together with a change of the catalog.
func decided(v *live.View, txn replica.TxnID) bool {
	return slices.ContainsFunc(v.Decisions(), func(d live.Decision) bool {
		return live.DecisionKey(d.Text) == live.DecisionKey(txn.String())
	})
}

// Committed implements replica.Options.Committed. A decision is stored only while its coordinator
// lives and the transaction is open, so a view that shows the end of either has the decision. It is
// deleted only after the anchor has recorded the commit.
func (j *Judge) Committed(_ context.Context, txn replica.TxnID) (bool, error) {
	return decided(j.opts.Registry.View(), txn), nil
}

// Check implements replica.Guard.
func (j *Judge) Check(ctx context.Context, rev int64, txn replica.TxnID, tables []replica.TableVersion, held []replica.HeldLocks) error {
	v := j.opts.Registry.View()
	if v.Rev() < rev {
		// A node that is cut off from the metadata must not keep readers waiting for ever.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, route.RetryFor, errBehind)
		defer cancel()
		var err error
		if v, err = j.opts.Registry.WaitRev(ctx, rev); err != nil {
			return err
		}
	}
	switch {
	case v.Banned(j.opts.Router.Self()):
		return fmt.Errorf("%w: the cluster has given up the node that leads its group", replica.ErrAborted)
	case decided(v, txn):
		return nil // its commit point has passed
	case j.opts.IsOutdated != nil && j.opts.IsOutdated(txn.Node()):
		return fmt.Errorf("%w: its coordinator, node %d, runs a release that is too old", replica.ErrAborted, txn.Node())
	case v.Dead(coordinatorOf(txn)):
		return fmt.Errorf("%w: its coordinator, node %d, has been declared dead", replica.ErrAborted, txn.Node())
	}
	if len(tables) > 0 {
		if err := j.opts.CheckTables(ctx, rev, tables); err != nil {
			return err
		}
	}
	if len(held) == 0 {
		return nil
	}
	return Confirm(ctx, j.opts.Router, held)
}

// CheckBasis implements replica.Guard.
func (j *Judge) CheckBasis(ctx context.Context, rev int64, b *replica.Basis) error {
	definitions, shards, err := j.opts.Metadata(ctx, rev)
	if err == nil && !IsCurrent(b, definitions, shards) {
		err = replica.ErrSchemaChanged
	}
	return err
}

// CheckReferences implements replica.Guard.
func (j *Judge) CheckReferences(ctx context.Context, locators [][]byte, ts schema.Timestamp) []bool {
	return j.opts.Router.CheckReferences(ctx, locators, ts)
}

// IsCurrent reports whether a statement's basis agrees with the given metadata. It may return false
// for a change that the statement has seen.
func IsCurrent(b *replica.Basis, definitions int64, shards *cluster.View) bool {
	changed := func(id schema.TableID) bool { return shards.TableShardsRev(id) > b.ShardsAt }
	return definitions == b.Definitions && !slices.ContainsFunc(b.Storages, changed)
}

var errBehind = fmt.Errorf("%w: the leader's metadata is out of date", replica.ErrAborted)

// Confirm returns nil if all the locks were still valid when it was called, and otherwise an error
// that wraps replica.ErrLocksLost.
func Confirm(ctx context.Context, router *route.Router, held []replica.HeldLocks) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	groups := make([]*route.Group, len(held))
	for i, h := range held {
		groups[i] = router.Group(h.Group)
	}
	err := route.ForEach(ctx, groups, func(ctx context.Context, i int) error { return groups[i].Holds(ctx, held[i].Term) })
	if err != nil && !errors.Is(err, replica.ErrLocksLost) {
		// Keep only the text: the caller must not take another group's failure for its own.
		err = fmt.Errorf("%w: %s", replica.ErrLocksLost, err.Error())
	}
	return err
}

// Ended implements replica.Options.Ended by asking each transaction's coordinator.
func (j *Judge) Ended(ctx context.Context, txns []replica.TxnID) (ended []replica.TxnID) {
	byCoordinator := map[live.Coordinator][]replica.TxnID{}
	for _, txn := range txns {
		byCoordinator[coordinatorOf(txn)] = append(byCoordinator[coordinatorOf(txn)], txn)
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	for c, txns := range byCoordinator {
		all.Go(func() {
			some := j.ask(ctx, c, txns)
			mu.Lock()
			defer mu.Unlock()
			ended = append(ended, some...)
		})
	}
	all.Wait()
	return ended
}

func (j *Judge) ask(ctx context.Context, c live.Coordinator, txns []replica.TxnID) []replica.TxnID {
	var w wire.Writer
	writeTxns(&w, txns)
	response, err := j.opts.Router.Network().Call(ctx, c.Node, methodEnded, w.B)
	r := wire.NewReader(response)
	rev, ended := r.Int(), readTxns(r)
	if err != nil || r.Done() != nil {
		return nil
	}
	// Committed needs every decision that the coordinator has stored.
	if _, err := j.opts.Registry.WaitRev(ctx, rev); err != nil {
		return nil
	}
	return ended
}

// ServeEnded answers the question of Ended for a coordinator, until remove is called. isOpen tells
// whether one of its transactions may still use its locks or commit. revision returns a revision
// that has all decisions of the transactions that have ended.
func ServeEnded(mux *wire.Mux, c live.Coordinator, isOpen func(replica.TxnID) bool, revision func() int64) (remove func()) {
	return mux.Handle(methodEnded, func(_ context.Context, request []byte) ([]byte, error) {
		r := wire.NewReader(request)
		// An earlier coordinator of this node may end only by the rule for deaths.
		ended := slices.DeleteFunc(readTxns(r), func(txn replica.TxnID) bool { return coordinatorOf(txn) != c || isOpen(txn) })
		var w wire.Writer
		w.Int(revision())
		writeTxns(&w, ended)
		return w.B, r.Done()
	})
}

func writeTxns(w *wire.Writer, txns []replica.TxnID) {
	wire.WriteList(w, txns, func(txn replica.TxnID) { w.Raw(txn[:]) })
}

func readTxns(r *wire.Reader) []replica.TxnID {
	return wire.ReadList(r, func() replica.TxnID { return route.ReadTxnID(r) })
}
