package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxTapBytes bounds the writes that wait to be exported. A move that falls further behind fails.
	maxTapBytes = 64 << 20
	// drainPause is how often CloseShards looks whether the admitted writes have ended.
	drainPause = 2 * time.Millisecond
)

// exportedKinds are the keys of a shard that a move copies. Of keys.KindList, it copies only the marks.
var exportedKinds = [...]keys.Kind{keys.KindRow, keys.KindIndex, keys.KindPart, keys.KindList}

// Export reads the shards of a move at the source's leader, during one term. It returns a snapshot of
// their keys, and every write that is applied after that snapshot. The two have no key in common, so
// their order does not matter. One goroutine at a time may use it, and closes it before the store.
type Export struct {
	// Token differs between any two exports of a group.
	Token [2]uint64

	l        *leader
	tap      *tap
	snapshot *mvcc.View
	parts    *mvcc.Parts
	it       *store.Iterator
	// begun counts the key ranges that the iterator has entered. valid says that it is at a key.
	begun int
	valid bool
}

// Page is a part of an Export.
type Page struct {
	// Pairs has store keys without their group, and their values. Each has its length before it.
	Pairs []byte
	// Shards is how many shards of the snapshot have been read.
	Shards int
	// CaughtUp means that the pages so far have everything that was applied before this one was asked for.
	CaughtUp bool
}

// tap collects the writes that the applier makes to the shards of a move.
type tap struct {
	move *Move

	mu    sync.Mutex
	pairs []byte
	key   []byte
	err   error
}

func (t *tap) add(w *mvcc.Write, ts schema.Timestamp) {
	if !t.move.has(w.Shard) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.err != nil:
	case len(t.pairs) > maxTapBytes:
		t.pairs, t.err = nil, fmt.Errorf("%w: the shards are written faster than they are copied", ErrMoveStep)
	case w.Kind == mvcc.Pack:
		t.key = keys.AppendPart(t.key[:0], 0, w.Shard, w.Key)
		t.pairs = AppendPair(t.pairs, t.key, mvcc.AppendPartValue(nil, ts, w.Value))
	default:
		t.key = w.AppendKey(t.key[:0], 0, ts)
		t.pairs = AppendPair(t.pairs, t.key, w.Value)
	}
}

// take removes about size bytes of pairs, and reports whether that was all.
func (t *tap) take(size int) (pairs []byte, all bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := reader{b: t.pairs}
	for len(r.b) > 0 && len(t.pairs)-len(r.b) < size {
		r.blob()
		r.blob()
	}
	pairs, t.pairs = slices.Clip(t.pairs[:len(t.pairs)-len(r.b)]), r.b
	return pairs, len(r.b) == 0, t.err
}

// sortPairs returns pairs in the order of their keys, in which each replica of the target stores them
// faster. Pairs with equal keys keep their order, because the later one counts.
func sortPairs(pairs []byte) []byte {
	type pair struct {
		key      []byte
		from, to int
	}
	var all []pair
	for r := (reader{b: pairs}); len(r.b) > 0; {
		from := len(pairs) - len(r.b)
		key, _ := r.blob(), r.blob()
		all = append(all, pair{key, from, len(pairs) - len(r.b)})
	}
	slices.SortFunc(all, func(a, b pair) int { return cmp.Or(bytes.Compare(a.key, b.key), a.from-b.from) })
	sorted := make([]byte, 0, len(pairs))
	for _, p := range all {
		sorted = append(sorted, pairs[p.from:p.to]...)
	}
	return sorted
}

func (t *tap) fail(why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pairs, t.err = nil, fmt.Errorf("%w: %s", ErrMoveStep, why)
}

// failExport fails the export of shards that lose keys other than by a write.
func (m *machine) failExport(ids []schema.ShardID) {
	if t := m.tap.Load(); t != nil && slices.ContainsFunc(ids, t.move.has) {
		t.fail("a shard or an index has been dropped")
	}
}

// Export begins to read a move that is in the phase MoveSending. The group's previous Export fails.
func (mv Mover) Export(ctx context.Context, id schema.Timestamp) (*Export, error) {
	g := mv.g
	l, err := g.current(ctx)
	if err != nil {
		return nil, err
	}
	v := g.Moves().find(id)
	if v == nil || v.Phase != MoveSending {
		return nil, fmt.Errorf("%w: group %d is not sending it", ErrMoveStep, g.id)
	}
	// This does most of the work of start without holding up the applier.
	if err := g.m.rows.Settle(ctx, v.has); err != nil {
		return nil, err
	}
	x := &Export{Token: [2]uint64{l.term, g.h.proposals.Add(1)}, l: l, tap: &tap{move: v}}
	if err := g.betweenEntries(x.start); err != nil {
		return nil, err
	}
	if x.it, err = x.snapshot.NewIter(nil); err == nil {
		x.parts, err = mvcc.NewParts(x.snapshot, mvcc.MaxTimestamp)
	}
	if err != nil {
		return nil, errors.Join(err, x.Close())
	}
	return x, nil
}

// betweenEntries has the applier call f, and waits for that.
func (g *Group) betweenEntries(f func() error) error {
	var begun atomic.Bool
	done := make(chan error, 1)
	g.applyq.ask(func() {
		if begun.CompareAndSwap(false, true) {
			done <- f()
		}
	})
	select {
	case err := <-done:
		return err
	case <-g.ctx.Done():
		if begun.CompareAndSwap(false, true) {
			return g.h.closedOr(ErrNotLeader)
		}
		return <-done
	}
}

// start takes the snapshot and sets the tap, at the same position in the log.
func (x *Export) start() (err error) {
	m, v := x.l.g.m, x.tap.move
	if len(m.progress) > 0 && x.l.isWritten(v) { // a later step may overwrite a version of the snapshot
		return fmt.Errorf("%w: a large commit is being applied", ErrMoveStep)
	}
	if x.snapshot, err = m.rows.Export(v.Shards); err != nil {
		return errors.Join(ErrMoveStep, err)
	}
	if old := m.tap.Swap(x.tap); old != nil {
		old.fail("another one has begun")
	}
	return nil
}

// Storage returns the storage ID of the exported table.
func (x *Export) Storage() schema.TableID { return x.tap.move.table() }

// Next returns a page of about size bytes. A segment also has the rows of shards that stay, so sealed
// parts are turned into ordinary ones. The codec for that must be newer than the Export, and include
// the dropped columns. After an error the Export is of no more use.
func (x *Export) Next(codec *mvcc.Codec, size int) (p Page, err error) {
	// New writes get only half of a page, so that they cannot keep the snapshot from being sent.
	if p.Pairs, p.CaughtUp, err = x.tap.take(size / 2); err != nil {
		return p, err
	}
	p.Pairs = sortPairs(p.Pairs)
	shards := x.tap.move.Shards
	for x.seek() && len(p.Pairs) < size {
		if key := x.it.Key(); keys.Kind(key[groupLen]) == keys.KindList && !keys.IsMark(key) {
			x.valid = x.it.Next() // the page of a list is of no use without its segment
			continue
		}
		value, err := x.it.ValueAndErr()
		if err == nil && keys.Kind(x.it.Key()[groupLen]) == keys.KindPart {
			value, err = x.parts.Unseal(codec, x.it.Key(), value)
		}
		if err != nil {
			return p, err
		}
		p.Pairs = AppendPair(p.Pairs, x.it.Key(), value)
		x.valid = x.it.Next()
	}
	if p.Shards = len(shards); x.valid {
		p.Shards, p.CaughtUp = (x.begun-1)/len(exportedKinds), false
	}
	// After its term a replica may receive a Raft snapshot, whose writes pass no tap.
	if !x.l.g.Holds(x.l.term) {
		return p, fmt.Errorf("%w: the leader has changed", ErrMoveStep)
	}
	return p, x.it.Error()
}

// seek moves to the next key range if the current one has ended. It reports whether there is a key.
func (x *Export) seek() bool {
	shards, kinds := x.tap.move.Shards, len(exportedKinds)
	for ; !x.valid && x.it.Error() == nil && x.begun < len(shards)*kinds; x.begun++ {
		id := shards[x.begun/kinds]
		x.it.SetBounds(shardRange(x.l.g.id, exportedKinds[x.begun%kinds], id))
		x.valid = x.it.First()
	}
	return x.valid
}

// CloseShards makes the group refuse writes to the shards, and waits for those that it has admitted.
// The next page that has caught up is then the last. The result is the summary for Mover.Install.
func (x *Export) CloseShards(ctx context.Context) (summary []byte, err error) {
	l, m, v := x.l, x.l.g.m, x.tap.move
	if err := l.closeAndDrain(ctx, v); err != nil {
		return nil, err
	}
	summary = appendTS(appendTS(nil, m.rows.Horizon()), m.rows.Forgot(v.table()))
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range v.Shards {
		var state []byte
		if s, _ := m.shards.find(id); s != nil {
			state = appendShardState(nil, s)
		}
		summary = appendBlob(summary, state)
	}
	return summary, nil
}

// closeAndDrain makes the group refuse writes to the shards of a move, and waits for those that it has admitted.
func (l *leader) closeAndDrain(ctx context.Context, v *Move) error {
	if err := l.moveStep(ctx, stepClose, v.ID, nil); err != nil {
		return err
	}
	for l.isWritten(v) {
		// This resolves the prepared transactions that have been decided.
		if _, err := l.g.TableBarrier(ctx, mvcc.MaxTimestamp, v.table()); err != nil {
			return err
		}
		select {
		case <-time.After(drainPause):
		case <-l.lost:
			return ErrNotLeader
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	l.g.m.mu.Lock()
	defer l.g.m.mu.Unlock()
	if !l.alive() { // the writes have only ended with the term, and the next leader may commit them
		return ErrNotLeader
	}
	return nil
}

// isWritten reports whether an admitted or prepared transaction writes the shards.
func (l *leader) isWritten(v *Move) bool {
	l.g.m.mu.Lock()
	defer l.g.m.mu.Unlock()
	for _, shards := range l.writing {
		if slices.ContainsFunc(shards, func(u shardUse) bool { return v.has(u.id) }) {
			return true
		}
	}
	return false
}

// Close releases the Export.
func (x *Export) Close() (err error) {
	x.l.g.m.tap.CompareAndSwap(x.tap, nil)
	if x.parts != nil {
		err = x.parts.Close()
	}
	if x.it != nil {
		err = errors.Join(err, x.it.Close())
	}
	return errors.Join(err, x.snapshot.Close())
}
