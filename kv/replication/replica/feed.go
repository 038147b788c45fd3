package replica

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file stores the records of change feeds, which package feed describes. They are plain keys outside all shards.

// FeedFrame is how many timestamps a commit with records reserves in addition to its own and those of
// its changes.
const FeedFrame = 2

// feedKeyLen is the length of a piece's store key.
const feedKeyLen = groupLen + 1 + 8 + mvcc.RecordKeyLen + 1

// feedState says that the group has the records above trimmed and up to newest. total counts the bytes of all
// records that it has ever stored.
type feedState struct {
	trimmed, newest schema.Timestamp
	total           uint64
}

// FeedPosition is the place of a piece among the records of a group.
type FeedPosition struct {
	Commit schema.Timestamp
	Key    mvcc.RecordKey
}

// FeedAfter returns the position that follows all pieces up to a commit.
func FeedAfter(commit schema.Timestamp) FeedPosition { return FeedPosition{Commit: commit + 1} }

// FeedPiece is a piece of a record.
type FeedPiece struct {
	FeedPosition
	// Changes is the number of the last change of its whole transaction.
	Changes uint32
	Data    []byte
}

// FeedPage is the result of Feed.Read.
type FeedPage struct {
	Pieces []FeedPiece
	// Next is the position before which the group has no further piece, and never will.
	Next FeedPosition
	// IsTrimmed says that some of the wanted records may have been deleted. The page is then empty.
	IsTrimmed bool
}

func recordKey(b []byte) mvcc.RecordKey { return mvcc.RecordKey(binary.BigEndian.Uint64(b)) }

func (m *machine) feedKey(dst []byte, p FeedPosition) []byte {
	dst = binary.BigEndian.AppendUint64(keys.AppendPrefix(dst, m.gid, kindFeed), uint64(p.Commit))
	return keys.AppendEnd(binary.BigEndian.AppendUint64(dst, uint64(p.Key)))
}

func (m *machine) feedStateKey() []byte {
	return keys.AppendEnd(keys.AppendPrefix(nil, m.gid, kindFeedState))
}

// putFeedPiece stores a write of the kind mvcc.Record. Like a version, it may reach the store before its entry (I2).
func (m *machine) putFeedPiece(w *mvcc.Write, ts schema.Timestamp) error {
	f := &m.nextFeed
	if ts <= f.trimmed { // a two-phase commit that no slot wants has come late
		return nil
	}
	op := m.batch.SetDeferred(feedKeyLen, 8+len(w.Value))
	m.feedKey(op.Key[:0], FeedPosition{ts, recordKey(w.Key)})
	binary.LittleEndian.PutUint64(op.Value, f.total)
	copy(op.Value[8:], w.Value)
	f.newest, f.total = max(f.newest, ts), f.total+uint64(len(op.Key)+len(op.Value))
	if err := op.Finish(); err != nil || m.batch.Len() < MaxInline/2 {
		return err
	}
	return m.applyBatch()
}

func (m *machine) putFeedState() error {
	if f := m.nextFeed; f != m.feed {
		return m.batch.Set(m.feedStateKey(), appendUint64s(nil, uint64(f.trimmed), uint64(f.newest), f.total), nil)
	}
	return nil
}

// Feed is the part of a group that reads and trims its change records. The state machine writes them.
type Feed struct{ g *Group }

// Feed returns the part of the group that has the change records.
func (g *Group) Feed() Feed { return Feed{g} }

// Trim deletes the records up to a timestamp, in all replicas.
func (fd Feed) Trim(ctx context.Context, upTo schema.Timestamp) error {
	l, err := fd.g.current(ctx)
	if err == nil {
		_, err = l.submit(ctx, cmdTrimFeed, 8, func(b []byte) []byte { return appendTS(b, upTo) })
	}
	return err
}

// trimFeed applies a cmdTrimFeed.
func (m *machine) trimFeed(body []byte) error {
	r := reader{b: body}
	upTo := r.ts()
	if err := r.done(); err != nil || upTo <= m.feed.trimmed {
		return err
	}
	m.nextFeed.trimmed = upTo
	return m.batch.DeleteRange(m.feedKey(nil, FeedAfter(m.feed.trimmed)), m.feedKey(nil, FeedAfter(upTo)), nil)
}

func (fd Feed) state() feedState {
	fd.g.m.mu.Lock()
	defer fd.g.m.mu.Unlock()
	return fd.g.m.feed
}

// HasRecords reports whether this replica stores any record.
func (fd Feed) HasRecords() bool {
	f := fd.state()
	return f.newest > f.trimmed
}

// Bytes returns the size of this replica's records above a timestamp. Commits that were applied out of
// order make it inexact.
func (fd Feed) Bytes(after schema.Timestamp) (size int64, err error) {
	f := fd.state()
	if after = max(after, f.trimmed); f.newest <= after {
		return 0, nil
	}
	it, err := fd.g.m.data.NewIter(&store.IterOptions{LowerBound: fd.g.m.feedKey(nil, FeedAfter(after)), UpperBound: fd.g.m.feedKey(nil, FeedAfter(f.newest))})
	if err != nil {
		return 0, err
	}
	// Each piece begins with the bytes of all earlier ones, so one lookup gives the sum.
	if it.First() {
		r := reader{b: it.Value()}
		size = int64(f.total - min(f.total, r.uint64()))
	}
	return size, it.Close()
}

// Read returns about size bytes of pieces, from a position up to the timestamp upTo, which must come
// from the oracle.
func (fd Feed) Read(ctx context.Context, from FeedPosition, upTo schema.Timestamp, size int) (page FeedPage, err error) {
	g := fd.g
	// The mark precedes the barrier, so that the read fails if the replica's data is replaced after it.
	mark := g.m.data.Mark()
	// A feed holds no horizon back (F5). A barrier at a later timestamp serves as well.
	for err = ErrTooOld; errors.Is(err, ErrTooOld); {
		err = g.ReadBarrier(ctx, max(upTo, g.Horizon()))
	}
	if f := fd.state(); err != nil || from.Commit > min(f.newest, upTo) {
		return FeedPage{Next: FeedAfter(max(upTo, from.Commit-1)), IsTrimmed: from.Commit <= f.trimmed}, err
	}
	snapshot := mark.NewSnapshot(func(id schema.GroupID) bool { return id == g.id })
	defer func() { err = errors.Join(err, snapshot.Close()) }()
	// A trim may have come since the check above. The snapshot's own state says what it lacks.
	state, err := getCopy(snapshot, g.m.feedStateKey())
	if stored := (reader{b: state}); err != nil || from.Commit <= stored.ts() { // F4
		return FeedPage{IsTrimmed: true}, err
	}
	page.Next = FeedAfter(upTo)
	it, err := snapshot.NewIter(&store.IterOptions{LowerBound: g.m.feedKey(nil, from), UpperBound: g.m.feedKey(nil, page.Next)})
	if err != nil {
		return page, err
	}
	err = g.m.fillFeedPage(&page, it, size)
	return page, errors.Join(err, it.Close())
}

func (m *machine) fillFeedPage(page *FeedPage, it *store.Iterator, size int) error {
	position := func() FeedPosition {
		key := it.Key()[groupLen+1:]
		return FeedPosition{schema.Timestamp(binary.BigEndian.Uint64(key)), recordKey(key[8:])}
	}
	var last FeedPosition // the last piece of a transaction, which tells how many changes that has
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil || len(value) <= 8 || len(it.Key()) != feedKeyLen {
			return cmp.Or(err, fmt.Errorf("replica: invalid change record %x", it.Key()))
		}
		if size <= 0 {
			if page.Next = position(); it.SeekLT(m.feedKey(nil, FeedAfter(page.Next.Commit))) {
				last = position()
			}
			break
		}
		page.Pieces, size = append(page.Pieces, FeedPiece{FeedPosition: position(), Data: bytes.Clone(value[8:])}), size-feedKeyLen-len(value)
	}
	for i, p := range slices.Backward(page.Pieces) {
		if p.Commit != last.Commit {
			last = p.FeedPosition
		}
		page.Pieces[i].Changes = last.Key.LastChange()
	}
	return nil
}
