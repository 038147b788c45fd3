package localscan

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
)

const (
	// mergeKeys bounds the keys that a merge holds, of all streams together, but for
	// streamKeys of each.
	mergeKeys  = 1 << 16
	streamKeys = 16
	// streamBytes ends what a stream reads at a time, whatever the number of keys.
	streamBytes = 1 << 20
	// firstSkips is how many unwanted entries all streams together pass over before they pause. Otherwise each
	// would search for its first wanted entry, however far behind those of the others that is.
	firstSkips = 128
)

// merge is a cursor that returns the keys of several ranges in ascending or descending order. One
// scanner serves all ranges. Each range is read in growing batches, so that a caller that stops
// early has read little.
type merge struct {
	scan    *Scan
	rows    keyScanner
	filter  *entryFilter // nil for none
	desc    bool
	entries bool        // the keys are entries of an index; else rows, and stubs do not count
	batch   int         // the next result of batchSize
	begun   int         // streams that hold keys
	streams []stream    // a heap, the one with the next key on top
	memory  *fewStreams // may be nil
	given   bool        // the key on top has been given
	// group, if not nil, returns where in a key its group ends: of the keys that agree up
	// to there only the first is given.
	group func(key []byte) (int, error)
	last  []byte // of the group that was given last, without what is skipped
}

// stream is one range of a merge.
type stream struct {
	from, to []byte         // what has not been read; from is nil at the end
	edge     []byte         // memory of the one of them that moves
	own      *mvcc.Overlay  // the transaction's newer writes in the whole range, nil for none
	older    *writebuf.View // has its indexed writes
	skip     int            // bytes of a key that have no part in the order
	arena    []byte
	ends     []int // in arena, of keys and values in turn
	at       int   // in ends, of the next key
	want     int   // keys to read the next time
	leaps    int   // groups passed within the keys read last
	skips    int   // unwanted entries after which the next read pauses
	// A stream without keys stands in the heap by the near end of its range. isWaiting means that it has not
	// been read yet, and isPaused that it has to take its new place in the heap before it is read again.
	isWaiting, isPaused bool
	isPacked            bool // some of its rows may be in parts
}

func (s *stream) isEmpty() bool { return s.at == len(s.ends) }

func newMerge(s *Scan, rows keyScanner, filter *entryFilter) merge {
	return merge{scan: s, rows: rows, filter: filter, desc: s.spec.Order.Desc, entries: s.index != nil, group: s.groupEnds()}
}

func (m *merge) String() string { return "a merge" }

// fewStreams is memory for the streams of a table with the usual number of partitions.
type fewStreams struct {
	streams [8]stream
	// arena and ends are shared out among the first reads of the streams.
	arena [2 << 10]byte
	ends  [64]int
	// usedArena and usedEnds are the parts that streams have got.
	usedArena, usedEnds int
}

// buffers returns an empty arena and empty ends with these capacities. f may be nil.
func (f *fewStreams) buffers(size, ends int) ([]byte, []int) {
	if f == nil || f.usedArena+size > len(f.arena) || f.usedEnds+ends > len(f.ends) {
		return make([]byte, 0, size), make([]int, 0, ends)
	}
	a, e := f.usedArena, f.usedEnds
	f.usedArena, f.usedEnds = a+size, e+ends
	return f.arena[a:a:f.usedArena], f.ends[e:e:f.usedEnds]
}

var streamMemory = sync.Pool{New: func() any { return new(fewStreams) }}

func (m *merge) close() error {
	m.releaseStreams()
	return m.rows.Close()
}

func (m *merge) releaseStreams() {
	if m.memory != nil {
		clear(m.memory.streams[:])
		m.memory.usedArena, m.memory.usedEnds = 0, 0
		streamMemory.Put(m.memory)
		m.memory, m.streams = nil, nil
	}
}

func (m *merge) seek(units []read.Unit) error {
	sc, own, n := m.scan, m.scan.own, len(units)
	if m.entries {
		own = sc.index.own
	}
	m.batch, m.begun = sc.spec.Order.FirstRows(), 0
	if m.streams == nil && n > 1 && n <= len(fewStreams{}.streams) {
		m.memory = streamMemory.Get().(*fewStreams) //nolint:errcheck // the pool holds only this type
		m.streams = m.memory.streams[:0]
	}
	m.streams, m.given = slices.Grow(m.streams[:0], n), false
	for i := range units {
		if units[i].IsTight {
			n--
		}
	}
	first := m.batch
	if n > 1 {
		first = (m.batch + n - 1) / n
		first += first / 2 // the keys are spread unevenly, and a second read takes four times as many
	}
	// Read the first keys of each range, and make a heap of the ranges that have any. A range that begins
	// near its first key can wait until the merge reaches that key.
	for i := range units {
		u := &units[i]
		newer, err := own[u.Group].Newer(&sc.cache, sc.snap, u)
		if err != nil {
			return err
		}
		s := stream{from: u.From, to: u.To, own: newer, older: own[u.Group], skip: u.Skip, want: first, skips: max(firstSkips/len(units), 2), isWaiting: u.IsTight}
		if ok, err := sc.beginsWithDeletion(s.older, u, m.desc); err != nil {
			return err
		} else if ok {
			rest, err := sc.skipCleared(s.older, newer, u, m.desc)
			if err != nil {
				return err
			}
			s.from, s.to, s.isWaiting = rest.From, rest.To, false
		}
		if s.isPacked = m.isPacked(u); s.isWaiting {
			sc.begun.Add(-1)
		} else {
			if err := m.read(&s); err != nil {
				return err
			}
			if s.isEmpty() && !s.isPaused {
				continue
			}
			m.begun++
		}
		m.streams = append(m.streams, s)
	}
	for i := len(m.streams)/2 - 1; i >= 0; i-- {
		m.down(i)
	}
	if len(m.streams) == 0 || !m.streams[0].isEmpty() {
		return nil
	}
	return m.settle()
}

// isPacked reports whether some rows that the merge reads in a unit may be in parts.
func (m *merge) isPacked(u *read.Unit) bool {
	return !m.entries && m.scan.codec.Packs() && m.scan.codec.PacksIn(u.First)
}

// most returns how many keys a stream may read at a time.
func (m *merge) most() int { return max(mergeKeys/max(m.begun, 1), streamKeys) }

func (m *merge) batchSize() int {
	n := m.batch
	m.batch = min(2*n, vector.MaxRows) // each row may cost a lookup, so little is read in vain
	return n
}

// read reads the next keys of a stream; there are none at its end, and may be none if it pauses.
func (m *merge) read(s *stream) error {
	s.arena, s.ends, s.at, s.leaps = s.arena[:0], s.ends[:0], 0, 0
	for len(s.ends) == 0 && !s.isPaused && s.from != nil && bytes.Compare(s.from, s.to) < 0 {
		if err := context.Cause(m.scan.ctx); err != nil {
			return err
		}
		if err := m.readBatch(s); err != nil {
			return err
		}
	}
	return nil
}

// readBatch reads keys of a stream, but stops after a few of the transaction's own writes. A
// statement with a LIMIT thus does not pay for all of them.
func (m *merge) readBatch(s *stream) error {
	older, stop, err := s.older.Indexed(s.from, s.to, m.desc, max(s.want, 1))
	if err != nil {
		return err
	}
	from, to := s.from, s.to
	if stop != nil && m.desc {
		from = stop
	} else if stop != nil {
		to = stop
	}
	if s.isPacked {
		return m.readPacked(s, from, to, s.own.Within(from, to).Over(older))
	}
	if own := s.own.Within(from, to).Over(older); m.desc {
		m.rows.SeekLast(from, to, own)
	} else {
		m.rows.Seek(from, to, own)
	}
	if m.filter != nil {
		m.filter.allowance = s.skips
	}
	for len(s.ends) < 2*s.want && len(s.arena) < streamBytes {
		key, value, ok, err := m.filter.next(m.rows, m.desc)
		if errors.Is(err, errPaused) {
			return m.pause(s, key)
		}
		if err != nil {
			return err
		}
		if !ok {
			if s.want = min(4*s.want, m.most()); m.desc && stop != nil {
				s.to = stop
			} else {
				s.from = stop // nil ends the stream
			}
			return nil
		}
		if !m.entries && mvcc.IsStub(value) {
			continue
		}
		if s.ends == nil { // the other keys probably have a similar length
			s.arena, s.ends = m.memory.buffers(min(s.want*(len(key)+len(value)), streamBytes), 2*s.want)
		}
		s.add(key, value)
	}
	s.want = min(4*s.want, m.most())
	last, _ := s.entry(len(s.ends) - 2)
	m.movePast(s, s.edge[:0], last)
	return nil
}

// movePast removes the keys that begin with prefix from a stream's range, and all before them. The new
// bound is appended to buffer.
func (m *merge) movePast(s *stream, buffer, prefix []byte) {
	if m.desc {
		s.edge = keys.AppendEnd(append(buffer, prefix...))
		s.to = s.edge
	} else {
		s.edge = keys.AppendAfter(buffer, prefix)
		s.from = s.edge
	}
}

// pause ends a read at an unwanted entry. The next read may pass over four times as many.
func (m *merge) pause(s *stream, key []byte) error {
	m.movePast(s, nil, key)
	s.isPaused, s.skips = true, min(4*s.skips, mergeKeys)
	if onSkip := m.scan.spec.Hints.OnSkip; onSkip != nil {
		return onSkip()
	}
	return nil
}

func (s *stream) add(key, value []byte) {
	s.arena = append(s.arena, key...)
	s.ends = append(s.ends, len(s.arena))
	s.arena = append(s.arena, value...)
	s.ends = append(s.ends, len(s.arena))
}

// entry returns the key that ends at ends[at], and its value.
func (s *stream) entry(at int) (key, value []byte) {
	from := 0
	if at > 0 {
		from = s.ends[at-1]
	}
	return s.arena[from:s.ends[at]], s.arena[s.ends[at]:s.ends[at+1]]
}

// next returns the next key and its value, valid until the next call; ok is false at the
// end.
func (m *merge) next() (key, value []byte, ok bool, err error) {
	if m.given {
		if err := m.pass(); err != nil {
			return nil, nil, false, err
		}
	}
	if m.given = len(m.streams) > 0; !m.given {
		return nil, nil, false, nil
	}
	key, value = m.streams[0].entry(m.streams[0].at)
	return key, value, true, nil
}

// pass moves behind the key on top, and behind all of its group.
func (m *merge) pass() error {
	s := &m.streams[0]
	if m.group == nil {
		s.at += 2
		return m.settle()
	}
	key, _ := s.entry(s.at)
	end, err := m.group(key)
	if err != nil {
		return err
	}
	m.last = append(m.last[:0], key[s.skip:end]...)
	for len(m.streams) > 0 {
		s := &m.streams[0]
		key, _ := s.entry(s.at)
		if !bytes.HasPrefix(key[s.skip:], m.last) {
			return nil
		}
		if err := m.leap(s, key[:s.skip+len(m.last)]); err != nil {
			return err
		}
	}
	return nil
}

// leap moves the stream on top behind the keys that begin with prefix, one of which is
// its next.
func (m *merge) leap(s *stream, prefix []byte) error {
	s.leaps++
	for s.at += 2; s.at < len(s.ends); s.at += 2 {
		if key, _ := s.entry(s.at); !bytes.HasPrefix(key, prefix) {
			return m.settle()
		}
	}
	if s.from != nil {
		// As many as held few groups were too many, or too few.
		if s.want = max(len(s.ends)/8, 2); 4*s.leaps > len(s.ends)/2 {
			s.want = min(2*len(s.ends), m.most())
		}
		m.movePast(s, nil, prefix)
	}
	return m.settle()
}

// settle puts the stream on top, which has moved on, where it belongs. If that brings a stream without keys to
// the top, it reads that stream.
func (m *merge) settle() error {
	for {
		s := &m.streams[0]
		if s.isWaiting {
			s.isWaiting, s.want = false, max(s.want/(m.begun+1), 1)
			m.begun++
			m.scan.begun.Add(1)
		}
		if s.isEmpty() && !s.isPaused {
			if err := m.read(s); err != nil {
				return err
			}
		}
		if s.isEmpty() && s.isPaused {
			s.isPaused = false
		} else if s.isEmpty() {
			last := len(m.streams) - 1
			m.streams[0] = m.streams[last]
			m.streams = slices.Delete(m.streams, last, last+1)
			m.begun--
		}
		if m.down(0); len(m.streams) == 0 || !m.streams[0].isEmpty() {
			return nil
		}
	}
}

// position returns the bytes by which a stream is ordered in the heap.
func (m *merge) position(s *stream) []byte {
	switch {
	case !s.isEmpty():
		key, _ := s.entry(s.at)
		return key[s.skip:]
	case m.desc:
		return s.to[s.skip : len(s.to)-1]
	}
	return s.from[min(s.skip, len(s.from)-1) : len(s.from)-1] // the bound after a key can be shorter than the key
}

// down restores the heap from position i downwards.
func (m *merge) down(i int) {
	for {
		first := i
		for c := 2*i + 1; c <= 2*i+2 && c < len(m.streams); c++ {
			if m.before(c, first) {
				first = c
			}
		}
		if first == i {
			return
		}
		m.streams[i], m.streams[first] = m.streams[first], m.streams[i]
		i = first
	}
}

func (m *merge) before(i, j int) bool {
	c := bytes.Compare(m.position(&m.streams[i]), m.position(&m.streams[j]))
	return c < 0 != m.desc && c != 0
}

// groupEnds returns how keys are grouped in the scan's order; nil when they are not.
func (s *Scan) groupEnds() func(key []byte) (int, error) {
	n := s.spec.Order.Groups
	if n == 0 {
		return nil
	}
	return func(key []byte) (int, error) {
		rest, err := key[keys.RowOffset:], error(nil)
		if s.index != nil {
			rest = rest[4:]
		}
		for i := range n {
			if s.index != nil {
				k := &s.index.index.Fields[i]
				_, rest, err = keys.DecodeIndexed(rest, k.Type, k.Order)
			} else {
				rest, err = keys.Skip(rest, s.spec.Table.Columns[s.spec.Table.Key[i]].Type, false)
			}
			if err != nil {
				return 0, err
			}
		}
		return len(key) - len(rest), nil
	}
}
