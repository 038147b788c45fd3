package encoding

import (
	"encoding/binary"

	"github.com/dejaq/fasti/kv/vector"
)

// This file has the encoding for uuids by which the rows are sorted. It stores the value of each run
// once, and the number of its run for each row. Those numbers never decrease, so they pack as well
// as the integer IDs of series do, and the end of a run is found without comparing any values.

const (
	// wordsVersion is the version of a chunk in that encoding.
	wordsVersion = 4
	wordBytes    = 16
)

// numberRuns sets firsts to the first row of each run of equal words, and vals to the number of each
// row's run. It reports whether the runs are long enough to save a third of the space.
func (e *Encoder) numberRuns() bool {
	words := e.v.W128[:e.v.Len]
	e.firsts = e.firsts[:0]
	for row, w := range words {
		if row == 0 || w != words[row-1] {
			e.firsts = append(e.firsts, int32(row))
		}
		e.vals[row] = int64(len(e.firsts) - 1)
	}
	return 3*len(e.firsts) <= 2*len(words)
}

// appendWords appends the payload for the runs that numberRuns has found.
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
	runs, b := binary.LittleEndian.Uint32(c.payload), c.payload[4:]
	if runs == 0 || uint64(runs)*wordBytes > uint64(len(b)) {
		return false
	}
	c.arena, b = b[:runs*wordBytes], b[runs*wordBytes:]
	size := 0
	c.ints, size, ok = openPacked(b, c.rows, c.starts)
	c.starts = c.ints.starts
	return ok && size == len(b) && c.codesFit(runs)
}

// lookUpWords sets the values of out to those of the runs with these numbers.
func (c *Chunk) lookUpWords(runs []int64, out *vector.Vector) {
	out.W128 = grown(out.W128, len(runs))
	for i, run := range runs {
		out.W128[i] = wordAt(c.arena, int(uint32(run))) // codesFit has checked only 32 bits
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
