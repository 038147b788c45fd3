package encoding

import (
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"math/bits"

	"github.com/dejaq/fasti/kv/column/vector"
)

// This file has the dictionary encoding of uuids. In rows that are sorted by them, the codes pack as well
// as the integer IDs of series do, and the end of a run is found without comparing any values.

const (
	// wordsVersion is the version of a chunk in that encoding.
	wordsVersion = 4
	wordBytes    = 16
)

// numberWords is dictionary for words. It reports whether the average value occurs at least twice.
func (e *Encoder) numberWords() bool {
	words := e.v.W128[:e.v.Len]
	size := bits.Len(uint(len(words)))
	index := e.emptyIndex(1 << size)
	e.firsts = e.firsts[:0]
	for row, w := range words {
		if row > 0 && w == words[row-1] {
			e.vals[row] = e.vals[row-1]
			continue
		}
		at := int(maphash.Comparable(wordSeed, w) >> (64 - size))
		for index[at] != 0 && words[e.firsts[index[at]-1]] != w {
			at = (at + 1) & (len(index) - 1)
		}
		if index[at] == 0 {
			if e.firsts = append(e.firsts, int32(row)); 2*len(e.firsts) > len(words)+1 {
				return false
			}
			index[at] = int32(len(e.firsts))
		}
		e.vals[row] = int64(index[at] - 1)
	}
	e.sortCodes(func(a, b int32) int { return CompareWords(words[a], words[b]) })
	return true
}

// wordSeed has no effect on the chunk, because the dictionary is sorted.
var wordSeed = maphash.MakeSeed()

// CompareWords orders uuids.
func CompareWords(a, b [2]uint64) int {
	if a[0] != b[0] {
		return cmp.Compare(a[0], b[0])
	}
	return cmp.Compare(a[1], b[1])
}

// appendWords appends the payload for the dictionary that numberWords has found.
func (e *Encoder) appendWords(dst []byte) []byte {
	e.encoding = wordDict
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(e.firsts)))
	for _, row := range e.firsts {
		w := e.v.W128[row]
		dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, w[0]), w[1])
	}
	e.measure()
	return e.pack(dst, 0, 1)
}

func (c *Chunk) openWords() (ok bool) {
	if len(c.payload) < 4 {
		return false
	}
	count, b := binary.LittleEndian.Uint32(c.payload), c.payload[4:]
	if count == 0 || uint64(count)*wordBytes > uint64(len(b)) {
		return false
	}
	c.arena, b = b[:count*wordBytes], b[count*wordBytes:]
	size := 0
	c.ints, size, ok = openPacked(b, c.rows, c.starts)
	c.starts = c.ints.starts
	return ok && size == len(b) && c.codesFit(count)
}

// lookUpWords sets the values of out to those with these codes.
func (c *Chunk) lookUpWords(codes []int64, out *vector.Vector) {
	out.W128 = grown(out.W128, len(codes))
	for i, code := range codes {
		out.W128[i] = wordAt(c.arena, int(uint32(code))) // codesFit has checked only 32 bits
	}
}

func wordAt(words []byte, i int) [2]uint64 {
	b := words[i*wordBytes:][:wordBytes]
	return [2]uint64{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}
}

// Word returns the value of one row of a Word128 chunk. It is unspecified if the row is NULL.
func (c *Chunk) Word(row int) [2]uint64 {
	if c.encoding == wordDict {
		return wordAt(c.arena, int(uint32(c.ints.at(row))))
	}
	return wordAt(c.payload, row)
}

// Values returns the values of all rows, of which none may be NULL. If the chunk has a dictionary,
// each value is there only once. The result is out or belongs to the chunk.
func (c *Chunk) Values(out *vector.Vector) *vector.Vector {
	switch c.encoding {
	case dict:
		return c.dict.Values
	case wordDict:
		values := Chunk{kind: c.kind, encoding: raw, payload: c.arena}
		values.Decode(0, len(c.arena)/wordBytes, out)
	default:
		c.Decode(0, c.rows, out)
	}
	return out
}
