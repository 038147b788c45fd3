package txn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

// An XID is the number by which SQL knows a transaction, as pg_current_xact_id returns it. It is made from a
// timestamp, and only a transaction that asks for one gets it. Each coordinator lists the XIDs of its
// own transactions. A statement at timestamp R asks all coordinators for the XIDs up to that of R that had
// not committed at R. Every other such XID has aborted, or the statement sees its writes.
//
// A transaction that writes without asking is listed under a placeholder (xid_placeholder.go).
//
// Consumers of change feeds drop a transaction whose 32-bit ID precedes their snapshot, modulo 2^32. The low
// 32 bits of timestamps wrap every 16 seconds. So an XID is spaced: it has two zero bits above its low 30 bits.
// A feed's IDs lie between XIDLowLimit and twice that, and therefore follow every snapshot.

const (
	// XIDLowLimit is above the low 32 bits of every spaced XID.
	XIDLowLimit = 1 << 30

	methodRunning = "coordinator.running"
	// maxCommittedXIDs bounds the committed XIDs that a node remembers for older snapshots.
	maxCommittedXIDs = 1 << 18
	// runningTimeout is how long a silent coordinator is asked. It is declared dead before that.
	runningTimeout = 2 * live.LeaseTTL
)

// XID is an assigned transaction ID. Its owner passes it to Committer.Carry, or calls Release.
type XID struct {
	db *DB
	// assigned is closed when the oracle has answered. id stays 0 if it has failed. A placeholder has no channel.
	assigned chan struct{}
	id       schema.Timestamp
	// next is another XID that the same Txn carries.
	next *XID
}

// xids lists the XIDs of one coordinator.
type xids struct {
	mu      sync.Mutex
	running map[*XID]struct{}
	// committed has the transactions that committed above the horizon. It is pruned at the length pruneAt.
	committed []committedXID
	pruneAt   int
	// forgotten is the newest commit timestamp that has been dropped from committed.
	forgotten schema.Timestamp
	// described is the newest snapshot for which the XIDs were listed.
	described schema.Timestamp
	// placeholders stands for the committed transactions that had one.
	placeholders []committedXID
}

// SpacedXID returns the spaced XID of a timestamp.
func SpacedXID(ts schema.Timestamp) schema.Timestamp { return ts/XIDLowLimit<<32 | ts%XIDLowLimit }

type committedXID struct{ id, at schema.Timestamp }

// NewXID assigns a transaction ID, which is above all that were assigned before on any node.
func (db *DB) NewXID(ctx context.Context) (*XID, error) {
	// The XID is listed before it has its number, so that no later snapshot can miss it.
	x, l := &XID{db: db, assigned: make(chan struct{})}, &db.xids
	l.mu.Lock()
	l.add(x)
	l.mu.Unlock()
	defer close(x.assigned)
	id, err := db.Now(ctx)
	if err != nil {
		x.Release()
		return nil, err
	}
	x.id = SpacedXID(id)
	return x, nil
}

// add lists a running transaction. The caller holds mu.
func (l *xids) add(x *XID) {
	if l.running == nil {
		l.running = map[*XID]struct{}{}
	}
	l.running[x] = struct{}{}
}

// ID returns the number.
func (x *XID) ID() uint64 { return uint64(x.id) }

// Release ends the XID of a transaction that commits no rows.
func (x *XID) Release() { x.end(0) }

// Carry makes the transaction end an XID when it ends itself.
func (cm *Committer) Carry(x *XID) {
	if cm.txn.done {
		x.Release()
		return
	}
	x.next, cm.xid = cm.xid, x
}

// end notes that the transaction has committed its rows at a timestamp, or none if that is 0.
func (x *XID) end(committed schema.Timestamp) {
	l := &x.db.xids
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.running, x)
	if committed == 0 {
		return
	}
	if x.assigned == nil {
		l.placeholders = addPlaceholder(l.placeholders, committedXID{x.id, committed})
		return
	}
	l.committed = append(l.committed, committedXID{x.id, committed})
	if len(l.committed) < l.pruneAt {
		return
	}
	// If an old snapshot holds the horizon back, the list still drops its older half.
	horizon, excess := x.db.horizon(), len(l.committed)-maxCommittedXIDs/2
	l.committed = slices.DeleteFunc(l.committed, func(c committedXID) bool {
		excess--
		drop := c.at <= horizon || excess >= 0
		if drop {
			l.forgotten = max(l.forgotten, c.at)
		}
		return drop
	})
	l.pruneAt = max(64, 2*len(l.committed))
}

// runningHere returns the XIDs of this coordinator that are at most that of a timestamp, and had not committed at it.
func (db *DB) runningHere(ctx context.Context, at schema.Timestamp) (ids []schema.Timestamp, err error) {
	l, last := &db.xids, SpacedXID(at)
	l.mu.Lock()
	l.described = max(l.described, at)
	running, forgotten := slices.Collect(maps.Keys(l.running)), l.forgotten
	for _, list := range [][]committedXID{l.committed, l.placeholders} {
		for _, c := range list {
			if c.id <= last && at < c.at {
				ids = append(ids, c.id)
			}
		}
	}
	l.mu.Unlock()
	if at < forgotten {
		return nil, replica.ErrTooOld
	}
	for _, x := range running {
		if x.assigned != nil {
			select {
			case <-x.assigned:
			case <-ctx.Done():
				return nil, context.Cause(ctx)
			}
		}
		if x.id != 0 && x.id <= last {
			ids = append(ids, x.id)
		}
	}
	return ids, nil
}

// StatementSnapshot identifies the snapshot of a statement. A cursor keeps it while later statements run.
type StatementSnapshot struct {
	db           *DB
	at           schema.Timestamp
	coordinators *live.View
}

// OfStatement returns the current statement's snapshot, or the zero value before the first.
func (sn *Snapshot) OfStatement() StatementSnapshot {
	if sn.present == 0 {
		return StatementSnapshot{}
	}
	return StatementSnapshot{sn.txn.db, sn.present, sn.coordinators}
}

// RunningXIDs describes the snapshot in terms of XIDs. The statement sees the
// writes of every committed transaction whose XID is below next and not in running, which is sorted.
// A transaction that is just committing may be listed although the statement sees it.
//
// It returns ErrLost if a coordinator has died since the snapshot, because only that coordinator
// knew when its transactions committed.
func (s StatementSnapshot) RunningXIDs(ctx context.Context) (running []schema.Timestamp, next schema.Timestamp, err error) {
	db, at := s.db, s.at
	nodes := []live.Coordinator{db.self()}
	if db.shared() {
		for _, v := range []*live.View{s.coordinators, db.opts.Peers.Registry.View()} {
			if v != nil {
				nodes = append(nodes, slices.DeleteFunc(slices.Clone(v.Coordinators()), func(c live.Coordinator) bool { return slices.Contains(nodes, c) })...)
			}
		}
	}
	lists := make([][]schema.Timestamp, len(nodes))
	err = remotescan.InParallel(ctx, len(nodes), func(ctx context.Context, i int) (err error) {
		if i == 0 {
			lists[i], err = db.runningHere(ctx, at)
		} else {
			lists[i], err = db.askRunning(ctx, nodes[i], at)
		}
		return err
	})
	running = slices.Concat(lists...)
	slices.Sort(running)
	return slices.Compact(running), SpacedXID(at + 1), err
}

// noteCoordinators returns a view of the registry that lacks only coordinators which cannot commit
// above a timestamp that came with rev, and those which began later. earlier is such a view from
// before the timestamp.
func (db *DB) noteCoordinators(earlier *live.View, rev int64) *live.View {
	v := db.opts.Peers.Registry.View()
	if v.ChangedRev() > rev {
		return earlier // v may show a death that the timestamp precedes
	}
	if v != earlier {
		db.peers.coordinators.Store(v)
	}
	return v
}

// askRunning is runningHere at another coordinator.
func (db *DB) askRunning(ctx context.Context, c live.Coordinator, at schema.Timestamp) ([]schema.Timestamp, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, runningTimeout, fmt.Errorf("%w: node %d does not answer", ErrNoGroup, c.Node))
	defer cancel()
	var w wire.Writer
	w.Uint(c.Epoch)
	w.Uint(uint64(at))
	w.Bool(true) // asks a node of level 15 for spaced XIDs
	for !db.opts.Peers.Registry.View().Dead(c) {
		attempt, cancel := context.WithTimeout(ctx, route.RetryFor)
		response, err := db.Network().Call(attempt, c.Node, methodRunning, w.B)
		cancel()
		if err == nil {
			r := wire.NewReader(response)
			return wire.ReadList(r, func() schema.Timestamp { return route.ReadTimestamp(r) }), r.Done()
		}
		if err = Errors().Decode(err); errors.Is(err, replica.ErrTooOld) {
			return nil, err
		}
		if err := tick.Sleep(ctx, learnPause); err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("%w: node %d has stopped since the snapshot was taken", ErrLost, c.Node)
}

func (db *DB) serveRunning(ctx context.Context, request []byte) ([]byte, error) {
	r := wire.NewReader(request)
	epoch, at := r.Uint(), route.ReadTimestamp(r)
	r.Bool() // see askRunning
	if err := r.Done(); err != nil {
		return nil, err
	}
	if epoch != db.opts.Epoch {
		return nil, Errors().Encode(ErrClosed)
	}
	ids, err := db.runningHere(ctx, at)
	if err != nil {
		return nil, Errors().Encode(err)
	}
	var w wire.Writer
	wire.WriteList(&w, ids, func(id schema.Timestamp) { w.Uint(uint64(id)) })
	return w.B, nil
}
