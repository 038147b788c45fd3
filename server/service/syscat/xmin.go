package syscat

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
)

// versions returns the system column xmin. Tools compare it with an earlier value to see whether a
// definition has changed. No transaction has written these rows, so it is a checksum of each.
func (s *rowset) versions() *vector.Vector {
	const firstNormalXID = 3
	out := &vector.Vector{Kind: vector.Int32, Len: s.rows, I32: make([]int32, s.rows)}
	var row []byte
	for i := range s.rows {
		row = row[:0]
		for _, v := range s.columns {
			d := vector.At(v, i)
			if d.Null {
				row = append(row, 0)
				continue
			}
			for _, n := range [...]uint64{uint64(len(d.S)) + 1, uint64(d.I), math.Float64bits(d.F), d.W[0], d.W[1]} {
				row = binary.AppendUvarint(row, n)
			}
			row = append(row, d.S...)
		}
		out.I32[i] = max(int32(crc32.ChecksumIEEE(row)>>1), firstNormalXID)
	}
	return out
}
