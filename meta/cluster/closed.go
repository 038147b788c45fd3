package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// MaxClosedShards bounds the closed shards of one slice and partition.
	MaxClosedShards = 1024
	// boundLen is how many bytes of a row key a bound has.
	boundLen = 32
)

// KeyBounds says which primary keys a closed shard may have.
type KeyBounds struct {
	// Since is the timestamp at which the keys were read. The shard may have had further keys before, but
	// gets none afterwards. It is 0 until the keys have been read, and the shard then may have any.
	Since schema.Timestamp
	// The times are inclusive, in µs. The keys are cut to boundLen, and are empty if the shard is.
	FirstTime, LastTime int64
	FirstKey, LastKey   []byte
}

// Add extends the bounds by a row key and its time. The keys must ascend.
func (b *KeyBounds) Add(key []byte, us int64) {
	if key = key[:min(len(key), boundLen)]; len(b.FirstKey) == 0 {
		b.FirstKey, b.FirstTime, b.LastTime = bytes.Clone(key), us, us
	}
	b.LastKey, b.FirstTime, b.LastTime = append(b.LastKey[:0], key...), min(b.FirstTime, us), max(b.LastTime, us)
}

// HoldAt reports whether the bounds apply to a read at a timestamp.
func (b *KeyBounds) HoldAt(at schema.Timestamp) bool { return b.Since != 0 && b.Since <= at }

// Admit reports whether a read at a timestamp may find a row key, whose time is us, in the shard.
func (b *KeyBounds) Admit(at schema.Timestamp, key []byte, us int64) bool {
	key = key[:min(len(key), boundLen)]
	return !b.HoldAt(at) || us <= b.LastTime && b.FirstTime <= us && bytes.Compare(b.FirstKey, key) <= 0 && bytes.Compare(key, b.LastKey) <= 0
}

// closure is the record of the closed shards of one slice and partition. They are always its first ones.
type closure struct {
	start     int64
	partition uint16
	bounds    []KeyBounds // by overflow number
	rev       int64
}

// Closures lists the closed shards of a table. A closed shard takes updates and deletes, but no new key.
// So the first open shard of the slice can check keys, without forwarding entries for the closed ones.
type Closures []*closure

func (l Closures) find(start int64, partition uint16) (int, bool) {
	return slices.BinarySearchFunc(l, start, func(c *closure, start int64) int {
		return cmp.Or(cmp.Compare(c.start, start), cmp.Compare(c.partition, partition))
	})
}

// Beside returns the bounds of the closed shards with the start and the partition of a shard, by overflow
// number. Their count is the overflow number of the shard that checks the keys.
func (l Closures) Beside(id schema.ShardID) []KeyBounds {
	if len(l) > 0 {
		if i, ok := l.find(id.Start, id.Partition); ok {
			return l[i].bounds
		}
	}
	return nil
}

// Bounds returns those of a closed shard, and nil for an open one.
func (l Closures) Bounds(id schema.ShardID) *KeyBounds {
	if all := l.Beside(id); int(id.Sequence) < len(all) {
		return &all[id.Sequence]
	}
	return nil
}

// Closed returns the closed shards of a table.
func (v *View) Closed(table schema.TableID) Closures {
	if t := v.tables.get(table); t != nil {
		return t.closed
	}
	return nil
}

// CloseShards closes, as the manager, all shards before the newest of a slice and partition, and returns
// a revision that shows it. The caller has locked the table against writers.
func (c *Cluster) CloseShards(ctx context.Context, newest schema.ShardID) (rev int64, err error) {
	return c.changeClosure(ctx, newest, func(shards []schema.Shard, bounds []KeyBounds) ([]KeyBounds, error) {
		switch n := int(newest.Sequence); {
		case len(bounds) >= n:
			return nil, nil
		// The rows of a later shard would lose their forwarding entries.
		case len(shards) != n+1 || !shards[n].State.Live() || n > MaxClosedShards:
			return nil, ErrSourcesChanged
		default:
			return append(bounds, make([]KeyBounds, n-len(bounds))...), nil
		}
	})
}

// SetKeyBounds records, as the manager, the bounds of a closed shard. They were read after seen had shown
// it as closed. It fails if the slice's record has changed since, because the shard may be a new one then.
func (c *Cluster) SetKeyBounds(ctx context.Context, seen *View, id schema.ShardID, b KeyBounds) error {
	_, err := c.changeClosure(ctx, id, func(_ []schema.Shard, bounds []KeyBounds) ([]KeyBounds, error) {
		if int(id.Sequence) >= len(bounds) || c.View().Closed(id.Table).revOf(id) != seen.Closed(id.Table).revOf(id) {
			return nil, ErrSourcesChanged
		}
		bounds[id.Sequence] = b
		return bounds, nil
	})
	return err
}

func (l Closures) revOf(id schema.ShardID) int64 {
	if i, ok := l.find(id.Start, id.Partition); ok {
		return l[i].rev
	}
	return 0
}

// changeClosure stores what change makes of a copy of the bounds beside a shard, unless that is nil.
func (c *Cluster) changeClosure(ctx context.Context, id schema.ShardID, change func([]schema.Shard, []KeyBounds) ([]KeyBounds, error)) (rev int64, err error) {
	return c.update(ctx, func(_ context.Context, v *View) ([]etcd.Txn, error) {
		closed, key := v.Closed(id.Table), closureKey(id)
		bounds, err := change(v.Slice(id.Table, id.Start, id.Partition), slices.Clone(closed.Beside(id)))
		if bounds == nil {
			return nil, err
		}
		txn := etcd.Txn{If: []etcd.Cond{{Key: key, ModRev: closed.revOf(id)}}, Then: []etcd.Op{etcd.Put(key, encodeKeyBounds(bounds))}}
		if len(bounds) > len(closed.Beside(id)) {
			// The condition lets CancelClosing stop a delayed request. Writers notice a new PlacementRev.
			txn.If = append(txn.If, etcd.Cond{Key: moveBegunKey, ModRev: v.Rev(), AtMost: true})
			txn.Then = append(txn.Then, etcd.Put(moveSwitchedKey, nil))
		}
		return []etcd.Txn{txn}, nil
	})
}

// CancelClosing makes sure that a failed CloseShards has taken effect or never will, and waits until the
// view shows which. It also works on a node that is no longer the manager.
func (c *Cluster) CancelClosing(ctx context.Context) error {
	res, err := c.store.Txn(ctx, etcd.Txn{Then: []etcd.Op{etcd.Put(moveBegunKey, nil)}})
	if err == nil {
		_, err = c.WaitRev(ctx, res.Rev)
	}
	return err
}

// emptiedClosures returns the operations that delete the records of the slices that an edit removes.
func (e *runEdit) emptiedClosures(old *run, closed Closures) (ops []etcd.Op) {
	isKept, hasShards := map[schema.ShardID]bool{}, map[int64]bool{}
	for s := range e.shards {
		isKept[s.ID], hasShards[s.ID.Start] = true, true
	}
	for shards := range bySlice(old.shards.expand()) {
		for _, s := range shards {
			if s.ID.Sequence > 0 || isKept[s.ID] || closed.Beside(s.ID) == nil {
				continue
			}
			if !hasShards[s.ID.Start] { // an operation for each partition could exceed a transaction's limit
				ops = append(ops, etcd.DeletePrefix(closurePrefix(s.ID)))
				break
			}
			ops = append(ops, etcd.Delete(closureKey(s.ID)))
		}
	}
	return ops
}

// closureMark tells the key of a closure from those of the table's runs.
const closureMark = "closed:"

func closurePrefix(id schema.ShardID) string {
	return fmt.Sprintf("%s%s%d.", catalog.ShardsPrefix(id.Table), closureMark, id.Start)
}

func closureKey(id schema.ShardID) string { return closurePrefix(id) + strconv.Itoa(int(id.Partition)) }

func (e *tableEdit) closureEvent(name string, ev *etcd.Event) (err error) {
	c := &closure{rev: ev.ModRev}
	if _, err := fmt.Sscanf(name, "%d.%d", &c.start, &c.partition); err != nil {
		return schema.ErrCorrupt
	}
	if !e.ownsClosed {
		e.closed, e.ownsClosed = slices.Clone(e.closed), true
	}
	i, found := e.closed.find(c.start, c.partition)
	if found {
		e.closed = slices.Delete(e.closed, i, i+1)
	}
	if !ev.Deleted {
		c.bounds, err = decodeKeyBounds(ev.Value)
		e.closed = slices.Insert(e.closed, i, c)
	}
	return err
}

const closureVersion = 1

// encodeKeyBounds returns the record of a closure. For each shard it has Since as a uvarint, the two times
// as varints, and the two keys, each after its length as a uvarint.
func encodeKeyBounds(all []KeyBounds) []byte {
	return schema.AppendRecord(nil, closureVersion, func(b []byte) []byte {
		for _, k := range all {
			b = binary.AppendVarint(binary.AppendVarint(appendUvarints(b, uint64(k.Since)), k.FirstTime), k.LastTime)
			b = append(appendUvarints(b, uint64(len(k.FirstKey))), k.FirstKey...)
			b = append(appendUvarints(b, uint64(len(k.LastKey))), k.LastKey...)
		}
		return b
	})
}

func decodeKeyBounds(src []byte) (all []KeyBounds, err error) {
	_, b, err := schema.OpenRecord(src, closureVersion)
	if err != nil {
		return nil, err
	}
	r := reader{b: b}
	key := func() []byte {
		n := min(int(r.uvarint(uint64(max(0, min(boundLen, len(r.b)-1))))), len(r.b))
		defer func() { r.b = r.b[n:] }()
		return append([]byte(nil), r.b[:n]...)
	}
	for len(r.b) > 0 && r.err == nil && len(all) < MaxClosedShards {
		all = append(all, KeyBounds{schema.Timestamp(r.uvarint(math.MaxUint64)), r.varint(), r.varint(), key(), key()})
	}
	return all, r.close()
}
