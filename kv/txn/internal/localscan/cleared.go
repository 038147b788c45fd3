package localscan

import (
	"cmp"
	"errors"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
)

// This file lets a scan for a few rows begin behind the keys that its transaction has deleted.

// beginsWithDeletion reports whether skipCleared is worth calling for a unit.
func (s *Scan) beginsWithDeletion(own *writebuf.View, u *read.Unit, desc bool) (bool, error) {
	if own == nil || s.spec.Order.Wanted == 0 || u.Point || u.Ranges != nil || u.First != u.Last {
		return false, nil
	}
	return own.BeginsWithDeletion(writebuf.Range{From: u.From, To: u.To, Desc: desc})
}

// skipCleared returns the range of a unit without the start in which no key is left. newer is the result of own.Newer.
func (s *Scan) skipCleared(own *writebuf.View, newer *mvcc.Overlay, u *read.Unit, desc bool) (_ writebuf.Range, err error) {
	all := writebuf.Range{From: u.From, To: u.To, Desc: desc}
	note, err := own.Cleared(all)
	if err != nil {
		return all, err
	}
	// The scan's own scanner may leave out keys that the next statement wants.
	m := merge{scan: s, desc: desc, entries: s.index != nil}
	if m.rows, err = s.newPlainScanner(); err != nil {
		return all, err
	}
	defer func() { err = errors.Join(err, m.close()) }()

	shard := copies.SeenAt(s.env.Columns.Facts.NewestCommit(u.Group, u.First), s.at)
	cleared, rest := all.Split(note.Bound)
	doubtful, watch := s.doubtfulPart(cleared, note, shard, u)
	// Another transaction may have committed a key among the deleted ones. The note then holds only up to the first
	// stored key, which is far if the transaction has deleted its own rows.
	if !doubtful.IsEmpty() {
		stored, err := m.firstKey(u, doubtful, nil)
		if err != nil {
			return all, err
		} else if stored != nil {
			_, rest = all.Split(all.BoundBefore(stored))
		}
	}
	first, err := m.firstKey(u, rest, own)
	if err != nil {
		return all, err
	}
	note = writebuf.Cleared{Bound: all.BoundBefore(first), Watch: watch, At: s.at}
	if commit, ok := shard.Stamp(); ok {
		note.Commit = commit
	}
	own.NoteCleared(all, note)
	if cleared, rest = all.Split(note.Bound); !cleared.IsEmpty() {
		if added := cleared.FirstValue(newer); added != nil {
			_, rest = all.Split(all.BoundBefore(added))
		}
	}
	return rest, nil
}

// doubtfulPart returns the part of a cleared range into which other transactions may have written since it was noted.
// It also returns the watch for the next note, which may be nil.
func (s *Scan) doubtfulPart(cleared writebuf.Range, note writebuf.Cleared, shard copies.Shard, u *read.Unit) (writebuf.Range, *replica.KeyWatch) {
	g, watch, doubtful := s.env.Host.Group(u.Group), note.Watch, cleared
	if note.At > s.at {
		watch = nil
	}
	if shard.Copy(note.Commit) == copies.Current {
		return writebuf.Range{}, watch
	}
	if g == nil {
		return cleared, nil
	}
	if written, isKnown := g.FirstWritten(watch); isKnown {
		_, doubtful = cleared.Split(cleared.BoundBefore(written))
	}
	// The caller is about to read that part at its own snapshot. So a new watch can begin here if that has all commits.
	if commit, isSeen := shard.Stamp(); isSeen && !doubtful.IsEmpty() {
		watch = cmp.Or(g.WatchKeys(u.First, commit, cleared.Start(), cleared.Desc), watch)
	}
	return doubtful, watch
}

// newPlainScanner returns a scanner of all entries of the scan's index, or of its rows if it has none.
func (s *Scan) newPlainScanner() (keyScanner, error) {
	if s.index != nil {
		return s.newKeyScanner(nil, true)
	}
	rows, err := s.newEntryScanner()
	if err == nil {
		rows.ReadOnly(s.spec.Columns)
	}
	return rows, err
}

// firstKey returns the first key in a part of a unit, or nil. It sees the indexed writes of own, which may be nil.
func (m *merge) firstKey(u *read.Unit, r writebuf.Range, own *writebuf.View) ([]byte, error) {
	s := stream{from: r.From, to: r.To, older: own, want: 1, isPacked: m.isPacked(u)}
	if err := m.read(&s); err != nil || s.isEmpty() {
		return nil, err
	}
	key, _ := s.entry(0)
	return key, nil
}
