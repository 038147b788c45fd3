package cluster

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// The creation times of a hypertable's slices have a key of their own, which views do not hold. In
// the shards they would make every slice differ from its neighbours, and so defeat stretch.go.

const (
	creationPrefix       = "/created/"
	creationTimesVersion = 1
	// maxCreationSteps bounds a record to about 16 KiB.
	maxCreationSteps = 1024
)

func creationTimesKey(storage schema.TableID) string {
	return creationPrefix + strconv.FormatUint(uint64(storage), 10)
}

// Creation bounds the time at which a slice was created, in µs since the Unix epoch. Both bounds are
// inclusive, and are equal if the time is known exactly.
type Creation struct{ Earliest, Latest int64 }

// creationStep describes the slices from a start up to that of the next step.
type creationStep struct {
	start int64
	Creation
}

// CreationTimes says when the slices of one table were created.
type CreationTimes []creationStep

// Of returns the creation of a slice that existed before the times were read.
func (c CreationTimes) Of(start int64) Creation {
	if after := sort.Search(len(c), func(i int) bool { return c[i].start > start }); after > 0 {
		return c[after-1].Creation
	}
	return Creation{0, math.MaxInt64}
}

// CreationTimes reads the times of a table. They are recorded only for tables with a fixed origin.
func (c *Cluster) CreationTimes(ctx context.Context, t *schema.Table) (CreationTimes, error) {
	if !t.FixedOrigin {
		return nil, nil
	}
	kv, ok, _, err := c.store.Get(ctx, creationTimesKey(t.Storage()))
	if err != nil || !ok {
		return nil, err
	}
	return decodeCreationTimes(kv.Value)
}

// AllCreationTimes reads the times of those tables that have some, and returns them by the tables' IDs.
func (c *Cluster) AllCreationTimes(ctx context.Context, tables []*schema.Table) (all map[schema.TableID]CreationTimes, _ error) {
	kvs, _, err := c.store.List(ctx, creationPrefix)
	if err != nil || len(kvs) == 0 {
		return nil, err
	}
	records, all := map[string][]byte{}, map[schema.TableID]CreationTimes{}
	for _, kv := range kvs {
		records[kv.Key] = kv.Value
	}
	for _, t := range tables {
		if record := records[creationTimesKey(t.Storage())]; record != nil && err == nil {
			all[t.ID], err = decodeCreationTimes(record)
		}
	}
	return all, err
}

// recordCreation adds the times of new slices to a transaction that creates shards. That
// transaction's condition on creationKey also guards the record.
func (c *Cluster) recordCreation(ctx context.Context, txn *etcd.Txn, v *View, t *schema.Table, created []schema.ShardID) error {
	if !t.FixedOrigin {
		return nil
	}
	var existing, added []int64
	for _, s := range v.AllShards(t.Storage()) {
		if s.State.Live() && s.ID.Partition < schema.IndexPartition {
			existing = append(existing, s.ID.Start)
		}
	}
	for _, r := range v.Merged(t.Storage()) {
		existing = slices.AppendSeq(existing, r.Slices(r.Start, r.End))
	}
	slices.Sort(existing)
	for _, id := range created {
		if _, found := slices.BinarySearch(existing, id.Start); !found && id.Partition < schema.IndexPartition {
			added = append(added, id.Start)
		}
	}
	if len(added) == 0 {
		return nil
	}
	times, err := c.CreationTimes(ctx, t)
	if err != nil {
		return err
	}
	txn.Then = append(txn.Then, etcd.Put(creationTimesKey(t.Storage()), times.with(existing, added, c.opts.Now().UnixMicro()).encode()))
	return nil
}

// InheritCreation gives the slices of a draft the creation times of the slices of from that they overlap. times
// are those of from, which is the table whose rows the draft has got.
func (c *Cluster) InheritCreation(ctx context.Context, draft, from *schema.Table, times CreationTimes) error {
	own, err := c.CreationTimes(ctx, draft)
	if len(own) == 0 || err != nil {
		return err
	}
	v := c.View()
	starts := func(t *schema.Table) (list []int64) {
		for _, id := range v.Slices(t, math.MinInt64, math.MaxInt64) {
			if !id.Index() {
				list = append(list, id.Start)
			}
		}
		return slices.Compact(list)
	}
	var next CreationTimes
	older := starts(from)
	for _, start := range starts(draft) {
		for len(older) > 0 && older[0] != start && from.SliceEnd(older[0]) <= start {
			older = older[1:]
		}
		created := own.Of(start)
		rewritten := created.Latest
		for i := 0; i < len(older) && (older[i] == start || older[i] < draft.SliceEnd(start)); i++ {
			was := times.Of(older[i])
			if was.Latest = min(was.Latest, rewritten); i == 0 {
				created = was
			}
			created = Creation{min(created.Earliest, was.Earliest), max(created.Latest, was.Latest)}
		}
		next = append(next, creationStep{start, created})
	}
	if len(next) == 0 {
		return nil
	}
	return c.store.Retry(ctx, func(ctx context.Context) error {
		_, err := c.store.Txn(ctx, etcd.Txn{Then: []etcd.Op{etcd.Put(creationTimesKey(draft.Storage()), slices.Clone(next).bounded().encode())}})
		return err
	})
}

// MarshalText lets a backup carry the times.
func (c CreationTimes) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, c.encode()), nil
}

// UnmarshalText is the inverse of MarshalText.
func (c *CreationTimes) UnmarshalText(text []byte) error {
	record, err := base64.StdEncoding.AppendDecode(nil, text)
	if err == nil {
		*c, err = decodeCreationTimes(record)
	}
	return err
}

// forgetCreation returns the operations that delete the records of the tables which lose their last shards.
func forgetCreation(v *View, removed []schema.ShardID) (ops []etcd.Op) {
	isRemoved, isChecked := map[schema.ShardID]bool{}, map[schema.TableID]bool{}
	for _, id := range removed {
		isRemoved[id] = true
	}
	for _, id := range removed {
		if isChecked[id.Table] || v.ShardCount(id.Table) > len(removed) {
			continue
		}
		isChecked[id.Table] = true
		if !slices.ContainsFunc(v.AllShards(id.Table), func(s schema.Shard) bool { return !isRemoved[s.ID] }) {
			ops = append(ops, etcd.Delete(creationTimesKey(id.Table)))
		}
	}
	return ops
}

// with returns the times of the existing slices, and of those that are added now.
func (c CreationTimes) with(existing, added []int64, now int64) CreationTimes {
	var next CreationTimes
	for _, start := range existing {
		known := c.Of(start)
		if known.Latest == math.MaxInt64 { // the slice is older than the record
			known.Latest = now
		}
		next = append(next, creationStep{start, known})
	}
	for _, start := range added {
		next = append(next, creationStep{start, Creation{now, now}})
	}
	sort.Slice(next, func(i, j int) bool { return next[i].start < next[j].start })
	return next.bounded()
}

// bounded joins steps in place, until there are at most maxCreationSteps.
func (c CreationTimes) bounded() CreationTimes {
	c = c.merge(0)
	for tolerance := int64(1000); len(c) > maxCreationSteps; tolerance *= 2 {
		c = c.merge(tolerance)
	}
	return c
}

// merge joins neighbouring steps in place, if they are equal or their times are within tolerance µs.
func (c CreationTimes) merge(tolerance int64) CreationTimes {
	merged := c[:1]
	for _, s := range c[1:] {
		last := &merged[len(merged)-1]
		both := Creation{min(last.Earliest, s.Earliest), max(last.Latest, s.Latest)}
		if last.Creation == s.Creation || both.Latest-both.Earliest <= tolerance {
			last.Creation = both
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}

func (c CreationTimes) encode() []byte {
	return schema.AppendRecord(nil, creationTimesVersion, func(b []byte) []byte {
		var last creationStep
		for _, s := range c {
			b = binary.AppendVarint(b, s.start-last.start)
			b = binary.AppendVarint(b, s.Earliest-last.Earliest)
			b, last = binary.AppendVarint(b, s.Latest-s.Earliest), s
		}
		return b
	})
}

func decodeCreationTimes(src []byte) (c CreationTimes, err error) {
	_, body, err := schema.OpenRecord(src, creationTimesVersion)
	if err != nil {
		return nil, err
	}
	r := reader{b: body}
	var s creationStep
	for len(r.b) > 0 {
		s.start += r.varint()
		s.Earliest += r.varint()
		s.Latest = s.Earliest + r.varint()
		if s.Latest < s.Earliest || len(c) > 0 && s.start <= c[len(c)-1].start {
			return nil, fmt.Errorf("%w: creation time %d is out of order", schema.ErrCorrupt, len(c))
		}
		c = append(c, s)
	}
	return c, r.close()
}
