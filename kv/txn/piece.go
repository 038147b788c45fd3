package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/writeindex"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxPieces bounds the pieces of one group: what replica takes as chunks.
	maxPieces = 1<<16 - 1
	// maxRow bounds the bytes of a row as it is written: a value of 16 MiB and what usually stands beside
	// it. One that does not fit into a piece with others has its own, which is always staged.
	maxRow = 16<<20 + 64<<10 - blockRoom
	// maxRestoredRow also has room for the defaults of columns that were added after the row was written.
	// They are part of the descriptor, so they take less than 8 MiB.
	maxRestoredRow = replica.MaxChunk - blockRoom
	// maxKey bounds the bytes of a row key or an entry of an index.
	maxKey = replica.MaxInline
)

// piece is a part of a transaction's writes in one group. Once sealed it changes no
// more, but for giving up its memory after it was staged.
type piece struct {
	ws     mvcc.WriteSet
	size   int     // bytes; of a piece that gave up its memory too
	blocks []block // of a sealed piece
	// staged is closed when Stage has returned; nil before it is called.
	staged chan struct{}
	// off is true when the memory was given up: the writes are in the group only.
	// Guarded by the list's mu.
	off bool
}

// block is where the writes of a shard are in a piece.
type block struct {
	shard  schema.ShardID
	offset int // of the block in the encoded set
}

// list is a transaction's writes in one group.
type list struct {
	txn    *Txn
	group  *route.Group
	pieces []*piece // the last one may be open
	open   bool     // the last piece takes more writes
	// held is the bytes in memory, first the first piece that is not being staged.
	held, first int
	// high is how many chunks the group may hold: numbers below it were staged.
	high int

	// seen is up to where the current statement sees the writes.
	seen   position
	sorted map[schema.TableID]*sortedWrites
	// indexed replaces the pieces at a site that keeps an index of the writes.
	indexed *writeindex.View
	// reserved: the group may have promised rows to the transaction.
	reserved bool

	calls chan struct{} // bounds the calls of Stage in flight
	wg    sync.WaitGroup

	mu sync.Mutex // guards err, delayed and pieces' off
	// delayed means that a copy of a call of Stage may still arrive, so its chunk must never change.
	delayed bool
	err     error // the first failure of Stage or cut
}

// room returns the piece that takes the next writes, with space for at least need
// bytes of them.
func (l *list) room(need int) (*piece, error) {
	filled := false
	if l.open {
		p := l.pieces[len(l.pieces)-1]
		filled = p.ws.Len() >= replica.MaxInline/2
		if p.ws.Len()+blockRoom+need <= replica.MaxInline {
			return p, nil
		}
		if err := l.seal(); err != nil {
			return nil, err
		}
	}
	if len(l.pieces) == maxPieces {
		return nil, &TooLargeError{Limit: l.txn.db.opts.MaxTxnBytes}
	}
	p := l.txn.newPiece()
	if filled { // more is likely to follow what filled a piece
		p.ws.Grow(replica.MaxInline)
	}
	l.pieces = append(l.pieces, p)
	l.open = true
	return p, nil
}

// maxRecycledPiece is the largest write set whose memory is recycled.
const maxRecycledPiece = 512 << 10

// newPiece returns an empty piece. Only a transaction of a single statement gets recycled memory,
// because others may stay open for long and write little.
func (t *Txn) newPiece() *piece {
	if !t.Early {
		if p, ok := t.db.sparePieces.Get().(*piece); ok {
			return p
		}
	}
	return &piece{}
}

// recycle passes the memory of a list that has been committed on this node to a later transaction.
// It does nothing if a statement has seen the writes, because its scans may still be open.
func (l *list) recycle() {
	if len(l.pieces) != 1 || l.high > 0 || l.seen != (position{}) || l.pieces[0].size > maxRecycledPiece {
		return
	}
	p := l.pieces[0]
	p.ws.Reset()
	*p, l.pieces = piece{ws: p.ws}, nil
	l.txn.db.sparePieces.Put(p)
}

// blockRoom is more than the heads of a set, a block and a write take, with a time hint.
const blockRoom = 64

// wrote accounts for writes that were appended to the open piece, of which it had
// before bytes.
func (l *list) wrote(p *piece, before int) error {
	n := p.ws.Len() - before
	l.held += n
	return l.txn.grow(n)
}

// seal ends the open piece and stages the oldest ones if too much lies in memory.
func (l *list) seal() error {
	if !l.open {
		return nil
	}
	l.open = false
	p := l.pieces[len(l.pieces)-1]
	p.size = p.ws.Len()
	ws := p.ws.Bytes()
	for off := 0; off < len(ws); {
		at := max(off, 1)
		b, next, err := mvcc.NextBlock(ws, off)
		if err != nil {
			return err
		}
		if n := len(p.blocks); n == 0 || p.blocks[n-1].shard != b.Shard {
			p.blocks = append(p.blocks, block{b.Shard, at})
		}
		off = next
	}
	if l.held > l.txn.db.opts.StageBytes || l.first > 0 {
		return l.stage(len(l.pieces))
	}
	return nil
}

// stage hands the pieces before end to the group's log. It waits when too many are
// on their way.
func (l *list) stage(end int) error {
	if t := l.txn; l.calls == nil && l.first < end {
		l.calls = make(chan struct{}, t.db.opts.StageCalls)
		t.ctxOnce.Do(func() { t.ctx, t.cancel = context.WithCancel(context.Background()) }) // lists finish concurrently
	}
	for ; l.first < end; l.first++ {
		if err := l.failed(); err != nil {
			return err
		}
		p, chunk := l.pieces[l.first], uint32(l.first)
		select {
		case l.calls <- struct{}{}:
		case <-l.txn.ctx.Done():
			return context.Cause(l.txn.ctx)
		}
		l.high = max(l.high, l.first+1)
		l.held -= p.size
		p.staged = make(chan struct{})
		l.wg.Go(func() {
			err := l.stageChunk(chunk, p.ws.Bytes())
			l.mu.Lock()
			if err != nil && l.err == nil {
				l.err = fmt.Errorf("stage in group %d: %w", l.group.ID(), err)
			}
			if err == nil {
				p.off = true
				p.ws = mvcc.WriteSet{}
			}
			l.mu.Unlock()
			close(p.staged)
			<-l.calls
		})
	}
	return nil
}

// stageChunk stores a chunk in the group. It repeats a call whose outcome is unknown, so that a
// load survives a change of the leader.
func (l *list) stageChunk(chunk uint32, ws []byte) error {
	for backoff := (route.Backoff{}); ; {
		err := l.group.Stage(l.txn.ctx, l.txn.id, chunk, ws)
		if !errors.Is(err, replica.ErrUnknown) || !l.txn.db.shared() || !backoff.Wait(l.txn.ctx) {
			return err
		}
		l.mu.Lock()
		l.delayed = true
		l.mu.Unlock()
	}
}

// end returns the position behind all writes. It ends the open block, so that readers meet only such as do not
// change any more.
func (l *list) end() position {
	if !l.open {
		return position{piece: len(l.pieces)}
	}
	ws := &l.pieces[len(l.pieces)-1].ws
	ws.EndBlock()
	return position{len(l.pieces) - 1, ws.Len()}
}

// wait waits for the calls of Stage and returns the first failure.
func (l *list) wait() error {
	l.wg.Wait()
	return l.failed()
}

func (l *list) failed() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// cut drops the writes behind a position.
func (l *list) cut(at position) error {
	// The dropped chunks' numbers are used again: their calls must be over.
	err := l.wait()
	if !l.end().after(at) {
		return err
	}
	n, size := at.piece, at.offset
	if l.open && n == len(l.pieces)-1 && size > 0 && err == nil {
		return l.cutOpenPiece(at)
	}
	if size > 0 && size == l.pieces[n].size { // sealed as it was
		n, size = n+1, 0
	}
	l.mu.Lock()
	if l.delayed && n < l.high && err == nil {
		l.err = fmt.Errorf("%w: a delayed write to group %d cannot be undone", ErrLost, l.group.ID())
		err = l.err
	}
	l.mu.Unlock()
	var rest *piece
	if size > 0 && err == nil {
		var ws []byte
		if ws, err = l.bytes(l.pieces[n], n, nil); err == nil {
			rest = &piece{}
			err = rest.ws.Load(ws[:size])
		}
		l.mu.Lock()
		l.err = err // writes before the position are lost: no later cut brings them back
		l.mu.Unlock()
	}
	l.open = false
	for _, p := range l.pieces[n:] {
		l.txn.bytes -= int64(max(p.size, p.ws.Len()))
	}
	clear(l.pieces[n:])
	l.pieces = l.pieces[:n]
	l.first = min(l.first, n)
	l.held = 0
	for _, p := range l.pieces[l.first:] {
		l.held += p.size
	}
	if rest != nil {
		l.pieces, l.open = append(l.pieces, rest), true
		l.held += size
		l.txn.bytes += int64(size)
	}
	if at = l.end(); l.seen.after(at) {
		l.seen = at
	}
	l.unsort(at)
	return err
}

// cutOpenPiece is cut for a position in the open piece. It copies nothing, so a loop that rolls back
// in each round does not pay for the writes of earlier rounds.
func (l *list) cutOpenPiece(at position) error {
	ws := &l.pieces[at.piece].ws
	dropped := ws.Len() - at.offset
	if err := ws.Truncate(at.offset); err != nil {
		return err
	}
	l.held -= dropped
	l.txn.bytes -= int64(dropped)
	if l.seen.after(at) {
		l.seen = at
	}
	l.unsort(at)
	return nil
}

// has reports whether a sealed piece writes a table.
func (p *piece) has(id schema.TableID) bool {
	return slices.ContainsFunc(p.blocks, func(b block) bool { return b.shard.Table == id })
}

// bytes returns the encoded writes of a sealed piece: from memory, or as the group
// has them, in the snapshot r or, if that is nil, at its leader. The caller must not change them.
func (l *list) bytes(p *piece, chunk int, r store.Reader) ([]byte, error) {
	l.mu.Lock()
	ws, off := p.ws.Bytes(), p.off
	l.mu.Unlock()
	if !off {
		return ws, nil
	}
	if r == nil {
		ws, err := l.group.Chunk(l.txn.db.halted, l.txn.id, uint32(chunk))
		return ws, groupError(err)
	}
	v, c, err := r.Get(keys.Chunk(l.group.ID(), l.txn.id, uint32(chunk)))
	if err != nil {
		return nil, fmt.Errorf("staged chunk %d of group %d: %w", chunk, l.group.ID(), err)
	}
	ws = append([]byte(nil), v...)
	return ws, c.Close()
}

// finish brings the list into the form that Commit and Prepare want: staged chunks
// 0 … staged-1 and a rest of at most one piece. An empty list has neither.
func (l *list) finish() (staged uint32, rest []byte, err error) {
	if err := l.seal(); err != nil {
		return 0, nil, err
	}
	if len(l.pieces) == 0 && l.high == 0 {
		return 0, nil, l.wait()
	}
	// What is not staged and fits is put together.
	var tail mvcc.WriteSet
	n, size := len(l.pieces), 0
	for n > l.first && size+l.pieces[n-1].size <= replica.MaxInline {
		n--
		size += l.pieces[n].size
	}
	if err := l.stage(n); err != nil {
		return 0, nil, errors.Join(err, l.wait())
	}
	if n == len(l.pieces)-1 {
		tail = l.pieces[n].ws // which nobody writes any more
	} else {
		for _, p := range l.pieces[n:] {
			tail.Append(&p.ws)
		}
	}
	if err := l.blank(n); err != nil {
		return 0, nil, err
	}
	return uint32(max(n, l.high)), tail.Bytes(), l.wait()
}

// blank overwrites the chunks that were staged and rolled back, from n on: the group
// wants every number it knows.
func (l *list) blank(n int) error {
	for ; n < l.high; n++ {
		if err := l.stageChunk(uint32(n), nil); err != nil {
			return err
		}
	}
	return nil
}
