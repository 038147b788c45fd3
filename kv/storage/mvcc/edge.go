package mvcc

import (
	"bytes"

	"github.com/dejaq/fasti/kv/column/keys"
)

// This file lets a caller read the first or the last few rows of a range in which rows may lie in parts.
// Fill alone would unpack a whole part, and cannot read backward.

// Edge returns the start of the range [from, to) of one shard's row keys, or its end if last is set. The
// result is not empty. It has at most the given number of versions, and at most as many rows of parts.
func (s *Scanner) Edge(from, to []byte, last bool, rows int) (edgeFrom, edgeTo []byte, err error) {
	if !s.insideDirectory(from, to) {
		if err := s.openParts(); err != nil {
			return nil, nil, err
		}
		if last {
			from, err = s.parts.parts.lastRows(from, to, rows)
		} else {
			to, err = s.parts.parts.firstRows(from, to, rows)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	var key []byte
	ok := true
	if last {
		s.SeekLast(from, to, nil)
		for ; ok && rows > 0; rows-- {
			key, _, ok, err = s.PrevEntry()
		}
		if ok {
			from = keys.AppendEnd(bytes.Clone(key))
		}
		return from, to, err
	}
	for s.SeekVersions(from, to); ok && rows > 0; rows-- {
		key, _, _, ok, err = s.NextKey()
	}
	if ok {
		to = keys.AppendAfter(nil, key)
	}
	return from, to, err
}

// firstRows returns the bound after the first rows of the first part in [from, to), or else to.
func (p *Parts) firstRows(from, to []byte, rows int) ([]byte, error) {
	p.Seek(from, to)
	part, err := p.Next(false)
	if part == nil || err != nil {
		return to, err
	}
	first, end, err := part.Within(from, to)
	if first == end || err != nil {
		return to, err
	}
	return part.boundAfter(min(first+rows, end) - 1)
}

// lastRows returns the bound before the last rows of the last part in [from, to), or else from.
func (p *Parts) lastRows(from, to []byte, rows int) ([]byte, error) {
	p.group, p.after, p.valid = p.group[:0], nil, false
	p.it.SetBounds(keys.AppendEnd(PartBound(from[:keys.RowOffset])), PartBound(to))
	for found := p.it.Last(); found; found = p.it.Prev() {
		isVisible, err := p.load(true)
		if err != nil {
			return from, err
		}
		if !isVisible {
			continue
		}
		if err := p.part.locate(); err != nil {
			return from, err
		}
		first, end, err := p.part.Within(from, to)
		if first >= end || err != nil {
			return from, err
		}
		return p.part.boundBefore(max(first, end-rows))
	}
	return from, p.it.Error()
}
