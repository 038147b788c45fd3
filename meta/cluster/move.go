package cluster

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// movesPrefix begins all the following keys.
	movesPrefix = "/moves"
	movePrefix  = movesPrefix + "/"
	// Only the revisions of these two keys matter: that of the last new move, and of the last switch.
	moveBegunKey    = movesPrefix + "-begun"
	moveSwitchedKey = movesPrefix + "-switched"
	// balancingOffKey exists while the manager starts no moves by itself.
	balancingOffKey = movesPrefix + "-off"
)

// MoveState says how far a move has got. It changes once, from MoveCopying to one of the others.
type MoveState uint8

// The shards belong to the target of a move only in MoveSwitched.
const (
	MoveCopying MoveState = iota
	MoveSwitched
	MoveUndoing
)

func (s MoveState) String() string { return [...]string{"copying", "switched", "undoing"}[s] }

// MoveReason says why shards move.
type MoveReason uint8

// An operator asks for a move, or the manager evens out bytes or writes, or it reunites tables.
const (
	MoveRequested MoveReason = iota
	MoveForSize
	MoveForLoad
	MoveForAffinity
)

func (r MoveReason) String() string { return [...]string{"requested", "size", "load", "affinity"}[r] }

// Move is the record of shards that move to another group. It exists as long as both groups may have
// a copy of them. Package kv/cluster/move has the protocol.
type Move struct {
	// ID is a timestamp from the start of the move.
	ID       schema.Timestamp
	From, To schema.GroupID
	// Shards are sorted, and belong to one table.
	Shards []schema.ShardID
	State  MoveState
	Reason MoveReason
	// CopiedShards and CopiedBytes show the progress. They may be some seconds old.
	CopiedShards, CopiedBytes int64

	// rev is the revision of the record. After a switch it is that of the switch.
	rev int64
}

// Storage returns the storage ID of the table.
func (m *Move) Storage() schema.TableID { return m.Shards[0].Table }

// Owner returns the group that the shards belong to.
func (m *Move) Owner() schema.GroupID {
	if m.State == MoveSwitched {
		return m.To
	}
	return m.From
}

// Moves returns the unfinished moves, oldest first.
func (v *View) Moves() []*Move { return v.moves }

// Move returns an unfinished move, or nil.
func (v *View) Move(id schema.Timestamp) *Move {
	if i, ok := slices.BinarySearchFunc(v.moves, id, func(m *Move, id schema.Timestamp) int { return cmp.Compare(m.ID, id) }); ok {
		return v.moves[i]
	}
	return nil
}

// MoveOf returns the unfinished move of a shard, or nil.
func (v *View) MoveOf(id schema.ShardID) *Move {
	for _, m := range v.moves {
		if m.Storage() != id.Table {
			continue
		}
		if _, ok := slices.BinarySearchFunc(m.Shards, id, schema.ShardID.Compare); ok {
			return m
		}
	}
	return nil
}

// BalancesShards reports whether the manager may start moves by itself.
func (v *View) BalancesShards() bool { return !v.balancingOff }

// PlacementRev returns the last revision at which shards have moved, merged or closed, or 0 if none ever has.
func (v *View) PlacementRev() int64 { return v.placementRev }

// PlacedAt returns a view in which a table's rows have the shards and groups that they had at an earlier
// PlacementRev. That works while the later moves and merges are recorded, which is as long as any transaction
// can have the earlier view.
func (v *View) PlacedAt(storage schema.TableID, rev int64) *View {
	if v.placementRev <= rev {
		return v
	}
	table, edits := editTable(v.tables.get(storage)), map[*run]*runEdit{}
	edit := func(r *run) *runEdit {
		if edits[r] == nil {
			edits[r] = editRun(storage, r.id, r)
		}
		return edits[r]
	}
	for _, m := range v.moves {
		if m.State != MoveSwitched || m.rev <= rev || m.Storage() != storage {
			continue
		}
		for _, id := range m.Shards {
			if _, r, ok := v.locate(id); ok {
				edit(r).change(id, func(c *chunk, i int) { c.shards[i].Group = m.From })
			}
		}
	}
	for _, m := range v.merges {
		if m.State == MoveSwitched && m.rev > rev && m.Storage() == storage {
			v.undoMerge(m, table, edit)
		}
	}
	if len(edits) == 0 {
		return v
	}
	for _, e := range edits {
		for _, c := range e.chunks {
			table.set(e.id, storedChunk{c.n, c.modRev, newShardList(c.shards)})
		}
	}
	earlier := *v
	earlier.tables = v.tables.with(map[schema.TableID]*tableShards{storage: table.finish()})
	return &earlier
}

func (e *edit) moveEvent(ev *etcd.Event) error {
	switch ev.Key {
	case moveBegunKey:
	case moveSwitchedKey:
		e.placementRev = ev.ModRev
	case balancingOffKey:
		e.balancingOff = !ev.Deleted
	default:
		id, err := parseNumber(ev.Key, movePrefix, 64)
		if err != nil {
			return err
		}
		var m *Move
		if !ev.Deleted {
			if m, err = decodeMove(ev.Value); err != nil {
				return err
			}
			m.ID, m.rev = schema.Timestamp(id), ev.ModRev
		}
		e.moves = replace(slices.Clone(e.moves), schema.Timestamp(id), m, func(m *Move) schema.Timestamp { return m.ID })
	}
	return nil
}

func moveKey(id schema.Timestamp) string { return movePrefix + strconv.FormatUint(uint64(id), 10) }

const moveVersion = 1

// encodeMove returns the record of a move. It has these uvarints: source, target, state, reason, copied
// shards, copied bytes, storage and number of shards. Each shard follows with the difference of its
// start from the previous one as a varint, its partition and its overflow number.
func encodeMove(m *Move) []byte {
	return schema.AppendRecord(nil, moveVersion, func(b []byte) []byte {
		b = appendUvarints(b, uint64(m.From), uint64(m.To), uint64(m.State), uint64(m.Reason))
		b = appendUvarints(b, uint64(m.CopiedShards), uint64(m.CopiedBytes), uint64(m.Storage()), uint64(len(m.Shards)))
		start := int64(0)
		for _, id := range m.Shards {
			b = appendUvarints(binary.AppendVarint(b, id.Start-start), uint64(id.PackedPartition()), uint64(id.Sequence))
			start = id.Start
		}
		return b
	})
}

func decodeMove(src []byte) (*Move, error) {
	_, b, err := schema.OpenRecord(src, moveVersion)
	if err != nil {
		return nil, err
	}
	r := reader{b: b}
	m := &Move{
		From: schema.GroupID(r.uvarint(math.MaxUint32)), To: schema.GroupID(r.uvarint(math.MaxUint32)),
		State: MoveState(r.uvarint(uint64(MoveUndoing))), Reason: MoveReason(r.uvarint(uint64(MoveForAffinity))),
		CopiedShards: int64(r.uvarint(math.MaxInt64)), CopiedBytes: int64(r.uvarint(math.MaxInt64)),
	}
	id := schema.ShardID{Table: schema.TableID(r.uvarint(math.MaxUint32))}
	for n := r.uvarint(MaxMoveShards); n > 0 && r.err == nil; n-- {
		id.Start += r.varint()
		id.Partition, id.Tier = schema.UnpackPartition(uint16(r.uvarint(math.MaxUint16)))
		id.Sequence = uint16(r.uvarint(math.MaxUint16))
		m.Shards = append(m.Shards, id)
	}
	if len(m.Shards) == 0 {
		return nil, schema.ErrCorrupt
	}
	return m, r.close()
}
