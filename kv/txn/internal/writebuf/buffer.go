package writebuf

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxChunks bounds the chunks of one group, as package replica requires.
	maxChunks = 1<<16 - 1
	// A chunk ends after about maxChunkWrites, because its group's commits wait while it is applied.
	maxChunkWrites = 16 << 10
	// MaxRow bounds the bytes of a row as it is written: a value of 16 MiB and what usually stands beside
	// it. One that does not fit into a chunk with others has its own, which is always staged.
	MaxRow = 16<<20 + 64<<10 - BlockRoom
	// MaxRestoredRow also has room for the defaults of columns that were added after the row was written.
	// They are part of the descriptor, so they take less than 8 MiB.
	MaxRestoredRow = replica.MaxChunk - BlockRoom
	// MaxKey bounds the bytes of a row key or an entry of an index.
	MaxKey = replica.MaxInline
)

// BlockRoom is more than the heads of a set, a block and a write take, with a time hint and a growth.
const BlockRoom = 80

// chunk is a part of a transaction's writes in one group. Once sealed it changes no
// more, but for giving up its memory after it was staged.
type chunk struct {
	ws     mvcc.WriteSet
	size   int     // bytes; of a chunk that gave up its memory too
	blocks []block // of a sealed chunk
	// recordBytes is the part of the chunk that records take.
	recordBytes int
	// staged is closed when Stage has returned; nil before it is called.
	staged chan struct{}
	// off is true when the memory was given up: the writes are in the group only.
	// Guarded by the buffer's mu.
	off bool
}

// block is where the writes of a shard are in a chunk.
type block struct {
	shard  schema.ShardID
	offset int // of the block in the encoded set
}

// Buffer is a transaction's writes in one group.
type Buffer struct {
	set    *Set
	Group  *route.Group
	chunks []*chunk // the last one may be open
	open   bool     // the last chunk takes more writes
	// held is the bytes in memory, first the first chunk that is not being staged.
	held, first int
	// high is how many chunks the group may hold: numbers below it were staged.
	high int

	// shortLived allows the use of recycled memory.
	shortLived bool

	// Seen is the end of the writes that the current statement sees.
	Seen   Position
	sorted map[schema.TableID]*sortedWrites
	// indexed replaces the chunks at a site that keeps an index of the writes.
	indexed *indexedWrites
	// Reserved means that the group may have reserved room for the transaction's rows.
	Reserved bool

	calls chan struct{} // bounds the calls of Stage in flight
	wg    sync.WaitGroup

	mu sync.Mutex // guards err, delayed and chunks' off
	// delayed means that a copy of a call of Stage may still arrive, so its chunk must never change.
	delayed bool
	err     error // the first failure of Stage or Cut
}

// Room returns the write set that takes the next writes, with space for at least need bytes. The
// caller appends to it and then calls Wrote.
func (buf *Buffer) Room(need int) (*mvcc.WriteSet, error) {
	filled := false
	if buf.open {
		p := buf.chunks[len(buf.chunks)-1]
		filled = p.ws.Len() >= replica.MaxInline/2
		if p.ws.Len()+BlockRoom+need <= replica.MaxInline && (p.ws.Count() < maxChunkWrites || buf.set.IsUnlimited) {
			return &p.ws, nil
		}
		if err := buf.seal(); err != nil {
			return nil, err
		}
	}
	if len(buf.chunks) == maxChunks {
		return nil, buf.set.env.TooLarge
	}
	p := buf.newChunk()
	if filled { // more is likely to follow what filled a chunk
		p.ws.Grow(replica.MaxInline)
	}
	buf.chunks = append(buf.chunks, p)
	buf.open = true
	return &p.ws, nil
}

// MaxRecycledBytes is the largest write set whose memory is recycled.
const MaxRecycledBytes = 512 << 10

// newChunk returns an empty chunk.
func (buf *Buffer) newChunk() *chunk {
	if buf.shortLived {
		if p, ok := buf.set.env.spareChunks.Get().(*chunk); ok {
			return p
		}
	}
	return &chunk{}
}

// Recycle passes the memory of a buffer that has been committed on this node to a later transaction.
// It does nothing if a statement has seen the writes, because its scans may still be open.
func (buf *Buffer) Recycle() {
	if len(buf.chunks) != 1 || buf.high > 0 || buf.Seen != (Position{}) || buf.chunks[0].size > MaxRecycledBytes {
		return
	}
	p := buf.chunks[0]
	p.ws.Reset()
	*p, buf.chunks = chunk{ws: p.ws}, nil
	buf.set.env.spareChunks.Put(p)
}

// Wrote accounts for what was appended to a write set from Room, whose length was before.
func (buf *Buffer) Wrote(ws *mvcc.WriteSet, before int) error {
	n := ws.Len() - before
	buf.held += n
	s := buf.set
	if s.bytes += int64(n); s.Bytes() > s.env.MaxBytes && !s.IsUnlimited {
		return s.env.TooLarge
	}
	if s.Refuse != nil && s.bytes > maxBorrowedBytes {
		return s.Refuse()
	}
	return nil
}

// NeedsRelease reports whether the group may hold staged chunks or a reservation of the transaction.
func (buf *Buffer) NeedsRelease() bool { return buf.Reserved || buf.high > 0 }

// Spill stages the writes if too many are in memory.
func (buf *Buffer) Spill() error {
	if buf.held <= buf.set.env.StageBytes {
		return nil
	}
	return buf.seal()
}

// seal ends the open chunk and stages the oldest ones if too much lies in memory.
func (buf *Buffer) seal() error {
	if !buf.open {
		return nil
	}
	buf.open = false
	p := buf.chunks[len(buf.chunks)-1]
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
	if buf.held > buf.set.env.StageBytes || buf.first > 0 {
		return buf.stage(len(buf.chunks))
	}
	return nil
}

// stage hands the chunks before end to the group's log. It waits when too many are
// on their way.
func (buf *Buffer) stage(end int) error {
	if s := buf.set; buf.calls == nil && buf.first < end {
		if s.Refuse != nil {
			return s.Refuse()
		}
		buf.calls = make(chan struct{}, s.env.StageCalls)
		s.ctxOnce.Do(func() { s.ctx, s.cancel = context.WithCancel(context.Background()) }) // buffers finish concurrently
	}
	for ; buf.first < end; buf.first++ {
		if err := buf.failed(); err != nil {
			return err
		}
		p, number := buf.chunks[buf.first], uint32(buf.first)
		select {
		case buf.calls <- struct{}{}:
		case <-buf.set.ctx.Done():
			return context.Cause(buf.set.ctx)
		}
		buf.high = max(buf.high, buf.first+1)
		buf.held -= p.size
		p.staged = make(chan struct{})
		buf.wg.Go(func() {
			err := buf.stageChunk(number, p.ws.Bytes())
			buf.mu.Lock()
			if err != nil && buf.err == nil {
				buf.err = fmt.Errorf("stage in group %d: %w", buf.Group.ID(), err)
			}
			if err == nil {
				p.off = true
				p.ws = mvcc.WriteSet{}
			}
			buf.mu.Unlock()
			close(p.staged)
			<-buf.calls
		})
	}
	return nil
}

// stageChunk stores a chunk in the group. It repeats a call whose outcome is unknown, so that a
// load survives a change of the leader.
func (buf *Buffer) stageChunk(number uint32, ws []byte) error {
	for backoff := (route.Backoff{}); ; {
		err := buf.Group.Stage(buf.set.ctx, buf.set.Txn, number, ws)
		if !errors.Is(err, replica.ErrUnknown) || !buf.set.env.Shared() || !backoff.Wait(buf.set.ctx) {
			return err
		}
		buf.mu.Lock()
		buf.delayed = true
		buf.mu.Unlock()
	}
}

// End returns the position after all writes. It ends the open block, so that readers meet only
// blocks that no longer change.
func (buf *Buffer) End() Position {
	if !buf.open {
		return Position{chunk: len(buf.chunks)}
	}
	ws := &buf.chunks[len(buf.chunks)-1].ws
	ws.EndBlock()
	return Position{len(buf.chunks) - 1, ws.Len()}
}

// Wait waits for the calls of Stage and returns the first failure.
func (buf *Buffer) Wait() error {
	buf.wg.Wait()
	return buf.failed()
}

func (buf *Buffer) failed() error {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	return buf.err
}

// Cut drops the writes after a position.
func (buf *Buffer) Cut(at Position) error {
	// The dropped chunks' numbers are used again: their calls must be over.
	err := buf.Wait()
	if !buf.End().after(at) {
		return err
	}
	n, size := at.chunk, at.offset
	if buf.open && n == len(buf.chunks)-1 && size > 0 && err == nil {
		return buf.cutOpenChunk(at)
	}
	if size > 0 && size == buf.chunks[n].size { // sealed as it was
		n, size = n+1, 0
	}
	buf.mu.Lock()
	if buf.delayed && n < buf.high && err == nil {
		buf.err = fmt.Errorf("%w: a delayed write to group %d cannot be undone", txnerr.ErrLost, buf.Group.ID())
		err = buf.err
	}
	buf.mu.Unlock()
	var rest *chunk
	if size > 0 && err == nil {
		var ws []byte
		if ws, err = buf.bytes(buf.chunks[n], n, nil); err == nil {
			rest = &chunk{}
			err = rest.ws.Load(ws[:size])
		}
		buf.mu.Lock()
		buf.err = err // writes before the position are lost: no later cut brings them back
		buf.mu.Unlock()
	}
	buf.open = false
	for _, p := range buf.chunks[n:] {
		buf.set.bytes -= int64(max(p.size, p.ws.Len()))
		buf.countRecords(p, -p.recordBytes)
	}
	clear(buf.chunks[n:])
	buf.chunks = buf.chunks[:n]
	buf.first = min(buf.first, n)
	buf.held = 0
	for _, p := range buf.chunks[buf.first:] {
		buf.held += p.size
	}
	if rest != nil {
		buf.chunks, buf.open = append(buf.chunks, rest), true
		buf.held += size
		buf.countRecords(rest, mvcc.RecordBytes(rest.ws.Bytes(), 0))
		buf.set.bytes += int64(size)
	}
	if at = buf.End(); buf.Seen.after(at) {
		buf.Seen = at
	}
	buf.unsort(at)
	return err
}

// cutOpenChunk is Cut for a position in the open chunk. It copies nothing, so a loop that rolls back
// in each round does not pay for the writes of earlier rounds.
func (buf *Buffer) cutOpenChunk(at Position) error {
	ws := &buf.chunks[at.chunk].ws
	dropped := ws.Len() - at.offset
	buf.countRecords(buf.chunks[at.chunk], -mvcc.RecordBytes(ws.Bytes(), at.offset))
	if err := ws.Truncate(at.offset); err != nil {
		return err
	}
	buf.held -= dropped
	buf.set.bytes -= int64(dropped)
	if buf.Seen.after(at) {
		buf.Seen = at
	}
	buf.unsort(at)
	return nil
}

// has reports whether a sealed chunk writes a table.
func (p *chunk) has(id schema.TableID) bool {
	return slices.ContainsFunc(p.blocks, func(b block) bool { return b.shard.Table == id })
}

// bytes returns the encoded writes of a sealed chunk: from memory, or as the group
// has them, in the snapshot r or, if that is nil, at its leader. The caller must not change them.
func (buf *Buffer) bytes(p *chunk, number int, r store.Reader) ([]byte, error) {
	buf.mu.Lock()
	ws, off := p.ws.Bytes(), p.off
	buf.mu.Unlock()
	if !off {
		return ws, nil
	}
	if r == nil {
		ws, err := buf.Group.Chunk(buf.set.env.Halted, buf.set.Txn, uint32(number))
		return ws, txnerr.FromGroup(err)
	}
	v, c, err := r.Get(keys.Chunk(buf.Group.ID(), buf.set.Txn, uint32(number)))
	if err != nil {
		return nil, fmt.Errorf("staged chunk %d of group %d: %w", number, buf.Group.ID(), err)
	}
	ws = append([]byte(nil), v...)
	return ws, c.Close()
}

// Finish brings the buffer into the form that Commit and Prepare want: staged chunks
// 0 … staged-1 and a rest of at most one chunk. An empty buffer has neither.
func (buf *Buffer) Finish() (staged uint32, rest []byte, err error) {
	if err := buf.seal(); err != nil {
		return 0, nil, err
	}
	if len(buf.chunks) == 0 && buf.high == 0 {
		return 0, nil, buf.Wait()
	}
	// What is not staged and fits is put together.
	var tail mvcc.WriteSet
	n, size := len(buf.chunks), 0
	for n > buf.first && size+buf.chunks[n-1].size <= replica.MaxInline {
		n--
		size += buf.chunks[n].size
	}
	if err := buf.stage(n); err != nil {
		return 0, nil, errors.Join(err, buf.Wait())
	}
	if n == len(buf.chunks)-1 {
		tail = buf.chunks[n].ws // which nobody writes any more
	} else {
		for _, p := range buf.chunks[n:] {
			tail.Append(&p.ws)
		}
	}
	if err := buf.blank(n); err != nil {
		return 0, nil, err
	}
	return uint32(max(n, buf.high)), tail.Bytes(), buf.Wait()
}

// blank overwrites the chunks that were staged and rolled back, from n on: the group
// wants every number it knows.
func (buf *Buffer) blank(n int) error {
	for ; n < buf.high; n++ {
		if err := buf.stageChunk(uint32(n), nil); err != nil {
			return err
		}
	}
	return nil
}
