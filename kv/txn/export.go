package txn

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// An exported snapshot is a read timestamp whose versions the exporter's node keeps. A node's
// horizon only rises, so another node cannot take over that duty. An importer on another node
// therefore holds a lease at the exporter's node, and renews it until it ends. If that node is lost,
// the safepoint passes the snapshot, and the importer's reads fail with replica.ErrTooOld.

const (
	methodLease = "coordinator.snapshot-lease"
	// leaseFor is how long a snapshot is kept for an importer that has fallen silent.
	leaseFor, renewEvery = time.Minute, 5 * time.Second
	// MaxExports is how many different snapshots a transaction may export.
	MaxExports = 1024
)

var (
	// ErrNoSnapshot means that a name is not that of a snapshot which an open transaction has exported.
	ErrNoSnapshot = errors.New("txn: no such exported snapshot")
	// ErrTooManyExports means that a transaction has exported MaxExports snapshots already.
	ErrTooManyExports = errors.New("txn: too many exported snapshots")
)

// exports holds the snapshots that this node keeps for other transactions. A pin is a Txn that
// does nothing but hold a timestamp in DB.readers.
type exports struct {
	mu     sync.Mutex
	pins   map[replica.TxnID]map[schema.Timestamp]*Txn // by exporter
	leases map[replica.TxnID]*snapshotLease            // by importer
}

type snapshotLease struct {
	pin    *Txn
	expiry *time.Timer
}

// snapshotName identifies an exported snapshot.
type snapshotName struct {
	exporter replica.TxnID
	at       schema.Timestamp
}

func (n snapshotName) String() string { return fmt.Sprintf("%X-%X", n.exporter[:], uint64(n.at)) }

func parseSnapshotName(text string) (n snapshotName, ok bool) {
	first, second, _ := strings.Cut(text, "-")
	id, err := hex.DecodeString(first)
	at, err2 := strconv.ParseUint(second, 16, 64)
	if err != nil || err2 != nil || len(id) != len(n.exporter) {
		return n, false
	}
	return snapshotName{replica.TxnID(id), schema.Timestamp(at)}, true
}

// Export returns a name under which transactions of all nodes can import the current
// statement's snapshot, until this transaction ends. The workers of a statement may call it
// concurrently. The transaction must not read the past.
func (sn *Snapshot) Export() (string, error) {
	t := sn.txn
	e := &t.db.exports
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.pins == nil {
		e.pins = map[replica.TxnID]map[schema.Timestamp]*Txn{}
	}
	if !sn.exported {
		sn.exported, e.pins[t.id] = true, map[schema.Timestamp]*Txn{}
	}
	if pins := e.pins[t.id]; pins[sn.readTS] == nil {
		if len(pins) == MaxExports {
			return "", ErrTooManyExports
		}
		// Under ReadCommitted the transaction's own hold moves on with its next statement.
		pins[sn.readTS] = new(Txn)
		t.db.readers.pin(pins[sn.readTS], t)
	}
	return snapshotName{t.id, sn.readTS}.String(), nil
}

// Import makes all statements of the transaction read an exported snapshot. The transaction
// must keep its snapshot, and must not have written.
func (sn *Snapshot) Import(ctx context.Context, text string) error {
	t := sn.txn
	if err := t.usable(); err != nil {
		return err
	}
	name, ok := parseSnapshotName(text)
	if !ok {
		return ErrNoSnapshot
	}
	// The view of a later timestamp has all shards of the snapshot.
	_, view, err := sn.take(ctx, nil)
	if err != nil {
		return err
	}
	// Only the exporter's node can keep the versions. Another node has to ask it for a lease.
	if node := (live.Coordinator{Node: name.exporter.Node(), Epoch: name.exporter.Epoch()}); node == t.db.self() {
		ok = t.db.pinExported(t, name)
	} else if ok = t.db.shared() && slices.Contains(t.db.opts.Peers.Registry.View().Coordinators(), node); ok {
		if ok, err = sn.lease(ctx, name); err != nil {
			return err
		}
	}
	if !ok {
		t.doomed = ErrNoSnapshot // take has given up an earlier snapshot
		return ErrNoSnapshot
	}
	sn.readTS, sn.present, sn.readsSince = name.at, name.at, name.at
	sn.view, sn.moment = view, t.db.Leaders.Emptied.Now()
	clear(sn.barriers)
	return nil
}

// pinExported makes holder keep the versions of an exported snapshot, and reports whether it exists.
func (db *DB) pinExported(holder *Txn, name snapshotName) bool {
	db.exports.mu.Lock()
	defer db.exports.mu.Unlock()
	pin := db.exports.pins[name.exporter][name.at]
	if pin != nil {
		db.readers.pin(holder, pin)
	}
	return pin != nil
}

// lease takes a lease at the exporter's node, and keeps it until the transaction ends.
func (sn *Snapshot) lease(ctx context.Context, name snapshotName) (exists bool, err error) {
	db, importer := sn.txn.db, sn.txn.id
	call := func(ctx context.Context, keep bool) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, route.RetryFor)
		defer cancel()
		var w wire.Writer
		w.Raw(importer[:])
		w.Raw(name.exporter[:])
		w.Uint(uint64(name.at))
		w.Bool(keep)
		response, err := db.Network().Call(ctx, name.exporter.Node(), methodLease, w.B)
		if err != nil {
			return false, fmt.Errorf("%w: the node that exported the snapshot: %s", ErrNoGroup, err.Error())
		}
		r := wire.NewReader(response)
		return r.Bool(), r.Done()
	}
	if exists, err = call(ctx, true); !exists || err != nil {
		return false, err
	}
	if sn.endLease != nil {
		sn.endLease()
	}
	open, end := context.WithCancel(db.halted)
	sn.endLease = end
	db.peers.loops.Go(func() {
		// Failures need no handling: a lease expires by itself, and reads notice if it has.
		for {
			select {
			case <-time.After(renewEvery):
				_, _ = call(open, true)
			case <-open.Done():
				_, _ = call(db.halted, false)
				return
			}
		}
	})
	return true, nil
}

// serveLease grants, renews or ends a lease.
func (db *DB) serveLease(_ context.Context, request []byte) ([]byte, error) {
	r := wire.NewReader(request)
	importer, name, keep := route.ReadTxnID(r), snapshotName{route.ReadTxnID(r), route.ReadTimestamp(r)}, r.Bool()
	if err := r.Done(); err != nil {
		return nil, err
	}
	e := &db.exports
	e.mu.Lock()
	defer e.mu.Unlock()
	lease := e.leases[importer]
	switch pin := e.pins[name.exporter][name.at]; {
	case lease != nil && keep:
		lease.expiry.Reset(leaseFor)
	case lease != nil:
		lease.expiry.Reset(0)
	case keep && pin != nil:
		lease = &snapshotLease{pin: new(Txn)}
		db.readers.pin(lease.pin, pin)
		lease.expiry = time.AfterFunc(leaseFor, func() {
			e.mu.Lock()
			defer e.mu.Unlock()
			delete(e.leases, importer)
			db.readers.leave(lease.pin)
		})
		if e.leases == nil {
			e.leases = map[replica.TxnID]*snapshotLease{}
		}
		e.leases[importer] = lease
	}
	var w wire.Writer
	w.Bool(lease != nil)
	return w.B, nil
}

// endSharing withdraws the transaction's exported snapshots and gives up an imported one.
func (sn *Snapshot) endSharing() {
	t := sn.txn
	if sn.endLease != nil {
		sn.endLease()
	}
	if !sn.exported {
		return
	}
	e := &t.db.exports
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, pin := range e.pins[t.id] {
		t.db.readers.leave(pin)
	}
	delete(e.pins, t.id)
}
