package localscan

import (
	"github.com/dejaq/fasti/kv/scan/read"
)

// mergeSource reads the rows of several shards in the order of the primary key.
type mergeSource struct {
	rowReader
	merge merge
}

func newMergeSource(s *Scan, origin *read.Origin) (read.Source, error) {
	rows, err := s.newRowReader(origin)
	if err != nil {
		return nil, err
	}
	return &mergeSource{rows, newMerge(s, rows.scanner, nil)}, nil
}

func (m *mergeSource) String() string { return "merge" }

// Close does not close the merge, because that has the scanner of the rowReader.
func (m *mergeSource) Close() error {
	m.merge.releaseStreams()
	return m.rowReader.Close()
}

func (m *mergeSource) Seek(units []read.Unit) error { return m.merge.seek(units) }

func (m *mergeSource) Next() (read.Morsel, error) {
	rows := &m.morsel.rows
	rows.Reset()
	for want := m.merge.batchSize(); !rows.Full() && rows.Rows() < want; {
		key, value, ok, err := m.merge.next()
		if !ok || err != nil {
			return m.morsel.orNil(err)
		}
		if err := m.scanner.Add(rows, key, value); err != nil {
			return nil, err
		}
	}
	return m.morsel, nil
}
