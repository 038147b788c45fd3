package rowstore

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// The kinds of keys that doc.go describes.
const kindHorizon, kindForgot keys.Kind = 0x05, 0x06

// MovesEnded is the storage whose Forgot is the horizon at which the last move or merge has ended.
const MovesEnded schema.TableID = 0

// Horizons say what may be collected: what no read at or above All needs, and of the storages in
// Kept, which keep a history, no read at or above theirs.
type Horizons struct {
	All  schema.Timestamp
	Kept map[schema.TableID]schema.Timestamp
}

// Of returns the horizon of a storage.
func (h *Horizons) Of(id schema.TableID) schema.Timestamp {
	if at, ok := h.Kept[id]; ok {
		return min(at, h.All)
	}
	return h.All
}

// holdBack lowers the horizons of some storages. It keeps the map, and leaves the old Kept unchanged.
func (h *Horizons) holdBack(lower map[schema.TableID]schema.Timestamp) {
	if lower == nil {
		return
	}
	for id, at := range h.Kept {
		if other, ok := lower[id]; !ok || at < other {
			lower[id] = at
		}
	}
	h.Kept = lower
}

// Forgot returns the timestamp below which reads of a storage may miss rows, because versions that
// they would have to see are no longer there. A snapshot of the data store that was taken before
// has all that reads at or above it need.
func (g *Group) Forgot(storage schema.TableID) schema.Timestamp {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.collector.forgot[storage]
}

// Collectable returns a timestamp up to which all commits have been applied, and below which nobody may read a storage.
func (g *Group) Collectable(storage schema.TableID) schema.Timestamp {
	g.mu.Lock()
	defer g.mu.Unlock()
	return min(g.collector.complete, g.collector.forgot[storage])
}

// Horizon returns the highest timestamp at which the group has collected.
func (g *Group) Horizon() schema.Timestamp { return schema.Timestamp(g.collector.horizon.Load()) }

// setHorizon adds to the batch how far the replica has collected. The caller holds collector.forms
// until it has applied the batch, so that older values never overwrite newer ones.
func (r *collection) setHorizon() (err error) {
	c, le := &r.g.collector, binary.LittleEndian
	r.g.mu.Lock()
	defer r.g.mu.Unlock()
	for _, id := range r.forgotten {
		if below, ok := c.forgot[id]; ok { // the table may have been dropped
			key, _ := keys.TableBounds(r.g.id, kindForgot, id)
			err = errors.Join(err, r.batch.Set(key, le.AppendUint64(nil, uint64(below)), nil))
		}
	}
	r.forgotten = r.forgotten[:0]
	key := keys.AppendEnd(keys.AppendPrefix(nil, r.g.id, kindHorizon))
	return errors.Join(err, r.batch.Set(key, le.AppendUint64(le.AppendUint64(nil, c.horizon.Load()), uint64(c.clean)), nil))
}

// forget notes that reads of a storage below a timestamp may miss what the batch removes.
func (r *collection) forget(id schema.TableID, below schema.Timestamp) {
	c := &r.g.collector
	r.g.mu.Lock()
	defer r.g.mu.Unlock()
	c.forgot[id] = max(below, c.forgot[id])
	if n := len(r.forgotten); n == 0 || r.forgotten[n-1] != id {
		r.forgotten = append(r.forgotten, id)
	}
}

// forgetShard is forget of what is collected in a shard: it was superseded when its newest such
// commit came at the latest.
func (r *collection) forgetShard(id schema.ShardID) error {
	s, ok := r.g.owner.Describe(id)
	if !ok {
		return nil
	}
	below := min(s.Superseded, r.Of(id.Table))
	r.forget(id.Table, below)
	// This must follow forget, because a read of the past may begin below the horizon until then.
	if _, pinned := r.g.s.dir.Pinned(below)[id.Table]; pinned {
		return errPinned
	}
	return nil
}

// errPinned ends a collection during which a read of the past has begun in the directory.
var errPinned = errors.New("rowstore: a snapshot needs these versions")

// raise makes the horizon at least at.
func (c *collector) raise(at schema.Timestamp) {
	for old := c.horizon.Load(); old < uint64(at) && !c.horizon.CompareAndSwap(old, uint64(at)); old = c.horizon.Load() {
	}
}

// loadCollector reads how far the group had collected, and finds the shards that were left with garbage.
func (g *Group) loadCollector() error {
	from, _ := keys.KindBounds(g.id, kindHorizon)
	_, to := keys.KindBounds(g.id, kindForgot)
	it, err := g.s.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	var horizon, clean uint64
	c, le, forgot := &g.collector, binary.LittleEndian, map[schema.TableID]schema.Timestamp{}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		switch key, v := it.Key()[kindOffset:], it.Value(); {
		case keys.Kind(key[0]) == kindHorizon && len(v) == 16:
			horizon, clean = le.Uint64(v), le.Uint64(v[8:])
		case keys.Kind(key[0]) == kindForgot && len(key) == 1+4+1 && len(v) == 8:
			forgot[schema.TableID(binary.BigEndian.Uint32(key[1:]))] = schema.Timestamp(le.Uint64(v))
		default:
			err = fmt.Errorf("rowstore: key %x has an invalid horizon", it.Key())
		}
	}
	if err := errors.Join(err, it.Close()); err != nil {
		return err
	}
	g.mu.Lock()
	c.list, c.missed, c.trimmed, c.forgot, c.clean = superseded{}, map[schema.ShardID]missed{}, Horizons{}, forgot, schema.Timestamp(clean)
	c.horizon.Store(horizon)
	g.mu.Unlock()
	g.owner.EachShard(func(id schema.ShardID, s ShardInfo) {
		if x := (missed{by: s.Superseded, done: c.clean}); x.by > c.clean {
			// An import is collected before clean passes the end of its move. Earlier releases did not record that end.
			if ended := forgot[MovesEnded]; s.IsMoving || s.MayBeImported && (ended == 0 || ended > c.clean) {
				x.imported = x.by
			}
			c.missed[id] = x
		}
	})
	return nil
}
