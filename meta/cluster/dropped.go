package cluster

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// Dropped slices are gone for all snapshots. This file records which were dropped when, so that a reader with
// an older snapshot can fail instead of missing their rows.

const (
	droppedPrefix  = "/dropped/"
	droppedVersion = 1
	// maxDrops bounds the drops of a storage. Beyond it, the two oldest count as one.
	maxDrops = 32
)

// Drop says that slices in [From, Before), in µs, were dropped after the timestamp At.
type Drop struct {
	From, Before int64
	At           schema.Timestamp
}

// Drops returns the drops of a storage, oldest first.
func (v *View) Drops(storage schema.TableID) []Drop { return v.drops[storage] }

func droppedKey(storage schema.TableID) string {
	return droppedPrefix + strconv.FormatUint(uint64(storage), 10)
}

// RecordDrop adds a drop that is about to begin. The caller has locked the storage. It also removes the records
// of some storages for which exists is false, and returns a revision at which the view shows all that.
func (c *Cluster) RecordDrop(ctx context.Context, storage schema.TableID, d Drop, exists func(schema.TableID) bool) (rev int64, err error) {
	err = c.store.Retry(ctx, func(ctx context.Context) error {
		v, err := c.mirror.WaitNewest(ctx)
		if err != nil || v.level < LevelDropRecords {
			return err
		}
		drops := append(slices.Clone(v.drops[storage]), d)
		if len(drops) > maxDrops {
			drops[1].From, drops[1].Before = min(drops[0].From, drops[1].From), max(drops[0].Before, drops[1].Before)
			drops = drops[1:]
		}
		ops := []etcd.Op{etcd.Put(droppedKey(storage), encodeDrops(drops))}
		for other := range v.drops {
			if len(ops) < batchOps && other != storage && !exists(other) {
				ops = append(ops, etcd.Delete(droppedKey(other)))
			}
		}
		result, err := c.store.Txn(ctx, etcd.Txn{Then: ops})
		if rev = result.Rev; err == nil {
			_, err = c.mirror.Settle(ctx, rev)
		}
		return err
	})
	return rev, err
}

// HasLostSlices reports whether v lacks a slice of t that the earlier view had. It looks only at the slices of a
// drop that have times in [lo, hi).
func (v *View) HasLostSlices(earlier *View, t *schema.Table, d Drop, lo, hi int64) bool {
	if earlier.TableShardsRev(t.Storage()) == v.TableShardsRev(t.Storage()) {
		return false
	}
	remaining := v.liveSlices(t, d)
	return slices.ContainsFunc(earlier.liveSlices(t, d), func(start int64) bool {
		_, remains := slices.BinarySearch(remaining, start)
		return !remains && start < hi && t.SliceEnd(start) > lo
	})
}

// liveSlices returns the sorted starts of the slices in the range of d that have not expired.
func (v *View) liveSlices(t *schema.Table, d Drop) (starts []int64) {
	for _, id := range v.Slices(t, d.From, d.Before) {
		s, _ := v.Shard(id)
		if r := v.Merged(t.Storage()).At(id.Start); r != nil && !r.IsExpired(id.Start) || r == nil && s.State.Live() {
			starts = append(starts, id.Start)
		}
	}
	return starts
}

func (e *edit) dropEvent(ev *etcd.Event) error {
	id, err := parseNumber(ev.Key, droppedPrefix, 32)
	if err != nil {
		return err
	}
	if !e.ownDrops {
		e.drops, e.ownDrops = maps.Collect(maps.All(e.drops)), true
	}
	if ev.Deleted {
		delete(e.drops, schema.TableID(id))
		return nil
	}
	e.drops[schema.TableID(id)], err = decodeDrops(ev.Value)
	return err
}

func encodeDrops(drops []Drop) []byte {
	return schema.AppendRecord(nil, droppedVersion, func(b []byte) []byte {
		for _, d := range drops {
			b = binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(b, d.From), d.Before), int64(d.At))
		}
		return b
	})
}

func decodeDrops(src []byte) (drops []Drop, _ error) {
	_, body, err := schema.OpenRecord(src, droppedVersion)
	if err != nil {
		return nil, err
	}
	r := reader{b: body}
	for len(r.b) > 0 {
		drops = append(drops, Drop{r.varint(), r.varint(), schema.Timestamp(r.varint())})
	}
	return drops, r.close()
}
