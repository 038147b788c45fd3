package copies

import (
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// writeBytes is the memory of a Write, without its key and value.
	writeBytes = 64
	// A Tail reports its memory in steps of chargeBytes, which keeps that off the path of most writes.
	chargeBytes = 4 << 10
)

// Write is a committed write of a row, or a part with new rows.
type Write struct {
	Key, Value []byte
	TS         schema.Timestamp
	IsPart     bool
	// IsNew says that the key had no row. IsUnlocked says that the writer may have held no lock on it in this group.
	IsNew, IsUnlocked bool
}

// Tail lists the writes of a shard in the order in which they are applied, until a reader takes them. It needs
// no schema, and never makes the writer wait for memory. It is safe for concurrent use.
type Tail struct {
	share *store.Share
	// onBacklog is called whenever another backlogRows rows have arrived.
	onBacklog   func()
	backlogRows int64
	isBroken    atomic.Bool

	mu             sync.Mutex
	writes         []Write
	arena          []byte
	bytes, charged int64
	rows           int64 // since onBacklog was called
}

// NewTail returns a Tail that breaks if share has no room for its writes. onBacklog must not block.
func NewTail(share *store.Share, backlogRows int, onBacklog func()) *Tail {
	return &Tail{share: share, backlogRows: int64(backlogRows), onBacklog: onBacklog}
}

// Add copies a write that has committed at ts. It reports false if the Tail is broken.
func (t *Tail) Add(w *mvcc.Write, ts schema.Timestamp) bool {
	isNew := w.Kind == mvcc.Insert || w.Kind == mvcc.Pack || w.Kind == mvcc.Replace && w.Check == mvcc.Absent
	// Forwarding entries are no rows, and a full shard gets millions of them.
	if w.Index || w.Kind == mvcc.Retract || isNew && w.Kind != mvcc.Pack && !mvcc.IsRow(w.Value) {
		return !t.IsBroken()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	n := len(w.Key) + len(w.Value)
	if t.bytes += int64(n + writeBytes); t.bytes >= t.charged+chargeBytes && !t.IsBroken() {
		fits := t.share.Add(t.bytes - t.charged)
		if t.charged = t.bytes; !fits {
			t.discard()
		}
	}
	if t.IsBroken() {
		return false
	}
	// A new arena takes over instead of a larger one, so that no write is copied twice.
	if cap(t.arena)-len(t.arena) < n {
		t.arena = make([]byte, 0, max(n, chargeBytes))
	}
	at := len(t.arena)
	t.arena = append(append(t.arena, w.Key...), w.Value...)
	t.writes = append(t.writes, Write{
		Key: t.arena[at:][:len(w.Key)], Value: t.arena[at+len(w.Key):], TS: ts,
		IsPart: w.Kind == mvcc.Pack, IsNew: isNew, IsUnlocked: w.Check == mvcc.None,
	})
	// A long row counts as several, so that the backlog is bounded in bytes too.
	if t.rows += max(w.Delta(), 1, int64(n/writeBytes)); t.rows >= t.backlogRows {
		t.rows = 0
		t.onBacklog()
	}
	return true
}

// Take returns the writes since the last call, and goes on in the memory of spare. They are complete unless
// the Tail is broken afterwards.
func (t *Tail) Take(spare []Write) (writes []Write) {
	t.mu.Lock()
	defer t.mu.Unlock()
	writes, t.writes = t.writes, spare[:0]
	t.release()
	return writes
}

// Break ends the list for good. It is for any change of the shard's rows that Add has not seen.
func (t *Tail) Break() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.discard()
}

// IsBroken reports whether the Tail may lack writes.
func (t *Tail) IsBroken() bool { return t.isBroken.Load() }

func (t *Tail) discard() {
	t.isBroken.Store(true)
	t.writes, t.arena = nil, nil
	t.release()
}

func (t *Tail) release() {
	if t.charged > 0 {
		t.share.Add(-t.charged)
	}
	t.bytes, t.charged = 0, 0
}
