package value

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Xid8Datum returns the datum of an xid8. Its top bit is inverted, so that comparing the signed
// datums gives the order of the unsigned IDs.
func Xid8Datum(id uint64) vector.Datum { return vector.IntDatum(int64(id ^ 1<<63)) }

// Xid8Of is the inverse of Xid8Datum.
func Xid8Of(d vector.Datum) uint64 { return uint64(d.I) ^ 1<<63 }

// Snapshot is a pg_snapshot. Its datum is its text.
type Snapshot struct {
	// All transactions below Xmin have ended, and none from Xmax on has.
	Xmin, Xmax uint64
	// Running lists the transactions in [Xmin, Xmax) that have not ended, in ascending order.
	Running []uint64
}

// Sees reports whether a transaction had ended when the snapshot was taken.
func (s Snapshot) Sees(id uint64) bool {
	_, running := slices.BinarySearch(s.Running, id)
	return id < s.Xmax && !running
}

// Datum returns the snapshot as a value.
func (s Snapshot) Datum() vector.Datum {
	text := append(strconv.AppendUint(nil, s.Xmin, 10), ':')
	text = append(strconv.AppendUint(text, s.Xmax, 10), ':')
	for i, id := range s.Running {
		if i > 0 {
			text = append(text, ',')
		}
		text = strconv.AppendUint(text, id, 10)
	}
	return vector.StringDatum(string(text))
}

// normalize removes repeated IDs, and reports whether the snapshot is valid.
func (s *Snapshot) normalize() bool {
	s.Running = slices.Compact(s.Running)
	n := len(s.Running)
	return s.Xmin > 0 && s.Xmin <= s.Xmax && slices.IsSorted(s.Running) && (n == 0 || s.Running[0] >= s.Xmin && s.Running[n-1] < s.Xmax)
}

// ParseSnapshot reads the text xmin:xmax:id,id,….
func ParseSnapshot(text string) (Snapshot, error) {
	fields := strings.SplitN(text, ":", 3)
	valid := len(fields) == 3
	number := func(text string) uint64 {
		id, err := strconv.ParseUint(strings.TrimLeft(text, blanks), 10, 64)
		valid = valid && err == nil
		return id
	}
	var s Snapshot
	if valid {
		s.Xmin, s.Xmax = number(fields[0]), number(fields[1])
		for rest := fields[2]; rest != "" && valid; {
			var id string
			id, rest, _ = strings.Cut(rest, ",")
			s.Running = append(s.Running, number(id))
		}
	}
	if !valid || !s.normalize() {
		return Snapshot{}, syntaxError(types.Of(types.PgSnapshot), text)
	}
	return s, nil
}

// parseSnapshotBinary reads the number of running IDs as an int4, and then xmin, xmax and those IDs.
func parseSnapshotBinary(b []byte) (vector.Datum, error) {
	if len(b) < 20 || uint64(len(b)-20) < 8*uint64(binary.BigEndian.Uint32(b)) {
		return vector.NullDatum, errShort()
	}
	if len(b)-20 > 8*int(binary.BigEndian.Uint32(b)) {
		return vector.NullDatum, errLong()
	}
	s := Snapshot{Xmin: binary.BigEndian.Uint64(b[4:]), Xmax: binary.BigEndian.Uint64(b[12:])}
	for id := range slices.Chunk(b[20:], 8) {
		s.Running = append(s.Running, binary.BigEndian.Uint64(id))
	}
	if !s.normalize() {
		return vector.NullDatum, sqlerr.New(sqlerr.InvalidBinaryRepresentation, "invalid external pg_snapshot data")
	}
	return s.Datum(), nil
}

func appendSnapshotBinary(dst []byte, text string) []byte {
	s, _ := ParseSnapshot(text) // a datum is always valid
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(s.Running)))
	for _, id := range append([]uint64{s.Xmin, s.Xmax}, s.Running...) {
		dst = binary.BigEndian.AppendUint64(dst, id)
	}
	return dst
}
