package rollup

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/dejaq/fasti/meta/schema"
)

// state says which stored rows of a continuous aggregate a reader may use. Its spans consist of
// whole buckets. The zero value, which goes with an empty state table, allows none.
type state struct {
	// At the timestamp at, the stored rows of the times in current equalled the defining query.
	at      schema.Timestamp
	current spans
	// inputs are the storage IDs that the query's tables had then. TRUNCATE and rewrites change them.
	inputs []schema.TableID
	// frozen holds the times whose stored rows are final, because slices have been dropped there.
	frozen spans
}

const stateVersion = 1

// encode returns the stored form, which doc.go describes.
func (s *state) encode() []byte {
	return schema.AppendRecord(nil, stateVersion, func(b []byte) []byte {
		b = binary.AppendUvarint(b, uint64(s.at))
		b = binary.AppendUvarint(b, uint64(len(s.inputs)))
		for _, id := range s.inputs {
			b = binary.AppendUvarint(b, uint64(id))
		}
		for _, set := range []spans{s.current, s.frozen} {
			b = binary.AppendUvarint(b, uint64(len(set)))
			for _, x := range set {
				b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(x.from)), uint64(x.to))
			}
		}
		return b
	})
}

// decodeState returns schema.ErrNewer, or schema.ErrCorrupt for what encode cannot have written.
func decodeState(record []byte) (s state, err error) {
	_, b, err := schema.OpenRecord(record, stateVersion)
	if err != nil {
		return state{}, fmt.Errorf("rollup: state: %w", err)
	}
	valid := true
	next := func(limit uint64) uint64 {
		v, n := binary.Uvarint(b)
		if valid = valid && n > 0 && v <= limit; !valid {
			return 0
		}
		b = b[n:]
		return v
	}
	s.at = schema.Timestamp(next(math.MaxUint64))
	for range next(uint64(len(b))) {
		s.inputs = append(s.inputs, schema.TableID(next(math.MaxUint32)))
	}
	for _, set := range []*spans{&s.current, &s.frozen} {
		for i := range next(uint64(len(b))) {
			x := span{int64(next(math.MaxUint64)), int64(next(math.MaxUint64))}
			valid = valid && !x.empty() && (i == 0 || (*set)[i-1].to < x.from)
			*set = append(*set, x)
		}
	}
	if !valid || len(b) > 0 {
		return state{}, fmt.Errorf("rollup: state: %w", schema.ErrCorrupt)
	}
	return s, nil
}
