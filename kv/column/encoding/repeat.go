package encoding

import (
	"encoding/binary"
	"math/bits"

	"github.com/dejaq/fasti/kv/column/vector"
)

// This file has the repeat encoding, which is for the row IDs of rows that were sorted by series. The
// IDs of one series are far apart, so they pack badly. But each is usually one more than the ID of the
// same reading in the series before. Like LZ77, the encoding stores such values as a reference to
// earlier rows, and adds a constant to them.

const (
	// repeatVersion is the version of a chunk in the repeat encoding.
	repeatVersion = 3
	// minPackedBits is the size of a packed value up to which the repeat encoding is not tried.
	minPackedBits = 2
	// goodMatch is the length of a match for which no longer one is looked up.
	goodMatch = 64
)

// AppendIDs is Append for a flat Int64 vector of identifiers. It uses the repeat encoding if that halves
// the size. Open must expand such a chunk as a whole, so it is not for columns that queries often read.
func (e *Encoder) AppendIDs(dst []byte, v *vector.Vector) []byte {
	start := len(dst)
	dst = e.Append(dst, v)
	packedLen := len(dst) - start - headerLen - Padding
	if v.Kind != vector.Int64 || v.Form != vector.Flat || v.Nulls != nil || 8*packedLen <= minPackedBits*v.Len {
		return dst
	}
	// The new payload is built after the packed chunk, which stays if the payload is too long.
	end := len(dst)
	dst, ok := e.appendRepeats(dst, v.I64[:v.Len], end+packedLen/2)
	if !ok {
		return dst[:end]
	}
	size := copy(dst[start+headerLen:], dst[end:])
	dst = dst[:start+headerLen+size]
	h := dst[start:]
	h[2], h[4] = repeatVersion, repeat
	binary.LittleEndian.PutUint32(h[16:], uint32(size))
	clear(h[24:40])
	binary.LittleEndian.PutUint32(h[40:], checksum(h))
	return append(dst, make([]byte, Padding)...)
}

// match says that length values are each addend more than the value distance rows before them.
type match struct {
	length, distance int
	addend           int64
}

// matchAt returns the longest match of a distance that begins at row at.
func matchAt(vals []int64, at, distance int) match {
	m := match{distance: distance, addend: vals[at] - vals[at-distance]}
	for i := at; i < len(vals) && vals[i]-vals[i-distance] == m.addend; i++ {
		m.length++
	}
	return m
}

// appendRepeats appends the payload of the repeat encoding. It gives up once dst is longer than limit.
func (e *Encoder) appendRepeats(dst []byte, vals []int64, limit int) (_ []byte, ok bool) {
	index := e.indexValues(vals)
	previous, distance := int64(0), 1
	var series seriesTracker
	for at := 0; at < len(vals) && len(dst) <= limit; previous = vals[at-1] {
		dst = binary.AppendVarint(dst, vals[at]-previous)
		var best match
		if at++; at < len(vals) {
			// The candidates are the last distance, a constant stride, the row of the preceding ID, and the
			// same reading of the series before.
			best = matchAt(vals, at, distance)
			if m := matchAt(vals, at, 1); m.length > best.length {
				best = m
			}
			if best.length < goodMatch {
				if row := index.find(vals[at] - 1); 0 <= row && row < at {
					if m := matchAt(vals, at, at-row); m.length > best.length {
						best = m
					}
				}
				if length := series.lengthBefore(vals, at); length > 0 {
					if m := matchAt(vals, at, length); m.length > best.length {
						best = m
					}
				}
			}
		}
		if best.length < 2 { // a single value is shorter as the next literal
			dst = append(dst, 0)
			continue
		}
		dst = binary.AppendUvarint(dst, uint64(best.length))
		dst = binary.AppendUvarint(dst, uint64(best.distance))
		dst = binary.AppendVarint(dst, best.addend)
		at, distance = at+best.length, best.distance
	}
	return dst, len(dst) <= limit
}

// seriesTracker finds where series begin, which is where the IDs fall. If a batch had several readings
// of each series, no ID is one more than that of the series before, and only this finds the match.
type seriesTracker struct{ seen, start, previousStart int }

// lengthBefore returns the length of the series before that of row at, or 0. at must not decrease.
func (s *seriesTracker) lengthBefore(vals []int64, at int) int {
	for ; s.seen < at; s.seen++ {
		if vals[s.seen+1] < vals[s.seen] {
			s.previousStart, s.start = s.start, s.seen+1
		}
	}
	return s.start - s.previousStart
}

// valueIndex finds the rows of values. A later value replaces an earlier one with the same hash, which
// only costs a match.
type valueIndex struct {
	vals  []int64
	rows  []int32 // by hash: the row plus 1
	shift int
}

func (e *Encoder) indexValues(vals []int64) valueIndex {
	size := bits.Len(uint(len(vals))) + 1
	x := valueIndex{vals: vals, rows: e.emptyIndex(1 << size), shift: 64 - size}
	for row, v := range vals {
		x.rows[x.hash(v)] = int32(row + 1)
	}
	return x
}

func (x *valueIndex) hash(v int64) uint64 { return uint64(v) * 0x9e3779b97f4a7c15 >> (x.shift & 63) }

// find returns a row that has a value, or -1.
func (x *valueIndex) find(v int64) int {
	if row := int(x.rows[x.hash(v)]) - 1; row >= 0 && x.vals[row] == v {
		return row
	}
	return -1
}

// expandRepeats fills vals from a payload of the repeat encoding, and reports whether it is valid.
func expandRepeats(vals []int64, b []byte) bool {
	ok := true
	next := func() uint64 {
		x, n := binary.Uvarint(b)
		ok, b = ok && n > 0, b[max(n, 0):]
		return x
	}
	signed := func() int64 { x := next(); return int64(x>>1) ^ -int64(x&1) }
	previous := int64(0)
	for at := 0; at < len(vals) && ok; previous = vals[at-1] {
		vals[at] = previous + signed()
		at++
		length := next()
		if length == 0 {
			continue
		}
		distance, addend := next(), signed()
		if length > uint64(len(vals)-at) || distance == 0 || distance > uint64(at) {
			return false
		}
		dst := vals[at : at+int(length)]
		src := vals[at-int(distance):][:len(dst)] // it may overlap dst
		for i := range dst {
			dst[i] = src[i] + addend
		}
		at += len(dst)
	}
	return ok && len(b) == 0
}

// openRepeats makes c the view of a packed copy of its values, so that any row can be decoded and no
// other code has to know the repeat encoding. The copy is never overwritten, because views share it.
func (c *Chunk) openRepeats() bool {
	if c.kind != vector.Int64 || c.nulls != nil {
		return false
	}
	vals := make([]int64, c.rows)
	if !expandRepeats(vals, c.payload) {
		return false
	}
	packed := Append(nil, &vector.Vector{Kind: vector.Int64, Len: len(vals), I64: vals})
	err := c.Open(packed, false)
	c.expanded = cap(packed)
	return err == nil
}

// DecodeIDs returns all values of a chunk of identifiers, in the memory of dst. For the repeat
// encoding it is several times faster than Open and Decode. It does not verify the checksum.
func DecodeIDs(dst []int64, b []byte) ([]int64, error) {
	var c Chunk
	if err := c.openHeader(b, false); err != nil || c.kind != vector.Int64 || c.nulls != nil {
		return nil, ErrCorrupt
	}
	switch dst = grown(dst, c.rows); {
	case c.encoding == repeat && expandRepeats(dst, c.payload):
	case c.encoding != repeat && c.open():
		decodeIntegers(&c, dst, 0)
	default:
		return nil, ErrCorrupt
	}
	return dst, nil
}
