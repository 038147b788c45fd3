package localscan

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

// readPacked is merge.readBatch for a stream whose rows may be in parts. [from, to) is the next part of
// its range, and own has the transaction's writes there. Parts can only be read forward, so it chooses a
// short range at the near end, reads all of that, and reverses it for a descending merge.
func (m *merge) readPacked(s *stream, from, to []byte, own *mvcc.Overlay) error {
	rows := m.rows.(*mvcc.Scanner) //nolint:errcheck // only a merge of index entries has another one
	from, to, err := rows.Edge(from, to, m.desc, min(s.want, vector.MaxRows))
	if err != nil {
		return err
	}
	morsel := newMorsel(nil, nil)
	defer morsel.release()
	rows.Seek(from, to, own.Within(from, to))
	for more := true; more; morsel.rows.Reset() {
		if more, err = rows.Fill(&morsel.rows); err != nil {
			return err
		}
		for i := range morsel.rows.Rows() {
			s.add(morsel.rows.Entry(i))
		}
		if len(s.arena) > streamBytes && more && s.want > 1 { // the rows are wide, so try again with fewer
			s.arena, s.ends, s.want = s.arena[:0], s.ends[:0], max(s.want/4, 1)
			return nil
		}
	}
	if len(s.arena) < streamBytes/4 {
		s.want = min(4*s.want, m.most())
	}
	if !m.desc {
		s.from = to
		return nil
	}
	forward := stream{arena: slices.Clone(s.arena), ends: slices.Clone(s.ends)}
	s.to, s.arena, s.ends = from, s.arena[:0], s.ends[:0]
	for at := len(forward.ends) - 2; at >= 0; at -= 2 {
		s.add(forward.entry(at))
	}
	return nil
}
