package mvcc

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// packed lets a Scanner read a range of which some rows lie in parts: as stretches, each
// from the first row of a part to that of the next. The rows of the part lie over the versions
// of the stretch as an overlay does, but for those that have a version there: a row that was
// changed since, or removed.
type packed struct {
	parts *Parts
	own   *Overlay // of the whole range
	ahead *Part    // the next part, nil at the end
	from  []byte   // where the next stretch begins
	to    []byte   // the end of the range
	done  bool     // there is no next stretch

	u   unpacker
	row Overlay // of SeekKey
	// known: rows at or below it need no value.
	known schema.Timestamp
	// written is the commit of the part of the present stretch.
	written schema.Timestamp
	changed [][]byte
}

// openParts makes s.parts, in the memory of an earlier Scanner if there is one: to get that takes longer than to find a row.
func (s *Scanner) openParts() error {
	if s.parts != nil {
		return nil
	}
	if err := s.openStore(); err != nil {
		return err
	}
	p, ok := s.codec.packed.Get().(*packed)
	if !ok {
		p = &packed{parts: new(Parts)}
	}
	// The iterator over versions is older: what becomes a part meanwhile is in one of them.
	if err := p.parts.open(s.reader, s.at); err != nil {
		return err
	}
	s.parts, p.u.only = p, &s.heads
	return nil
}

func (s *Scanner) closeParts() error {
	p := s.parts
	if p == nil {
		return nil
	}
	err := p.parts.Close()
	s.parts, s.packed, p.u.only = nil, nil, nil
	if q := p.parts; cap(p.u.ws.buf)+cap(q.part.own)+cap(q.part.keyed.arena)+numberedBytes*cap(q.segments.byID.rows)+8*cap(q.segments.ids.I64)+metBytes*cap(q.met.parts) <= keptBytes {
		*p = packed{parts: q, u: p.u}
		s.codec.packed.Put(p)
	}
	return err
}

// keptBytes bounds, about, the memory that a Scanner leaves to the next; numberedBytes is what it has for each of
// the scattered rows of a shard.
const keptBytes, numberedBytes = 512 << 10, 40

// seekParts begins a range if it has parts; an error is reported by the next call.
func (s *Scanner) seekParts(from, to []byte, o *Overlay) bool {
	if err := s.openParts(); err != nil {
		s.fail(err)
		return true
	}
	p := s.parts
	p.parts.Seek(from, to)
	ahead, err := p.parts.Next(false)
	if ahead == nil && err == nil {
		return false
	}
	s.packed = p
	p.own, p.ahead, p.from, p.to, p.done, p.known = o, ahead, from, to, false, 0
	if err == nil {
		// Up to the first part there are versions only.
		end := keys.AppendEnd(bytes.Clone(ahead.Locator))
		if bytes.Compare(end, from) < 0 {
			end = from
		}
		p.from = end
		s.seek(from, end, o.Within(from, end))
		return true
	}
	s.fail(err)
	return true
}

// fail makes the next call return an error.
func (s *Scanner) fail(err error) {
	s.valid, s.overlay, s.failed = false, nil, err
}

// stretch begins the next stretch of the range; more is false behind the last.
func (s *Scanner) stretch() (more bool, err error) {
	p := s.packed
	if p.done {
		return false, nil
	}
	from, to := p.from, p.to
	var rows []OverlayEntry // of the part
	if p.ahead != nil {
		if rows, err = p.unpack(s.codec, from, to); err != nil {
			return false, err
		}
		p.written = p.ahead.TS
		if p.ahead, err = p.parts.Next(false); err != nil {
			return false, err
		}
	}
	if p.ahead != nil {
		to = keys.AppendEnd(bytes.Clone(p.ahead.Locator))
		invariants.Check(len(rows) == 0 || bytes.Compare(rows[len(rows)-1].Key, p.ahead.Locator) < 0, "mvcc: parts overlap at %x", p.ahead.Locator)
	}
	p.from, p.done = to, p.ahead == nil
	// Rows that have a version are the versions' business.
	s.seek(from, to, nil)
	again := s.valid && len(rows) > 0
	for p.changed = p.changed[:0]; again; {
		ok, err := s.nextRow()
		if err != nil {
			return false, err
		}
		if !ok {
			break
		}
		key := s.it.Key()
		key = key[:len(key)-keys.VersionLen]
		if bytes.Compare(key, rows[len(rows)-1].Key) > 0 {
			break
		}
		s.last = append(s.last[:0], key...)
		p.changed = append(p.changed, bytes.Clone(key))
	}
	o, next := &Overlay{rows}, 0
	if len(p.changed) > 0 {
		o.entries = slices.DeleteFunc(rows, func(r OverlayEntry) bool {
			for next < len(p.changed) && bytes.Compare(p.changed[next], r.Key) < 0 {
				next++
			}
			return next < len(p.changed) && bytes.Equal(p.changed[next], r.Key)
		})
	}
	o = p.own.Within(from, to).Over(o)
	if again {
		s.seek(from, to, o)
	} else {
		s.overlay, s.next = o, 0
	}
	return true, nil
}

// unpack returns the rows of the part ahead in the half-open range [from, to).
func (p *packed) unpack(c *Codec, from, to []byte) ([]OverlayEntry, error) {
	first, end, err := p.ahead.Within(from, to)
	if first == end || err != nil {
		return nil, err
	}
	if p.ahead.TS <= p.known {
		return p.u.locators(p.ahead, first, end)
	}
	return p.u.unpack(c, p.ahead, first, end)
}

// InPart reports whether the row given last is followed by others of its part.
func (s *Scanner) InPart() bool {
	return s.packed != nil && s.overlay != nil && s.next < len(s.overlay.entries)
}

// seekPacked looks for the row of SeekKey in a part when it has no version.
func (s *Scanner) seekPacked(key []byte) {
	if ok, err := s.nextRow(); ok || err != nil {
		return // Fill meets either
	}
	if err := s.openParts(); err != nil {
		s.fail(err)
		return
	}
	part, row, err := s.parts.parts.findToRead(key)
	if err != nil {
		s.fail(err)
		return
	}
	if part == nil {
		return
	}
	rows, err := s.parts.u.unpack(s.codec, part, row, row+1)
	if err != nil {
		s.fail(err)
		return
	}
	s.parts.row.entries = rows
	s.overlay = &s.parts.row
}

// Over returns the entries of both overlays, either of which may be nil; those of o hide those below.
func (o *Overlay) Over(below *Overlay) *Overlay {
	if o == nil || below == nil {
		return cmp.Or(o, below)
	}
	all := make([]OverlayEntry, 0, len(o.entries)+len(below.entries))
	a, b := o.entries, below.entries
	for len(a) > 0 && len(b) > 0 {
		switch c := bytes.Compare(a[0].Key, b[0].Key); {
		case c < 0:
			all, a = append(all, a[0]), a[1:]
		case c > 0:
			all, b = append(all, b[0]), b[1:]
		default:
			all, a, b = append(all, a[0]), a[1:], b[1:]
		}
	}
	return &Overlay{append(append(all, a...), b...)}
}
