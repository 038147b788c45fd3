package txn

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/kv/writeindex"
)

const (
	// mergeFirst is how many keys a merge reads of all its streams together before it
	// gives the first, when nobody has said how many will be wanted.
	mergeFirst = 64
	// mergeKeys bounds the keys that a merge holds, of all streams together, but for
	// streamKeys of each.
	mergeKeys  = 1 << 16
	streamKeys = 16
	// streamBytes ends what a stream reads at a time, whatever the number of keys.
	streamBytes = 1 << 20
)

// merge gives the keys of several ranges in their order, or from the last to the
// first. One iterator serves all ranges, each of which is read a few keys at a time:
// ever more, as long as they are asked for. It belongs to a Reader.
type merge struct {
	rows    *mvcc.Scanner // the Reader's
	filter  *entryFilter  // nil for none
	desc    bool
	entries bool     // the keys are entries of an index; else rows, and stubs do not count
	first   int      // keys that a stream reads at first
	most    int      // keys that a stream reads at a time
	streams []stream // a heap, the one with the next key on top
	given   bool     // the key on top has been given
	// group, if not nil, returns where in a key its group ends: of the keys that agree up
	// to there only the first is given.
	group func(key []byte) (int, error)
	last  []byte // of the group that was given last, without what is skipped
}

// stream is one range of a merge.
type stream struct {
	from, to []byte          // what has not been read; from is nil at the end
	edge     []byte          // memory of the one of them that moves
	own      *mvcc.Overlay   // the transaction's newer writes in the whole range, nil for none
	older    writeindex.View // its older writes
	skip     int             // bytes of a key that have no part in the order
	arena    []byte
	ends     []int // in arena, of keys and values in turn
	at       int   // in ends, of the next key
	want     int   // keys to read the next time
	leaps    int   // groups passed within the keys read last
}

// newMerge returns a merge that is to get n streams at most, and to give so many keys
// probably.
func newMerge(rows *mvcc.Scanner, desc bool, n, wanted int) *merge {
	n = max(n, 1)
	first := (wanted + n - 1) / n
	if n > 1 {
		first += first / 2 // the keys are spread unevenly, and a second read takes four times as many
	}
	return &merge{rows: rows, desc: desc, first: first, most: max(mergeKeys/n, streamKeys), streams: make([]stream, 0, n)}
}

// add adds a range of store keys, unless it is empty. Keys are compared without their
// first skip bytes; own is as Scanner.Seek takes it. When all are there, order begins.
func (m *merge) add(from, to []byte, skip int, own *mvcc.Overlay, older writeindex.View) error {
	s := stream{from: from, to: to, own: own, older: older, skip: skip, want: m.first}
	if err := m.read(&s); err != nil {
		return err
	}
	if s.at < len(s.ends) {
		m.streams = append(m.streams, s)
	}
	return nil
}

func (m *merge) order() {
	for i := len(m.streams)/2 - 1; i >= 0; i-- {
		m.down(i)
	}
}

// read reads the next keys of a stream; there are none at its end.
func (m *merge) read(s *stream) error {
	s.arena, s.ends, s.at, s.leaps = s.arena[:0], s.ends[:0], 0, 0
	for len(s.ends) == 0 && s.from != nil && bytes.Compare(s.from, s.to) < 0 {
		if err := m.readWindow(s); err != nil {
			return err
		}
	}
	return nil
}

// readWindow reads keys of a stream, but stops after a few of the transaction's own writes. A
// statement with a LIMIT thus does not pay for all of them.
func (m *merge) readWindow(s *stream) error {
	older, stop, err := readSorted(s.older, s.from, s.to, m.desc, max(s.want, 1))
	if err != nil {
		return err
	}
	from, to := s.from, s.to
	if stop != nil && m.desc {
		from = stop
	} else if stop != nil {
		to = stop
	}
	if own := s.own.Within(from, to).Over(older); m.desc {
		m.rows.SeekLast(from, to, own)
	} else {
		m.rows.Seek(from, to, own)
	}
	for len(s.ends) < 2*s.want && len(s.arena) < streamBytes {
		key, value, ok, err := m.filter.next(m.rows, m.desc)
		if err != nil {
			return err
		}
		if !ok {
			if s.want = min(4*s.want, m.most); m.desc && stop != nil {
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
			s.arena, s.ends = make([]byte, 0, min(s.want*(len(key)+len(value)), streamBytes)), make([]int, 0, 2*s.want)
		}
		s.arena = append(s.arena, key...)
		s.ends = append(s.ends, len(s.arena))
		s.arena = append(s.arena, value...)
		s.ends = append(s.ends, len(s.arena))
	}
	s.want = min(4*s.want, m.most)
	last, _ := s.entry(len(s.ends) - 2)
	if m.desc {
		s.edge = keys.AppendEnd(append(s.edge[:0], last...))
		s.to = s.edge
	} else {
		s.edge = keys.AppendAfter(s.edge[:0], last)
		s.from = s.edge
	}
	return nil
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
			s.want = min(2*len(s.ends), m.most)
		}
		if m.desc {
			s.edge = keys.AppendEnd(bytes.Clone(prefix))
			s.to = s.edge
		} else {
			s.edge = keys.AppendAfter(nil, prefix)
			s.from = s.edge
		}
	}
	return m.settle()
}

// settle puts the stream on top, which has moved on, where it belongs.
func (m *merge) settle() error {
	s := &m.streams[0]
	if s.at == len(s.ends) {
		if err := m.read(s); err != nil {
			return err
		}
	}
	if s.at == len(s.ends) {
		last := len(m.streams) - 1
		m.streams[0] = m.streams[last]
		m.streams = slices.Delete(m.streams, last, last+1)
	}
	m.down(0)
	return nil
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
	a, b := &m.streams[i], &m.streams[j]
	x, _ := a.entry(a.at)
	y, _ := b.entry(b.at)
	c := bytes.Compare(x[a.skip:], y[b.skip:])
	return c < 0 != m.desc && c != 0
}

// openMerge begins to merge units [from, to) of the scan.
func (r *Reader) openMerge(from, to int) error {
	s := r.scan
	rows, own := r.rows, s.own
	if r.index != nil {
		rows, own = r.index.entries, s.index.own
	}
	r.want = s.spec.Order.firstRows()
	r.merge = newMerge(rows, s.spec.Order.Desc, to-from, r.want)
	r.merge.entries, r.merge.group = r.index != nil, s.groupEnds()
	if r.index != nil {
		r.merge.filter = r.index.filter
	}
	for i := from; i < to; i++ {
		u := &r.units[i]
		s.begun.Add(int64(u.count))
		var newer *mvcc.Overlay
		var older writeindex.View
		if w := own[u.group]; w != nil {
			var err error
			if newer, err = w.newer(&s.cache, s.snap, u.first, u.last, u.from, u.to); err != nil {
				return err
			}
			older = w.older
		}
		if err := r.merge.add(u.from, u.to, u.skip, newer, older); err != nil {
			return err
		}
	}
	r.merge.order()
	return nil
}

// wanted returns how many rows the next morsel of a merge gets: few at first.
func (r *Reader) wanted() int {
	n := r.want
	r.want = min(4*n, vector.MaxRows)
	return n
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
				k := &s.index.index.keys[i]
				_, rest, err = keys.DecodeIndexed(rest, k.typ, k.order)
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

// fillMerged appends the next rows of a merge of rows to the morsel; more is false at
// the end.
func (r *Reader) fillMerged() (more bool, err error) {
	dst := &r.m.rows
	for want := r.wanted(); !dst.Full() && dst.Rows() < want; {
		key, value, ok, err := r.merge.next()
		if !ok || err != nil {
			return false, err
		}
		if err := r.rows.Add(dst, key, value); err != nil {
			return false, err
		}
	}
	return true, nil
}
