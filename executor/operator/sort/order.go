package sort

import (
	"math/bits"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

// orderSize is the memory that order needs for a row, in bytes: its number and two words.
const orderSize = 4 + 2*8

// fewRows is how many rows are ordered by comparing them.
const fewRows = 12

// radixMin is the number of rows from which the radix sort is used; below, its counters
// cost more than comparing.
const radixMin = 512

// sorter orders rows over kept columns.
type sorter struct {
	q    *op.Context
	keys []key
	cols []*vector.Vector

	rows  []uint32
	words []uint64    // two for each row
	work  int         // rows since the last check
	tried uint64      // bit i: encode has looked at key i
	codes *op.Account // what encode has taken since order began; nil for nothing
}

// place is a word of the keys: which one of which key. Behind the last key it is the end.
type place struct{ key, depth int }

// order returns the numbers of the first n rows in order, equal ones as they are; valid until
// the next call. It gives up the columns, some of which it may replace.
func (s *sorter) order(n int) ([]uint32, error) {
	if cap(s.rows) < n {
		room := n + min(n/16, op.CheckRows) // the next bucket or piece may be a little larger
		var err error
		if s.rows, err = op.Zeros[uint32](room, s.q.Check); err != nil {
			return nil, err
		}
		if s.words, err = op.Zeros[uint64](2*room, s.q.Check); err != nil {
			return nil, err
		}
	}
	s.rows, s.tried = s.rows[:n], 0
	defer func() {
		s.codes.Close()
		s.codes, s.cols = nil, nil
	}()
	for i := range s.rows {
		s.rows[i] = uint32(i)
	}
	return s.rows, s.sort(s.rows, s.words[:n], s.words[n:2*n], place{})
}

// sort orders rows, which ascend and are equal in what comes before at, by the words from
// there on. words and spare are as long as rows.
//
// What the next words of the rows differ in goes into as many bits as a word has beside the
// number of a row, or as few as are likely to tell them apart; by these the rows are sorted. Those
// that are equal then are sorted by what follows.
func (s *sorter) sort(rows []uint32, words, spare []uint64, at place) error {
	if len(rows) <= fewRows {
		s.insert(rows, at.key)
		return s.worked(len(rows))
	}
	width := 0
	for width == 0 {
		if at = s.skip(rows, at); at.key == len(s.keys) {
			return nil
		}
		var err error
		if at, width, err = s.pack(rows, words, spare, at); err != nil {
			return err
		}
	}
	low := bits.Len32(rows[len(rows)-1])
	sorted, last := true, uint64(0)
	for i, r := range rows {
		w := words[i]<<low | uint64(r)
		sorted = sorted && last <= w
		words[i], last = w, w
	}
	switch {
	case sorted:
	case len(rows) < radixMin:
		slices.Sort(words)
	default:
		var err error
		if words, spare, err = s.radix(words, spare, low, width); err != nil {
			return err
		}
	}
	mask := uint64(1)<<low - 1
	for i, w := range words {
		rows[i] = uint32(w & mask)
	}
	if at.key == len(s.keys) {
		return nil
	}
	for i := 0; i < len(words); {
		j := i + 1
		for j < len(words) && words[j]>>low == words[i]>>low {
			j++
		}
		if j-i > 1 {
			if err := s.sort(rows[i:j], words[i:j], spare[i:j], at); err != nil {
				return err
			}
		}
		i = j
	}
	return nil
}

// worked counts rows that were looked at, and checks for the end of the statement now and then.
func (s *sorter) worked(rows int) error {
	if s.work += rows; s.work < op.CheckRows {
		return nil
	}
	s.work = 0
	return s.q.Check()
}

// insert orders few rows by the keys from k on.
func (s *sorter) insert(rows []uint32, k int) {
	for i := 1; i < len(rows); i++ {
		r, j := rows[i], i
		for ; j > 0 && s.less(r, rows[j-1], k); j-- {
			rows[j] = rows[j-1]
		}
		rows[j] = r
	}
}

// less reports whether row i comes before row j by the keys from k on.
func (s *sorter) less(i, j uint32, k int) bool {
	for ; k < len(s.keys); k++ {
		key := &s.keys[k]
		v := s.cols[key.column]
		if c := key.compare(v, int(i), v, int(j)); c != 0 {
			return c < 0
		}
	}
	return false
}

// skip returns the place from which on the texts of rows may differ, at or behind at.
func (s *sorter) skip(rows []uint32, at place) place {
	if at.key == len(s.keys) || s.keys[at.key].class != texts {
		return at
	}
	v := s.cols[s.keys[at.key].column]
	if coded(v) {
		return at
	}
	// Behind what all are known to have.
	rest := func(r uint32) []byte {
		b := v.Bytes(int(r))
		return b[min(7*at.depth, len(b)):]
	}
	first := rest(rows[0])
	n, same := len(first), true // bytes that all have, and whether that is all
	for _, r := range rows {
		if v.IsNull(int(r)) {
			return at
		}
		b := rest(r)
		if len(b) < n || string(b[:n]) != string(first[:n]) {
			n = min(n, len(b))
			for i := range n {
				if b[i] != first[i] {
					n = i
					break
				}
			}
			if n < 7 {
				return at
			}
		}
		same = same && n == len(first) && n == len(b)
	}
	if same {
		return place{key: at.key + 1}
	}
	return place{at.key, at.depth + n/7}
}

// digitBits is the greatest digit of the radix sort: its counters, and a line of memory for
// each of its values, lie in the caches of a core.
const digitBits = 11

// radix orders words by so many bits above the low ones, least significant digit first. It
// returns where they are then, and the other slice.
func (s *sorter) radix(words, spare []uint64, low, width int) (sorted, other []uint64, err error) {
	passes := (width + digitBits - 1) / digitBits
	digit := (width + passes - 1) / passes
	for p := range passes {
		if len(words) >= op.CheckRows {
			if err := s.q.Check(); err != nil {
				return nil, nil, err
			}
		}
		byDigit(spare, words, low+p*digit, digit)
		words, spare = spare, words
	}
	return words, spare, nil
}

// byDigit moves from to to in the order of the digit of so many bits above shift.
func byDigit(to, from []uint64, shift, digit int) {
	var next [1 << digitBits]uint32
	mask, by := uint64(1)<<digit-1, uint(shift)&63
	for _, w := range from {
		next[w>>by&mask&(1<<digitBits-1)]++
	}
	sum := uint32(0)
	for i, n := range next[:mask+1] {
		next[i] = sum
		sum += n
	}
	for _, w := range from {
		d := w >> by & mask & (1<<digitBits - 1)
		to[next[d]] = w
		next[d]++
	}
}
