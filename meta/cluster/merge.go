package cluster

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

const mergePrefix = movesPrefix + "-merge/"

// Merge is the record of shards that are being replaced by fewer and wider ones. It exists as long as
// groups may have both copies of the rows. Package kv/cluster/move has the protocol.
type Merge struct {
	// ID is a timestamp from the start of the merge. The groups know the targets as a move with that ID,
	// and the sources as one with SourcesID, because one group may have both.
	ID    schema.Timestamp
	State MoveState
	// Sources and Targets are sorted, and belong to one table.
	Sources, Targets []schema.Shard

	// rev is the revision of the record. After a switch it is that of the switch.
	rev int64
}

// SourcesID returns the ID of the move by which the groups know the sources.
func (m *Merge) SourcesID() schema.Timestamp { return m.ID + 1 }

// Storage returns the storage ID of the table.
func (m *Merge) Storage() schema.TableID { return m.Targets[0].ID.Table }

// covers reports whether a shard begins within the times of a target.
func (m *Merge) covers(id schema.ShardID) bool {
	return id.Table == m.Storage() && slices.ContainsFunc(m.Targets, func(t schema.Shard) bool { return t.ID.Start <= id.Start && id.Start < t.End })
}

// Merges returns the unfinished merges, oldest first.
func (v *View) Merges() []*Merge { return v.merges }

// Merge returns the unfinished merge that has an ID or a SourcesID, or nil.
func (v *View) Merge(id schema.Timestamp) *Merge {
	if i := slices.IndexFunc(v.merges, func(m *Merge) bool { return m.ID == id || m.SourcesID() == id }); i >= 0 {
		return v.merges[i]
	}
	return nil
}

// MergeOf returns the unfinished merge of a shard's times, or nil.
func (v *View) MergeOf(id schema.ShardID) *Merge {
	if i := slices.IndexFunc(v.merges, func(m *Merge) bool { return m.covers(id) }); i >= 0 {
		return v.merges[i]
	}
	return nil
}

// IsCopied reports whether a move or a merge of a shard is unfinished. Its rows may then exist twice.
func (v *View) IsCopied(id schema.ShardID) bool { return v.MoveOf(id) != nil || v.MergeOf(id) != nil }

// undoMerge puts the sources of a switched merge back into a table, for PlacedAt. edit returns the
// changes of a run. The ranges that come back do not know their slices, which only writers need.
func (v *View) undoMerge(m *Merge, table *tableEdit, edit func(*run) *runEdit) {
	for targets := range bySlice(m.Targets) {
		start, end := targets[0].ID.Start, targets[0].End
		_, r, ok := v.locate(targets[0].ID)
		if !ok {
			continue // the table is being dropped
		}
		e, sources := edit(r), ShardsStartingIn(m.Sources, start, end)
		// This also removes the shards that the range has got since. The earlier view sees none of their rows.
		e.removeIf(func(s schema.Shard) bool { return s.ID.Start == start })
		c := e.own(0)
		c.shards = append(c.shards, sources...)
		slices.SortFunc(c.shards, compareShards)
		table.merged = table.merged.with(start, nil)
		for _, s := range sources {
			if s.ID.Tier > 0 {
				table.merged = table.merged.with(s.ID.Start, newMergedRange(s.ID.Start, s.End, s.ID.Tier))
			}
		}
	}
}

// ShardsStartingIn returns the part of some sorted shards whose starts are in [from, before).
func ShardsStartingIn(shards []schema.Shard, from, before int64) []schema.Shard {
	position := func(us int64) int {
		i, _ := slices.BinarySearchFunc(shards, us, func(s schema.Shard, us int64) int { return cmp.Compare(s.ID.Start, us) })
		return i
	}
	return shards[position(from):position(before)]
}

func (e *edit) mergeEvent(ev *etcd.Event) error {
	id, err := parseNumber(ev.Key, mergePrefix, 64)
	if err != nil {
		return err
	}
	var m *Merge
	if !ev.Deleted {
		if m, err = decodeMerge(ev.Value); err != nil {
			return err
		}
		m.ID, m.rev = schema.Timestamp(id), ev.ModRev
	}
	e.merges = replace(slices.Clone(e.merges), schema.Timestamp(id), m, func(m *Merge) schema.Timestamp { return m.ID })
	return nil
}

func mergeKey(id schema.Timestamp) string { return mergePrefix + strconv.FormatUint(uint64(id), 10) }

const mergeVersion = 1

// encodeMerge returns the record of a merge: the state and the storage as uvarints, the targets as
// version 1 of a run lists them, and then the sources as a whole record of a run.
func encodeMerge(m *Merge) []byte {
	return schema.AppendRecord(nil, mergeVersion, func(b []byte) []byte {
		b = appendShards(appendUvarints(b, uint64(m.State), uint64(m.Storage())), m.Targets)
		return append(b, encodeRun(m.Sources)...)
	})
}

func decodeMerge(src []byte) (*Merge, error) {
	_, b, err := schema.OpenRecord(src, mergeVersion)
	if err != nil {
		return nil, err
	}
	r := reader{b: b}
	m := &Merge{State: MoveState(r.uvarint(uint64(MoveUndoing)))}
	table := schema.TableID(r.uvarint(math.MaxUint32))
	if m.Targets, err = readShards(table, &r); err != nil {
		return nil, err
	}
	sources, err := decodeRun(table, r.b)
	if err != nil {
		return nil, err
	}
	if sources.len() > MaxMergeShards {
		return nil, schema.ErrCorrupt
	}
	m.Sources = sources.expand()
	return m, nil
}
