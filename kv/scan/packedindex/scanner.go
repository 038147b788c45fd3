package packedindex

import (
	"bytes"
	"context"
	"errors"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

// A range begins with a batch of firstBatch entries, or of firstMergeBatch if the caller reads only a few at a time.
const firstBatch, firstMergeBatch = 256, 4

// Scanner reads all entries of one index, however the shards store them. Its methods are those of
// mvcc.Scanner, but each range must lie within one shard. It belongs to one goroutine.
type Scanner struct {
	// Host saves some seeks, if it is set. The caller must have passed the read barriers before it took the snapshot.
	Host copies.Facts
	// Consumed, if it is set, lets forward reads step over the listed rows that a queue's consumers have taken.
	Consumed *Consumed
	// IsMerging says that the caller goes back and forth between shards, and reads a few entries each time.
	IsMerging bool
	// WantsOnlyValues allows keys that end after the indexed values, and may therefore repeat.
	WantsOnlyValues bool

	ctx     context.Context
	index   Index
	canPack bool
	stored  *mvcc.Scanner
	pages   *Pages       // nil until it is needed
	marked  *markedShard // likewise
	// isMarked says that the current range is read through marked.
	isMarked bool
	err      error // of a seek, for the next call
}

// NewScanner returns a Scanner of any index that has entries. It reads the stored entries through a
// scanner of the same snapshot and timestamp, which it closes.
func NewScanner(ctx context.Context, x Index, stored *mvcc.Scanner) *Scanner {
	return &Scanner{ctx: ctx, index: x, canPack: x.Index != nil && CanPack(x.Table, x.Index), stored: stored}
}

// Open is NewScanner with a new scanner of the stored entries.
func Open(ctx context.Context, x Index) (*Scanner, error) {
	stored, err := mvcc.NewScanner(x.View, x.Codec, x.At, true)
	if err != nil {
		return nil, err
	}
	return NewScanner(ctx, x, stored), nil
}

// Close releases the Scanner.
func (s *Scanner) Close() (err error) {
	if s.marked != nil {
		err = s.marked.close()
	}
	if s.pages != nil {
		err = errors.Join(err, s.pages.Close())
	}
	return errors.Join(err, s.stored.Close())
}

// Seek begins the range [from, to) of store keys, for NextEntry. own has the transaction's writes in that
// range, or is nil.
func (s *Scanner) Seek(from, to []byte, own *mvcc.Overlay) {
	if s.err = s.seekMarked(from, to, own, false); !s.isMarked || s.marked.needsStored {
		s.stored.SeekVersionsUnder(from, to, own)
	}
}

// SeekLast begins a range at its end, for PrevEntry.
func (s *Scanner) SeekLast(from, to []byte, own *mvcc.Overlay) {
	if s.err = s.seekMarked(from, to, own, true); !s.isMarked || s.marked.needsStored {
		s.stored.SeekLast(from, to, own)
	}
}

// NextEntry returns the next entry's store key and value, which are valid until the next call. ok is false at the end.
func (s *Scanner) NextEntry() (key, value []byte, ok bool, err error) {
	switch {
	case s.err != nil:
		return nil, nil, false, s.err
	case s.isMarked:
		return s.marked.next(s.stored)
	}
	return s.stored.NextEntry()
}

// PrevEntry is NextEntry after SeekLast.
func (s *Scanner) PrevEntry() (key, value []byte, ok bool, err error) {
	if s.err != nil || s.isMarked {
		return s.NextEntry()
	}
	return s.stored.PrevEntry()
}

// SkipEntries is mvcc.Scanner.SkipEntries.
func (s *Scanner) SkipEntries(limit int, reject func(key []byte) bool) (skipped int) {
	if s.isMarked {
		return 0
	}
	return s.stored.SkipEntries(limit, reject)
}

// SkipTo continues the range that Seek has begun at a later bound. The Scanner keeps from.
func (s *Scanner) SkipTo(from []byte) {
	if m := s.marked; s.isMarked {
		s.Seek(from, m.to, m.own.Within(from, m.to))
	} else {
		s.stored.SkipTo(from)
	}
}

// seekMarked begins a range in s.marked if its shard is marked.
func (s *Scanner) seekMarked(from, to []byte, own *mvcc.Overlay, isBackward bool) (err error) {
	if s.isMarked = false; !s.canPack {
		return nil
	}
	at := placeOf(from)
	if s.Host != nil && !s.Host.MayBeMarked(at.group, at.shard) { // L6; a queue's leases need not touch the store
		return nil
	}
	var buffer [keys.EntryOffset]byte
	prefix, r := keys.AppendIndex(buffer[:0], at.group, keys.KindIndex, at.shard, s.index.ID), entryRange{isBackward: isBackward}
	if r.low, r.high = entriesBetween(prefix, from, to); r.isEmpty() {
		return nil
	}
	if s.pages == nil {
		pages, err := OpenPages(s.index.View)
		if err != nil {
			return err
		}
		s.pages = pages
	}
	near := r.low
	if isBackward {
		near = r.high
	}
	isMarked, hasPage, err := s.pages.seek(at, s.index.ID, near)
	if !isMarked || err != nil {
		return err
	}
	if s.marked == nil {
		if s.marked, err = s.newMarkedShard(); err != nil {
			return err
		}
	}
	m := s.marked
	m.at, m.key, m.to, m.own, m.isBackward = at, append(m.key[:0], prefix...), to, own, isBackward
	m.entries.reset()
	m.position, m.hasMore, m.storedKey, s.isMarked = 0, true, nil, true
	return s.chooseSource(r, hasPage)
}

// chooseSource starts the list of a marked shard if that is valid, and otherwise its rows.
func (s *Scanner) chooseSource(r entryRange, hasPage bool) error {
	m, first := s.marked, firstBatch
	if s.IsMerging {
		first = firstMergeBatch
	}
	state := copies.Absent
	if hasPage {
		copied, err := m.list.copy.moveTo(m.at)
		if err != nil {
			return err
		}
		state = s.shardAt(m.at).List(copied, s.pages.current.copied, s.pages.current.exact)
	}
	m.usesList, m.mayHaveChanged = state == copies.Current || state == copies.Changed, state == copies.Changed
	// The rows have all committed entries. Only the transaction's own must be added then.
	if m.needsStored = m.own != nil; !m.usesList {
		m.rows.begin(m.at, r, first)
		return nil
	}
	m.needsStored = m.needsStored || m.mayHaveChanged
	m.list.copy.omitsRowKeys = s.WantsOnlyValues && !m.needsStored
	if m.consumed = (consumedRun{}); m.mayHaveChanged {
		if err := s.skipConsumed(&r); err != nil {
			return err
		}
	}
	if r.isEmpty() {
		m.hasMore = false
		return nil
	}
	return m.list.begin(r, first)
}

// skipConsumed moves the start of a list's range, and the pages, past the entries that are known to be outdated.
func (s *Scanner) skipConsumed(r *entryRange) error {
	m, listed := s.marked, s.pages.current.stamp
	if s.Consumed == nil || r.isBackward || listed.exact == 0 {
		return nil
	}
	m.consumed = consumedRun{known: s.Consumed, start: rangeStart{m.at, s.index.ID, listed, string(r.low)}}
	entry := s.Consumed.frontierAt(m.consumed.start, s.index.At)
	if entry == nil {
		return nil
	}
	optimization.ConsumedEntries.Count()
	r.low, m.consumed.hasSkipped = entry, true
	_, hasPage, err := s.pages.seek(m.at, s.index.ID, entry)
	if !hasPage && err == nil {
		return corrupt("lacks a page")
	}
	return err
}

// shardAt returns a shard as the Scanner sees it. Without a Host, every list counts as changed.
func (s *Scanner) shardAt(at place) copies.Shard {
	if s.Host == nil {
		return copies.SeenAt(0, s.index.At)
	}
	return copies.SeenAt(s.Host.NewestCommit(at.group, at.shard), s.index.At)
}

// markedShard merges the stored entries in a range of a marked shard with those from its list or its rows.
type markedShard struct {
	list     listSource
	rows     rowSource
	changes  *changeFilter // nil until it is needed
	consumed consumedRun

	at         place
	to         []byte
	own        *mvcc.Overlay
	isBackward bool
	// usesList selects the source. mayHaveChanged says that the list has to pass the changeFilter.
	usesList, mayHaveChanged bool

	// entries is the source's last batch, of which those from position on are left.
	entries  batch
	position int
	hasMore  bool
	// needsStored is false once no stored entry is left. storedKey is one that has been read but not returned, or nil.
	needsStored            bool
	storedKey, storedValue []byte
	// key begins with the prefix of the range's store keys.
	key, value []byte
}

func (s *Scanner) newMarkedShard() (*markedShard, error) {
	c, err := newCopyReader(s.index)
	if err != nil {
		return nil, err
	}
	rows := &rowReader{encoder: c.fork(), ctx: s.ctx}
	return &markedShard{
		list: listSource{pages: s.pages, copy: c},
		rows: rowSource{readShard: rows.readShard, maxBytes: maxSortedBytes, keepsAllShards: s.IsMerging},
	}, nil
}

func (m *markedShard) close() (err error) {
	if m.changes != nil {
		err = m.changes.close()
	}
	return errors.Join(err, m.list.copy.close())
}

func (m *markedShard) next(stored *mvcc.Scanner) (key, value []byte, ok bool, err error) {
	for {
		if err := m.readAhead(stored); err != nil {
			return nil, nil, false, err
		}
		// order is negative if the stored entry comes first, and 0 if both sources have the same one.
		order, hasEntry := 1, m.position < m.entries.len()
		switch {
		case m.storedKey == nil && !hasEntry:
			return nil, nil, false, nil
		case !hasEntry:
			order = -1
		case m.storedKey != nil:
			if order = bytes.Compare(m.storedKey[keys.EntryOffset:], m.entries.entry(m.position)); m.isBackward {
				order = -order
			}
		}
		if order >= 0 {
			m.position++
		}
		if order <= 0 {
			key, m.storedKey = m.storedKey, nil
			return key, m.storedValue, true, nil
		}
		s := m.entries.spans[m.position-1]
		m.key = append(m.key[:keys.EntryOffset], m.entries.entryAt(s)...)
		// If the transaction has written this entry, it has deleted it. Otherwise the stored scanner would have had it.
		if _, isWritten := m.own.Get(m.key); !isWritten {
			m.value = keys.AppendLocalValue(m.value[:0], s.end-s.rowKey)
			return m.key, m.value, true, nil
		}
	}
}

// readAhead reads the next entry of both sources, unless they have one waiting or have ended.
func (m *markedShard) readAhead(stored *mvcc.Scanner) (err error) {
	for m.position == m.entries.len() && m.hasMore {
		if err := m.readBatch(); err != nil {
			return err
		}
	}
	switch {
	case m.storedKey != nil || !m.needsStored:
	case m.isBackward:
		m.storedKey, m.storedValue, m.needsStored, err = stored.PrevEntry()
	default:
		m.storedKey, m.storedValue, m.needsStored, err = stored.NextEntry()
	}
	return err
}

func (m *markedShard) readBatch() (err error) {
	if m.position = 0; !m.usesList {
		m.hasMore, err = m.rows.next(&m.entries)
		return err
	}
	if m.hasMore, err = m.list.next(&m.entries); err != nil || !m.mayHaveChanged {
		return err
	}
	if m.changes == nil {
		changes, err := newChangeFilter(m.list.copy.fork())
		if err != nil {
			return err
		}
		m.changes = changes
	}
	removed, last, err := m.changes.apply(m.at, &m.entries, m.consumed.hasSkipped)
	if err == nil {
		m.consumed.note(&m.entries, removed, last, m.changes.At)
	}
	return err
}
