package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Local changes the format in which a group stores its rows, among versions, parts and segments. All
// replicas make a change at the same position of the log. A replica without others makes it directly,
// so that it does not write the data twice. A Local belongs to the leader, and is valid for one term.
type Local struct {
	*leader
	isDraft bool
}

// OfDraft returns a Local for a table that no transaction reads or writes below its newest commit. Its
// rewrites leave the group's horizon alone, so they need not wait for the readers of other tables.
func (l Local) OfDraft() Local { return Local{leader: l.leader, isDraft: true} }

// draftFlag is set in the piece count of a cmdRewrite that comes from Local.OfDraft.
const draftFlag = 1 << 31

// Local returns the Local of the present term. If this replica does not lead, the result refuses all
// changes.
func (g *Group) Local() Local {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	if g.leader == nil || !g.leader.ready {
		return Local{}
	}
	return Local{leader: g.leader}
}

// Apply applies a batch, which must not change the content of the group's rows.
func (l Local) Apply(b *store.Batch) error {
	return l.rewrite(context.Background(), &rewrite{batch: b.Repr()})
}

// Repacked is one of the parts that Repack stores. RowKey is the key of its first row, and Part is
// encoded as in a write of mvcc.Pack.
type Repacked struct{ RowKey, Part []byte }

// Repack replaces a shard's rows in the half-open range [from, to) of row keys with parts. from and to
// are encoded as bounds. The parts must have the same rows as of last, which is the shard's newest
// commit. No transaction may read below last any more.
//
// ok is false, and nothing is done, if the shard has a newer commit by now. The same holds if a
// prepared or deciding transaction writes the shard, because its coordinator may have abandoned it and
// its rows may be older.
func (l Local) Repack(ctx context.Context, id schema.ShardID, last schema.Timestamp, from, to []byte, parts []Repacked) (ok bool, err error) {
	w := rewrite{}
	w.add(l, reshaped{id: id, last: last, from: from, to: to, parts: parts, done: &ok})
	err = l.rewrite(ctx, &w)
	return ok, err
}

// Exchange is what Local.Exchange puts in the place of the rows of a shard.
type Exchange struct {
	ID   schema.ShardID
	Last schema.Timestamp
	In   []Repacked
	// Done is set when it is done.
	Done bool
}

// Exchange is Repack for many whole shards.
func (l Local) Exchange(ctx context.Context, shards []Exchange) error {
	w := rewrite{}
	for i := range shards {
		x := &shards[i]
		w.add(l, reshaped{id: x.ID, last: x.Last, parts: x.In, done: &x.Done})
	}
	return l.rewrite(ctx, &w)
}

// rewrite is the content of a cmdRewrite, which is applied atomically.
type rewrite struct {
	shards []reshaped // of one table
	batch  []byte     // of the data store, as its Repr has it
	// fenced says that newer commits do not matter, because a Fence has kept them out of the range.
	// The shard must then still be the one that was opened at openRev.
	fenced  bool
	openRev int64
	isDraft bool // see Local.OfDraft
	// lists makes it a cmdPackIndexes, which has neither shards nor a batch.
	lists []*PackedIndex
	// mustBeLogged sends it through the log even if the group has no other replica.
	mustBeLogged bool
}

// setDone tells the caller for which of its shards or lists the rewrite has been applied.
func (w *rewrite) setDone(done []bool) {
	for i, s := range w.shards {
		*s.done = done[i]
	}
	for i, x := range w.lists {
		x.Done = done[i]
	}
}

// reshaped has rows of a shard in a new format, with the arguments of Local.Repack. If from is empty,
// it covers the whole shard.
type reshaped struct {
	id       schema.ShardID
	last     schema.Timestamp
	from, to []byte
	parts    []Repacked
	done     *bool // set when it is done; no part of the encoding
}

// add adds rows unless a write to their shard is admitted but not yet applied. A part that is admitted
// later has higher row IDs than these rows (refuseLateParts).
func (w *rewrite) add(l Local, s reshaped) {
	if l.leader == nil {
		return
	}
	l.g.m.mu.Lock()
	defer l.g.m.mu.Unlock()
	if l.isWriting(s.id) {
		return
	}
	if w.isDraft = l.isDraft; !w.isDraft {
		l.repacked = max(l.repacked, s.last)
	}
	w.shards = append(w.shards, s)
}

// isWriting reports whether a write to a shard is admitted but not yet applied. The caller holds the group's mutex.
func (l Local) isWriting(id schema.ShardID) bool {
	for _, shards := range l.writing {
		if slices.ContainsFunc(shards, func(u shardUse) bool { return u.id == id }) {
			return true
		}
	}
	return false
}

func (w *rewrite) append(dst []byte) []byte {
	if len(w.lists) > 0 {
		return appendPackedIndexes(dst, w.lists)
	}
	dst = binary.AppendUvarint(dst, uint64(len(w.shards)))
	for i := range w.shards {
		s := &w.shards[i]
		dst = appendBlob(appendBlob(appendTS(keys.AppendShard(dst, s.id), s.last), s.from), s.to)
		dst = binary.AppendUvarint(dst, uint64(len(s.parts)))
		for _, p := range s.parts {
			dst = appendBlob(appendBlob(dst, p.RowKey), p.Part)
		}
	}
	return append(dst, w.batch...)
}

func decodeRewrite(b []byte) (w rewrite, err error) {
	r := reader{b: b}
	w.shards = make([]reshaped, r.count(keys.ShardLen+8+3))
	for i := range w.shards {
		s := &w.shards[i]
		if id := r.bytes(keys.ShardLen); id != nil {
			s.id = keys.Shard(id)
		}
		s.last, s.from, s.to = r.ts(), r.blob(), r.blob()
		s.parts = make([]Repacked, r.count(2))
		for j := range s.parts {
			s.parts[j] = Repacked{r.blob(), r.blob()}
		}
	}
	w.batch = r.b
	return w, r.err
}

// errShared says that a replica is not the only one any more.
var errShared = errors.New("replica: other replicas have to follow")

// rewrite applies w to the group. Once it has begun, it ignores ctx and returns only when w is applied
// or never will be, because the next rewrite builds on this one.
func (l Local) rewrite(ctx context.Context, w *rewrite) error {
	switch {
	case l.leader == nil:
		return ErrNotLeader
	case len(w.shards)+len(w.batch)+len(w.lists) == 0 || ctx.Err() != nil:
		return ctx.Err()
	}
	isRewritten := func(id schema.ShardID) bool {
		return slices.ContainsFunc(w.shards, func(s reshaped) bool { return s.id == id })
	}
	if err := l.g.m.rows.Settle(ctx, isRewritten); err != nil {
		return err
	}
	if !l.g.shared.Load() && !w.mustBeLogged {
		if err := l.alone(w); err != errShared {
			return err
		}
	}
	cmd, body := cmdRewrite, []byte(nil)
	if w.fenced {
		cmd, body = cmdFencedRewrite, appendUint64s(nil, uint64(w.openRev))
	} else if len(w.lists) > 0 {
		cmd = cmdPackIndexes
	}
	body = w.append(body)
	pieces := uint32(0)
	for ; len(body) > MaxInline; pieces++ {
		_, err := l.submit(context.Background(), cmdPiece, 4+MaxInline, func(b []byte) []byte {
			return append(binary.LittleEndian.AppendUint32(b, pieces), body[:MaxInline]...)
		})
		if err != nil {
			return err
		}
		body = body[MaxInline:]
	}
	if w.isDraft {
		pieces |= draftFlag
	}
	res, err := l.submit(context.Background(), cmd, 4+len(body), func(b []byte) []byte {
		return append(binary.LittleEndian.AppendUint32(b, pieces), body...)
	})
	if err != nil {
		return err
	}
	w.setDone(res.reshaped)
	return nil
}

// alone applies a rewrite to this replica only, between two entries and without the log. A crash may
// undo it, and the rows are then rewritten again later.
func (l Local) alone(w *rewrite) error {
	g := l.g
	return g.betweenEntries(func() (err error) {
		g.m.mu.Lock()
		alive := l.alive()
		g.m.mu.Unlock()
		switch {
		case !alive:
			return ErrNotLeader
		case g.shared.Load():
			return errShared
		}
		g.m.rows.Lock()
		defer g.m.rows.Unlock()
		defer g.m.batch.Reset()
		ok, err := g.m.reshape(w)
		if err == nil {
			err = g.m.applyBatch()
		}
		if err == nil {
			w.setDone(ok)
		}
		return err
	})
}

// Pieces of a rewrite that does not fit into an entry wait in the store for the last one. Those of a leader
// that was lost stay until the next comes with some.

func (m *machine) pieceKey(n uint32) []byte {
	return keys.AppendEnd(binary.BigEndian.AppendUint32(keys.AppendPrefix(nil, m.gid, kindPiece), n))
}

// piece stores a piece of a rewrite. body has the piece's number, followed by its bytes.
func (m *machine) piece(body []byte) error {
	r := reader{b: body}
	n := r.uint32()
	if r.err != nil {
		return r.err
	}
	if n == 0 {
		if err := m.dropPieces(); err != nil {
			return err
		}
	}
	return m.batch.Set(m.pieceKey(n), r.b, nil)
}

func (m *machine) dropPieces() error {
	from, to := keys.KindBounds(m.gid, kindPiece)
	return m.batch.DeleteRange(from, to, nil)
}

// rewrite applies a cmdRewrite, cmdFencedRewrite or cmdPackIndexes. body has the number of earlier
// pieces, followed by the last piece.
func (m *machine) rewrite(cmd command, body []byte, res *result) error {
	r := reader{b: body}
	pieces := r.uint32()
	isDraft := pieces&draftFlag != 0
	if pieces &^= draftFlag; pieces > 0 {
		var all []byte
		for n := range pieces {
			v, err := getCopy(m.data.Reader(), m.pieceKey(n))
			if err != nil {
				return fmt.Errorf("piece %d: %w", n, err)
			}
			all = append(all, v...)
		}
		r.b = append(all, r.b...)
		if err := m.dropPieces(); err != nil {
			return err
		}
	}
	if cmd == cmdPackIndexes {
		lists, err := decodePackedIndexes(r.b)
		if err = errors.Join(r.err, err); err == nil {
			res.reshaped, err = m.packIndexes(lists)
		}
		return err
	}
	openRev, fenced := int64(0), cmd == cmdFencedRewrite
	if fenced {
		openRev = int64(r.uint64())
	}
	w, err := decodeRewrite(r.b)
	if err = errors.Join(r.err, err); err != nil {
		return err
	}
	w.fenced, w.openRev, w.isDraft = fenced, openRev, isDraft
	res.reshaped, err = m.reshape(&w)
	return err
}

// reshape adds the effects of a rewrite to the batch. done reports for each of its shards whether it
// was rewritten.
func (m *machine) reshape(w *rewrite) (done []bool, err error) {
	if len(w.lists) > 0 {
		return m.packIndexes(w.lists)
	}
	if len(w.batch) > 0 {
		from, to := keys.GroupBounds(m.gid)
		if err := store.Replay(m.batch, w.batch, from, to); err != nil {
			return nil, err
		}
	}
	var resting []*reshaped
	newest := schema.Timestamp(0)
	done = make([]bool, len(w.shards))
	for i := range w.shards {
		s := &w.shards[i]
		if w.fenced {
			now, ok := m.shardState(s.id)
			done[i] = ok && now.openRev == w.openRev && s.last != 0 && s.last <= now.lastTS
		} else if done[i], err = m.rests(s.id, s.last); err != nil {
			return nil, err
		}
		if done[i] {
			resting, newest = append(resting, s), max(newest, s.last)
		}
	}
	if newest == 0 { // the table may be gone
		return done, nil
	}
	if err := m.put(resting); err != nil {
		return nil, err
	}
	// No transaction reads below newest any more. The horizon enforces that under later leaders too.
	horizon := newest
	if w.isDraft {
		horizon = 0
	}
	return done, m.rows.ForgetPast(horizon, w.shards[0].id.Table, newest)
}

// put replaces this replica's rows with the given parts. The replica may have more versions and parts
// than the leader had, because each replica collects garbage at its own time.
func (m *machine) put(shards []*reshaped) error {
	var ids, whole []schema.ShardID
	var ranges []rowstore.Range
	for _, s := range shards {
		if ids = append(ids, s.id); len(s.from) == 0 {
			whole = append(whole, s.id)
		} else {
			ranges = append(ranges, rowstore.Range{From: s.from, To: s.to})
		}
	}
	err := m.rows.Replace(ids, append(ranges, m.spans(whole, keys.KindRow)...))
	for _, s := range shards {
		for i := 0; i < len(s.parts) && err == nil; i++ {
			w := mvcc.Write{Shard: s.id, Kind: mvcc.Pack, Key: s.parts[i].RowKey, Value: s.parts[i].Part}
			_, err = w.Put(m.batch, m.gid, s.last)
		}
	}
	return err
}

// rests reports whether last is the newest commit of a shard, and no prepared transaction writes it.
func (m *machine) rests(id schema.ShardID, last schema.Timestamp) (bool, error) {
	if s, ok := m.shardState(id); !ok || s.lastTS != last {
		return false, nil
	}
	busy, err := m.prepared(id)
	return !busy, err
}

// prepared reports whether a prepared transaction may write a shard. A transaction with staged chunks
// always counts, because reading them would take too long.
func (m *machine) prepared(id schema.ShardID) (bool, error) {
	for _, p := range m.preps {
		ws, closer, err := m.prepWrites(p)
		if err != nil {
			return false, err
		}
		found := p.staged > 0
		it := mvcc.ReadWrites(ws)
		for !found && it.Next() {
			found = it.Write.Shard == id
		}
		if err := errors.Join(it.Err(), closer()); found || err != nil {
			return found, err
		}
	}
	return false, nil
}
