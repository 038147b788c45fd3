package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

// moveStep is the first byte of a cmdMove. The numbers are on disk, and doc.go has the arguments.
type moveStep byte

const (
	stepBegin moveStep = iota
	stepReceive
	stepClose
	stepInstall
	stepActivate
	stepKeep
	stepDiscard
)

// groupLen is the length of the group ID at the start of a store key. Pages leave it out.
const groupLen = 4

func (m *machine) moveList() Moves {
	if list := m.moves.Load(); list != nil {
		return *list
	}
	return nil
}

// publishMove replaces the record of a move, or removes it if v is nil.
func (m *machine) publishMove(id schema.Timestamp, v *Move) {
	list := slices.DeleteFunc(slices.Clone(m.moveList()), func(v *Move) bool { return v.ID == id })
	if v != nil {
		list = append(list, v)
	}
	m.moves.Store(&list)
}

func encodeMove(v *Move) []byte {
	dst := binary.AppendUvarint(binary.AppendUvarint([]byte{byte(v.Phase)}, v.pages), uint64(len(v.Shards)))
	for _, id := range v.Shards {
		dst = keys.AppendShard(dst, id)
	}
	return dst
}

func decodeMove(id schema.Timestamp, b []byte) (*Move, error) {
	r := reader{b: b}
	v := &Move{ID: id, Phase: MovePhase(r.byte()), pages: r.uvarint()}
	for i := range r.count(keys.ShardLen) {
		v.Shards = append(v.Shards, keys.Shard(r.bytes(keys.ShardLen)))
		if i > 0 && (v.Shards[i].Table != v.table() || v.Shards[i].Compare(v.Shards[i-1]) <= 0) {
			return nil, errors.New("replica: the shards of a move are out of order")
		}
	}
	if len(v.Shards) == 0 || v.Phase > MoveActive {
		r.fail("invalid move")
	}
	return v, r.done()
}

func (m *machine) moveKey(id schema.Timestamp) []byte {
	return keys.AppendEnd(binary.BigEndian.AppendUint64(keys.AppendPrefix(nil, m.gid, kindMove), uint64(id)))
}

func (m *machine) loadMove(key, value []byte) error {
	if len(key) != 8 {
		return errors.New("length of a move's key")
	}
	v, err := decodeMove(schema.Timestamp(binary.BigEndian.Uint64(key)), value)
	if err == nil {
		m.publishMove(v.ID, v)
	}
	return err
}

// move applies a cmdMove. A step that does not fit the move's phase is refused and changes nothing.
func (m *machine) move(body []byte, res *result) (publish func(), err error) {
	r := reader{b: body}
	step, id := moveStep(r.byte()), r.ts()
	switch v := m.moveList().find(id); {
	case r.err != nil:
		return nil, r.err
	case step == stepKeep || step == stepDiscard:
		publish, err = m.endMove(id, v, step == stepKeep, r.ts())
	case step == stepBegin && v == nil:
		publish, err = m.beginMove(id, r.b)
	case step == stepBegin, step == stepActivate && v == nil: // repeated
	case v == nil:
		err = fmt.Errorf("%w: it has ended in group %d", ErrMoveStep, m.gid)
	case step == stepReceive && v.Phase == MoveReceiving:
		publish, err = m.receivePage(*v, &r)
	case step == stepClose && v.Phase <= MoveClosed:
		publish, err = m.setPhase(*v, MoveClosed)
	case step == stepInstall && v.Phase == MoveReceiving:
		publish, err = m.installMove(v, &r)
	case step == stepInstall && v.Phase > MoveReceiving, step == stepActivate && v.Phase == MoveActive: // repeated
	case step == stepActivate && v.Phase == MoveInstalled:
		publish, err = m.setPhase(*v, MoveActive)
	default:
		err = fmt.Errorf("%w: step %d in phase %d", ErrMoveStep, step, v.Phase)
	}
	if errors.Is(err, ErrMoveStep) {
		m.batch.Reset()
		res.err = err
		return nil, nil
	}
	return publish, err
}

func (m *machine) putMove(v *Move) error {
	return m.batch.Set(m.moveKey(v.ID), encodeMove(v), nil)
}

func (m *machine) setPhase(v Move, phase MovePhase) (func(), error) {
	v.Phase = phase
	return func() {
		m.publishMove(v.ID, &v)
		if phase != MoveInstalled {
			m.watches.reportMoved(v.table())
		}
	}, m.putMove(&v)
}

// noteMove raises lastMove, which only the applier reads.
func (m *machine) noteMove(id schema.Timestamp) error {
	m.lastMove = max(m.lastMove, id)
	return m.batch.Set(keys.AppendEnd(keys.AppendPrefix(nil, m.gid, kindLastMove)), appendTS(nil, m.lastMove), nil)
}

func (m *machine) beginMove(id schema.Timestamp, args []byte) (func(), error) {
	v, err := decodeMove(id, args)
	if err != nil {
		return nil, errors.Join(ErrMoveStep, err)
	}
	if id <= m.lastMove {
		return nil, fmt.Errorf("%w: it is too late for group %d", ErrMoveStep, m.gid)
	}
	var empty []schema.ShardID
	for _, shard := range v.Shards {
		s, exists := m.shardState(shard)
		inTheWay := exists && v.Phase == MoveReceiving
		// The shard is part of another move, or this group has rows of it already.
		if m.moveList().Of(shard) != nil || inTheWay && s.lastTS != 0 {
			return nil, fmt.Errorf("%w: group %d has another copy of shard %v", ErrMoveStep, m.gid, shard)
		}
		if inTheWay { // a delayed request has opened it after it had left this group
			empty = append(empty, shard)
		}
	}
	return func() {
		m.shards.remove(empty)
		m.publishMove(id, v)
		m.movesBegun.Add(1)
	}, errors.Join(m.deleteShards(empty), m.noteMove(id), m.putMove(v))
}

func (m *machine) receivePage(v Move, r *reader) (func(), error) {
	switch number := r.uint64(); {
	case number < v.pages:
		return nil, nil // a later page may have written the same version again, with another value
	case number > v.pages:
		return nil, fmt.Errorf("%w: page %d is missing", ErrMoveStep, v.pages)
	}
	var pairs []rowstore.Pair
	for all := make([]byte, 0, len(r.b)/4); len(r.b) > 0; {
		from := len(all)
		all = append(binary.BigEndian.AppendUint32(all, uint32(m.gid)), r.blob()...)
		p := rowstore.Pair{Key: all[from:], Value: r.blob()}
		if r.err != nil || !isRowData(p.Key) || !v.has(shardOf(p.Key)) {
			return nil, fmt.Errorf("%w: its page has the key %x", ErrMoveStep, p.Key)
		}
		pairs = append(pairs, p)
	}
	if err := m.rows.ImportAll(pairs); err != nil {
		return nil, err
	}
	v.pages++
	return func() { m.publishMove(v.ID, &v) }, m.putMove(&v)
}

// isRowData reports whether a store key is that of a version, a part or a mark.
func isRowData(key []byte) bool {
	if len(key) > keys.RowOffset && keys.Kind(key[groupLen]) == keys.KindPart {
		return key[len(key)-1] == 0
	}
	k, err := keys.Decode(key)
	return err == nil && (k.Kind == keys.KindRow || k.Kind == keys.KindIndex || keys.IsMark(key))
}

func (m *machine) installMove(v *Move, r *reader) (func(), error) {
	pages, at, horizon, forgot := r.uint64(), r.ts(), r.ts(), r.ts()
	var shards []shardState
	for _, id := range v.Shards {
		state := r.blob()
		if len(state) == 0 {
			continue // its first writer has yet to open it
		}
		s, err := decodeShard(id, state)
		if err != nil {
			return nil, errors.Join(ErrMoveStep, err)
		}
		// The shard may bring garbage from below the timestamp up to which this replica counts as clean. A
		// newer timestamp makes the collector scan it anyway, also after a restart.
		if s.supersededTS != 0 {
			s.supersededTS = max(s.supersededTS, at+1)
		}
		if err := m.putShard(&s); err != nil {
			return nil, err
		}
		shards = append(shards, s)
	}
	if r.done() != nil || pages != v.pages {
		return nil, fmt.Errorf("%w: its copy is incomplete", ErrMoveStep)
	}
	// Reads that the source would refuse as too old must not succeed here.
	forgetErr := m.rows.ForgetPast(horizon, v.table(), forgot)
	publish, err := m.setPhase(*v, MoveInstalled)
	return func() {
		for _, s := range shards {
			if s.supersededTS != 0 {
				m.rows.Imported(s.id, s.supersededTS)
			}
		}
		m.shards.add(shards...)
		publish()
	}, errors.Join(err, forgetErr)
}

// endMove ends a move. v is nil if the group has no record of it, and it then cannot begin any more.
func (m *machine) endMove(id schema.Timestamp, v *Move, keep bool, horizon schema.Timestamp) (func(), error) {
	if err := m.noteMove(id); err != nil || v == nil {
		return nil, err
	}
	err := m.rows.ForgetPast(horizon, movesEnded, horizon) // before any row goes (I10)
	for _, t := range m.tapList() {
		if t.move.ID == id {
			t.fail("it has ended")
		}
	}
	var gone []schema.ShardID
	if !keep || v.Phase == MoveReceiving {
		gone = slices.Clone(v.Shards)
	}
	return func() {
		m.shards.remove(gone)
		m.publishMove(id, nil)
		if keep && (v.Phase == MoveClosed || v.Phase == MoveInstalled) {
			m.watches.reportMoved(v.table())
		}
	}, errors.Join(err, m.deleteShards(gone), m.batch.Delete(m.moveKey(id), nil))
}
