package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// One snapshot has as many shards as fill snapshotPages.
	snapshotPages = 4
	// Until all snapshots have been read, later writes wait until they fill heldPages. The longer they wait, the
	// more of them are garbage, and the fewer sorted runs the target has to merge.
	heldPages = 12
	// Their pages then go first, but only maxStreak at a time, so that they cannot keep the snapshots from being sent.
	maxStreak = 3
	// drainPause is how often an Export looks whether the writes that it waits for have ended.
	drainPause = 2 * time.Millisecond
)

// exportedKinds are the keys of a shard that a move copies. Of keys.KindList, it copies only the marks.
var exportedKinds = [...]keys.Kind{keys.KindRow, keys.KindIndex, keys.KindPart, keys.KindList}

// Export reads the shards of a move at the source's leader, during one term. It takes a snapshot of a few shards
// at a time, so that it need not follow the writes to the others yet. It returns the keys of each snapshot, and
// the writes that are applied after it. The two have no key in common, so their order does not matter.
// One goroutine at a time may use an Export, and closes it before the store.
type Export struct {
	// Token differs between any two exports of a group.
	Token [2]uint64

	l    *leader
	opts ExportOptions
	tap  *tap
	// run has the pages that have left the tap.
	run [][]byte
	// streak counts the pages of runs since the last one of a snapshot.
	streak int
	// waited is the size of the tap at the last page.
	waited int
	// isClosed is set by CloseShards.
	isClosed bool

	// covered counts the shards of all snapshots so far. The next four fields belong to the last one.
	covered  int
	snapshot *mvcc.View
	codec    *mvcc.Codec
	parts    *mvcc.Parts
	it       *store.Iterator
	// begun counts the key ranges that the iterators have entered. valid says that the last is at a key.
	begun int
	valid bool
}

// ExportOptions describes the pages of an Export.
type ExportOptions struct {
	// PageBytes is about the size of a page.
	PageBytes int
	// Codec returns a codec with every column of the rows that were committed before the call, also the dropped
	// ones. A segment also has the rows of shards that stay, so sealed parts are turned into ordinary ones.
	Codec func(context.Context, schema.TableID) (*mvcc.Codec, error)
}

// Page is a part of an Export.
type Page struct {
	// Pairs has store keys without their group, and their values. Each has its length before it. The keys
	// of each kind ascend.
	Pairs []byte
	// Shards is how many shards have been read from their snapshots.
	Shards int
	// CaughtUp means that the pages so far have everything that was applied before this one was asked for.
	CaughtUp bool
	// MayRest means that the next page is not urgent: snapshots remain, and new writes arrive more slowly than pages leave.
	MayRest bool
}

// Export begins to read a move that is in the phase MoveSending.
func (mv Mover) Export(ctx context.Context, id schema.Timestamp, o ExportOptions) (*Export, error) {
	g := mv.g
	l, err := g.current(ctx)
	if err != nil {
		return nil, err
	}
	v := g.Moves().find(id)
	if v == nil || v.Phase != MoveSending {
		return nil, fmt.Errorf("%w: group %d is not sending it", ErrMoveStep, g.id)
	}
	x := &Export{Token: [2]uint64{l.term, g.h.proposals.Add(1)}, l: l, opts: o, tap: &tap{move: v}}
	g.m.changeTaps(func(taps []*tap) []*tap { return append(taps, x.tap) })
	if err := x.nextSnapshot(ctx); err != nil {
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

// nextSnapshot replaces the snapshot by one of the next shards.
func (x *Export) nextSnapshot(ctx context.Context) (err error) {
	g, from := x.l.g, x.covered
	for size := int64(0); x.covered < len(x.tap.move.Shards) && size < int64(snapshotPages*x.opts.PageBytes); x.covered++ {
		s, _ := g.m.shardState(x.tap.move.Shards[x.covered])
		size += s.bytes
	}
	next := &Move{Shards: x.tap.move.Shards[from:x.covered]}
	// Settling does most of the work of takeSnapshot without holding up the applier.
	if err := errors.Join(x.closeSnapshot(), g.m.rows.Settle(ctx, next.has)); err != nil {
		return err
	}
	for {
		if err := g.betweenEntries(func() error { return x.takeSnapshot(next) }); err != nil {
			return err
		}
		if x.snapshot != nil {
			break
		}
		if err := x.l.pause(ctx); err != nil {
			return err
		}
	}
	if x.it, err = x.snapshot.NewIter(nil); err == nil {
		x.parts, err = mvcc.NewParts(x.snapshot, mvcc.MaxTimestamp)
	}
	if err == nil {
		x.codec, err = x.opts.Codec(ctx, next.table())
	}
	return err
}

// takeSnapshot takes a snapshot of some shards and adds them to the tap, at the same position in the log.
// It does neither halfway through a large commit, whose later steps may overwrite a version of the snapshot.
func (x *Export) takeSnapshot(next *Move) (err error) {
	m := x.l.g.m
	if len(m.progress) > 0 && x.l.isWritten(next) {
		return nil
	}
	if x.snapshot, err = m.rows.Export(next.Shards); err != nil {
		return errors.Join(ErrMoveStep, err)
	}
	for _, id := range next.Shards {
		s, _ := m.shardState(id)
		x.tap.newest = append(x.tap.newest, s.newestStored())
	}
	return nil
}

// Next returns the next page. After an error the Export is of no more use.
func (x *Export) Next(ctx context.Context) (p Page, err error) {
	shards := len(x.tap.move.Shards)
	for err == nil && !x.seek() && x.it.Error() == nil && x.covered < shards {
		err = x.nextSnapshot(ctx)
	}
	waiting, tapErr := x.tap.size()
	if err != nil || tapErr != nil {
		return p, errors.Join(err, tapErr)
	}
	// Later writes are sent once the stored rows have ended, or earlier if too many of them wait in memory.
	if len(x.run) == 0 && (!x.valid || waiting >= heldPages*x.opts.PageBytes) {
		var horizon schema.Timestamp
		if !x.isClosed { // the target will not learn of a later one
			horizon = x.l.g.m.rows.Collectable(x.tap.move.table())
		}
		if x.run, err = x.tap.take(horizon, x.opts.PageBytes); err != nil {
			return p, err
		}
		p.CaughtUp = !x.valid
	}
	// While both kinds of pages wait, a page of stored rows follows each streak of later writes, so that the copy ends.
	if len(x.run) > 0 && (!x.valid || x.streak < maxStreak) {
		p.Pairs = x.run[0]
		x.run, x.streak = slices.Delete(x.run, 0, 1), x.streak+1
	} else if x.streak = 0; x.valid {
		if p.Pairs, err = x.readStored(); err != nil {
			return p, err
		}
	}
	if p.Shards = x.covered; x.valid {
		p.Shards = (x.begun - 1) / len(exportedKinds)
	}
	p.CaughtUp = p.CaughtUp && len(x.run) == 0
	p.MayRest = p.Shards < shards && len(x.run) == 0 && waiting-x.waited < x.opts.PageBytes
	x.waited = waiting
	// After its term a replica may receive a Raft snapshot, whose writes pass no tap.
	if !x.l.g.Holds(x.l.term) {
		return p, fmt.Errorf("%w: the leader has changed", ErrMoveStep)
	}
	return p, x.it.Error()
}

// readStored returns a page with the next keys of the snapshot.
func (x *Export) readStored() ([]byte, error) {
	page := make([]byte, 0, x.opts.PageBytes+x.opts.PageBytes/16)
	for ; x.seek() && len(page) < x.opts.PageBytes; x.valid = x.it.Next() {
		if key := x.it.Key(); keys.Kind(key[groupLen]) == keys.KindList && !keys.IsMark(key) {
			continue // the page of a list is of no use without its segment
		}
		value, err := x.it.ValueAndErr()
		if err == nil && keys.Kind(x.it.Key()[groupLen]) == keys.KindPart {
			value, err = x.parts.Unseal(x.codec, x.it.Key(), value)
		}
		if err != nil {
			return nil, err
		}
		page = AppendPair(page, x.it.Key(), value)
	}
	return page, nil
}

// seek moves to the snapshot's next key range if the current one has ended. It reports whether there is a key.
func (x *Export) seek() bool {
	shards, kinds := x.tap.move.Shards, len(exportedKinds)
	for ; !x.valid && x.it.Error() == nil && x.begun < x.covered*kinds; x.begun++ {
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
	if x.covered < len(v.Shards) { // a later snapshot could lack history that the summary promises
		return nil, fmt.Errorf("%w: it has not caught up", ErrMoveStep)
	}
	if err := l.closeAndDrain(ctx, v); err != nil {
		return nil, err
	}
	x.isClosed = true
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
		if err := l.pause(ctx); err != nil {
			return err
		}
	}
	l.g.m.mu.Lock()
	defer l.g.m.mu.Unlock()
	if !l.alive() { // the writes have only ended with the term, and the next leader may commit them
		return ErrNotLeader
	}
	return nil
}

func (l *leader) pause(ctx context.Context) error {
	select {
	case <-time.After(drainPause):
		return nil
	case <-l.lost:
		return ErrNotLeader
	case <-ctx.Done():
		return ctx.Err()
	}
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
func (x *Export) Close() error {
	x.l.g.m.changeTaps(func(taps []*tap) []*tap { return slices.DeleteFunc(taps, func(t *tap) bool { return t == x.tap }) })
	return x.closeSnapshot()
}

func (x *Export) closeSnapshot() (err error) {
	if x.parts != nil {
		err = x.parts.Close()
	}
	if x.it != nil {
		err = errors.Join(err, x.it.Close())
	}
	if x.snapshot != nil {
		err = errors.Join(err, x.snapshot.Close())
	}
	x.parts, x.it, x.snapshot = nil, nil, nil
	return err
}
