package live

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// Prefix is what the keys of all coordinators begin with.
const Prefix = "/live/"

const (
	leasePrefix    = "/lease/"
	lockPrefix     = "/lock/"
	banPrefix      = "/banned/"
	decisionPrefix = "/decision"

	valueAlone, valueShared = "alone", "renewing"

	// firstEpoch lies above all epochs of format 1.
	firstEpoch = 1 << 47
)

// Coordinator is one life of a node's SQL coordinator.
type Coordinator struct {
	Node  schema.NodeID
	Epoch uint64
}

func (c Coordinator) key() string { return Prefix + strconv.Itoa(int(c.Node)) }

func (c Coordinator) leaseKey() string { return leasePrefix + strconv.Itoa(int(c.Node)) }

func banKey(node schema.NodeID) string { return banPrefix + strconv.Itoa(int(node)) }

// CreateRev returns the revision that created the coordinator's key.
func (c Coordinator) CreateRev() int64 { return int64(c.Epoch) - firstEpoch }

// Alive returns the condition that the coordinator has not died.
func (c Coordinator) Alive() etcd.Cond { return etcd.Cond{Key: c.key(), CreateRev: c.CreateRev()} }

// LockID names a request for a table lock. Number is unique within the coordinator.
type LockID struct {
	Coordinator
	Number uint64
}

func (id LockID) key() string {
	return fmt.Sprintf("%s%d/%d/%d", lockPrefix, id.Node, id.Epoch, id.Number)
}

// Lock is a table lock that a transaction holds or waits for.
type Lock struct {
	LockID
	Storage schema.TableID
	Mode    uint8
	Session uint64
	Txn     [16]byte
	// Rev is the revision at which the lock was requested. It orders conflicting requests.
	Rev int64
}

func (l *Lock) value() []byte {
	return fmt.Appendf(nil, "%d %d %d %x", l.Storage, l.Mode, l.Session, l.Txn[:])
}

func parseLockID(key string) (id LockID, err error) {
	if _, err := fmt.Sscanf(key, lockPrefix+"%d/%d/%d", &id.Node, &id.Epoch, &id.Number); err != nil {
		return id, schema.ErrCorrupt
	}
	return id, nil
}

func parseLock(key string, value []byte) (l Lock, err error) {
	if l.LockID, err = parseLockID(key); err != nil {
		return l, err
	}
	var txn string
	if _, err := fmt.Sscanf(string(value), "%d %d %d %s", &l.Storage, &l.Mode, &l.Session, &txn); err != nil {
		return l, schema.ErrCorrupt
	}
	id, err := hex.DecodeString(txn)
	if err != nil || len(id) != len(l.Txn) {
		return l, schema.ErrCorrupt
	}
	l.Txn = [16]byte(id)
	return l, nil
}

// Decision says that a transaction with DDL and rows has committed, and that its groups may not
// know yet.
type Decision struct{ Key, Text string }

// DecisionKey returns the key of a decision, whose text begins with its transaction and a space.
func DecisionKey(text string) string {
	txn, _, _ := strings.Cut(text, " ")
	return decisionPrefix + "/" + txn
}

// View is the registry at one revision. It is immutable, and so are the slices that it returns.
type View struct {
	rev, changed int64
	values       map[string]etcd.Event // without the locks

	coordinators []Coordinator
	alone        bool
	locks        []Lock
	orphans      []Lock
	decisions    []Decision
	banned       []schema.NodeID
}

// Rev returns the revision of the metadata store that the view shows.
func (v *View) Rev() int64 { return v.rev }

// ChangedRev returns a revision at or after the last change of the registry.
func (v *View) ChangedRev() int64 { return v.changed }

// Coordinators returns the living coordinators in the order of their nodes.
func (v *View) Coordinators() []Coordinator { return v.coordinators }

// Coordinator returns the living coordinator of a node.
func (v *View) Coordinator(node schema.NodeID) (Coordinator, bool) {
	i, ok := slices.BinarySearchFunc(v.coordinators, node, func(c Coordinator, n schema.NodeID) int { return cmp.Compare(c.Node, n) })
	if !ok {
		return Coordinator{}, false
	}
	return v.coordinators[i], true
}

// Dead reports whether a coordinator has died. It is false for one that is newer than the view.
func (v *View) Dead(c Coordinator) bool {
	living, _ := v.Coordinator(c.Node)
	return living != c && c.CreateRev() <= v.rev
}

// Lapsed reports whether a living coordinator has lost its lease and has not replaced it yet.
func (v *View) Lapsed(c Coordinator) bool {
	_, leased := v.values[c.leaseKey()]
	living, _ := v.Coordinator(c.Node)
	return living == c && !leased && string(v.values[c.key()].Value) == valueShared
}

// Banned reports whether groups may have been restarted without a node (package kv/cluster/rescue). Its
// replicas must not be trusted, even if they have elected a leader.
func (v *View) Banned(node schema.NodeID) bool { return slices.Contains(v.banned, node) }

// Alone reports whether some coordinator still acts as the only one.
func (v *View) Alone() bool { return v.alone }

// Locks returns the locks of living coordinators in the order in which they were requested.
func (v *View) Locks() []Lock { return v.locks }

// OrphanedLocks returns the locks of dead coordinators, which bind nobody and may be deleted.
func (v *View) OrphanedLocks() []Lock { return v.orphans }

// Decisions returns the decisions that have not been carried out.
func (v *View) Decisions() []Decision { return v.decisions }

func reset(kvs []etcd.KV, rev int64) (*View, error) {
	events := make([]etcd.Event, len(kvs))
	for i, kv := range kvs {
		events[i] = etcd.Event{Key: kv.Key, Value: kv.Value, ModRev: kv.ModRev, CreateRev: kv.CreateRev}
	}
	return (&View{values: map[string]etcd.Event{}}).with(events, rev)
}

func apply(old *View, events []etcd.Event, rev int64) (*View, error) {
	if len(events) == 0 {
		v := *old
		v.rev = rev
		return &v, nil
	}
	return old.with(events, rev)
}

// with returns the view after some events. One transaction can release a thousand locks in a row. If
// each event parsed all of them again, the view would lag for so long that the node refused clients.
func (v *View) with(events []etcd.Event, rev int64) (*View, error) {
	values, locks := maps.Clone(v.values), slices.Concat(v.orphans, v.locks)
	for _, e := range events {
		if !strings.HasPrefix(e.Key, lockPrefix) {
			if values[e.Key] = e; e.Deleted {
				delete(values, e.Key)
			}
			continue
		}
		id, err := parseLockID(e.Key)
		locks = slices.DeleteFunc(locks, func(l Lock) bool { return l.LockID == id })
		if !e.Deleted {
			var l Lock
			l, err = parseLock(e.Key, e.Value)
			l.Rev = e.CreateRev
			locks = append(locks, l)
		}
		if err != nil {
			return nil, fmt.Errorf("live: %s: %w", e.Key, err)
		}
	}
	return newView(values, locks, rev)
}

// newView takes over values and locks.
func newView(values map[string]etcd.Event, locks []Lock, rev int64) (*View, error) {
	v := &View{rev: rev, changed: rev, values: values, locks: locks[:0]}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		e := values[key]
		switch {
		case strings.HasPrefix(key, Prefix):
			node, err := strconv.ParseUint(key[len(Prefix):], 10, 16)
			if err != nil {
				return nil, fmt.Errorf("live: %s: %w", key, schema.ErrCorrupt)
			}
			v.coordinators = append(v.coordinators, Coordinator{schema.NodeID(node), firstEpoch + uint64(e.CreateRev)})
			v.alone = v.alone || string(e.Value) == valueAlone
		case strings.HasPrefix(key, banPrefix):
			node, err := strconv.ParseUint(key[len(banPrefix):], 10, 16)
			if err != nil {
				return nil, fmt.Errorf("live: %s: %w", key, schema.ErrCorrupt)
			}
			v.banned = append(v.banned, schema.NodeID(node))
		case strings.HasPrefix(key, leasePrefix): // Lapsed looks it up
		default:
			v.decisions = append(v.decisions, Decision{key, string(e.Value)})
		}
	}
	slices.SortFunc(v.coordinators, func(a, b Coordinator) int { return cmp.Compare(a.Node, b.Node) })
	slices.SortFunc(locks, func(a, b Lock) int { return cmp.Compare(a.Rev, b.Rev) })
	for _, l := range locks {
		if v.Dead(l.Coordinator) {
			v.orphans = append(v.orphans, l)
		} else {
			v.locks = append(v.locks, l)
		}
	}
	return v, nil
}
