package rollup

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/dejaq/fasti/meta/schema"
)

// state says which stored rows of a continuous aggregate a reader may use. Its spans consist of
// whole buckets, as they were when it was stored. The zero value, which goes with an empty state table, allows none.
type state struct {
	// At the timestamp at, the stored rows of the times in current equalled the defining query.
	at      schema.Timestamp
	current spans
	// inputs are the storage IDs that the query's tables had then. TRUNCATE and rewrites change them.
	// If a query has been replaced, a 0 and the sum of the levels' revisions follow.
	inputs []schema.TableID
	// frozen holds the times whose stored rows are final, because slices have been dropped there.
	frozen spans
	// In the times of partial, which are not in current, the stored rows were right except for groups.
	// These two fields are not stored.
	partial spans
	groups  groupSet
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
		return appendSpans(appendSpans(b, s.current), s.frozen)
	})
}

func appendSpans(b []byte, set spans) []byte {
	b = binary.AppendUvarint(b, uint64(len(set)))
	for _, x := range set {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(x.from)), uint64(x.to))
	}
	return b
}

func decodeState(record []byte) (s state, err error) {
	err = decodeRecord(record, func(r *recordReader) {
		s.at = schema.Timestamp(r.next(math.MaxUint64))
		for range r.next(uint64(len(r.rest))) {
			s.inputs = append(s.inputs, schema.TableID(r.next(math.MaxUint32)))
		}
		s.current, s.frozen = r.spans(), r.spans()
	})
	if err != nil {
		return state{}, err
	}
	return s, nil
}

// decodeRecord lets read take the fields of a record in the state table. It returns schema.ErrNewer,
// or schema.ErrCorrupt for what this package cannot have written.
func decodeRecord(record []byte, read func(*recordReader)) error {
	_, body, err := schema.OpenRecord(record, stateVersion)
	if err != nil {
		return fmt.Errorf("rollup: state: %w", err)
	}
	r := recordReader{rest: body, valid: true}
	if read(&r); !r.valid || len(r.rest) > 0 {
		return fmt.Errorf("rollup: state: %w", schema.ErrCorrupt)
	}
	return nil
}

// recordReader reads uvarints. After the first invalid one it returns zeros.
type recordReader struct {
	rest  []byte
	valid bool
}

func (r *recordReader) next(limit uint64) uint64 {
	v, n := binary.Uvarint(r.rest)
	if r.valid = r.valid && n > 0 && v <= limit; !r.valid {
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *recordReader) spans() (set spans) {
	for i := range r.next(uint64(len(r.rest))) {
		x := span{int64(r.next(math.MaxUint64)), int64(r.next(math.MaxUint64))}
		r.valid = r.valid && !x.empty() && (i == 0 || set[i-1].to < x.from)
		set = append(set, x)
	}
	return set
}
