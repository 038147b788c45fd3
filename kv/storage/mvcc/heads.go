package mvcc

import "slices"

// The directory keeps only the head of a long row in memory, and reading the rest costs a seek in the
// store. A statement that counts or deletes messages needs nothing but the head.

// headReader makes row values out of heads.
type headReader struct {
	enabled  bool
	ordinals []int // of the needed columns
	// vars is the number of variable-length columns up to the last one that is needed.
	vars  int
	value []byte
}

// ReadOnly promises that only some columns of the morsels will be decoded. The others may be cut short,
// and are not read from parts. It keeps the slice.
func (s *Scanner) ReadOnly(ordinals []int) {
	s.heads.enabled, s.heads.vars, s.heads.ordinals = true, 0, ordinals
	for _, ordinal := range ordinals {
		if ordinal < 0 || s.codec.cols[ordinal].inKey {
			continue
		}
		if column := &s.codec.stored[s.codec.cols[ordinal].place]; column.form == formBytes {
			s.heads.vars = max(s.heads.vars, column.at+1)
		}
	}
}

// needs reports whether a column has to be read. h may be nil.
func (h *headReader) needs(c *Codec, ordinal int) bool {
	return h == nil || !h.enabled || slices.Contains(h.ordinals, ordinal) || slices.Contains(c.table.Key, ordinal)
}

// shortened returns a valid row value with the needed columns, or nil if the head lacks one. The value
// is valid until the next call.
func (h *headReader) shortened(c *Codec, head []byte) []byte {
	if !h.enabled {
		return nil
	}
	l, err := c.parseHeader(head)
	if err != nil {
		return nil // the head is too short, or else the whole value will report the error
	}
	vars, end := min(h.vars, l.vars), 0
	if vars > 0 {
		end = readEnd(head[l.ends:], vars-1, l.width)
	}
	if l.data+end > len(head) {
		return nil
	}
	h.value = append(h.value[:0], head[:l.data+end]...)
	// The remaining columns end where they begin.
	for at := l.ends + vars*l.width; at < l.data; at += l.width {
		if vars == 0 {
			clear(h.value[at : at+l.width])
		} else {
			copy(h.value[at:], h.value[at-l.width:at])
		}
	}
	return h.value
}
