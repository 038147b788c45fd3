package localscan

import (
	"github.com/dejaq/fasti/kv/scan/read"
)

// PrefetchRows is how many rows are prefetched at a time. They must still be in the processor's
// cache when they are looked up.
const PrefetchRows = 64

// keySource looks up lists of whole primary keys.
type keySource struct {
	rowLookup
	pending [][]byte // locators
}

func newKeySource(s *Scan, origin *read.Origin) (read.Source, error) {
	rows, err := s.newRowReader(origin)
	if err != nil {
		return nil, err
	}
	return &keySource{rowLookup: rowLookup{rowReader: rows, scan: s}}, nil
}

func (k *keySource) String() string { return "keys" }

func (k *keySource) Seek(units []read.Unit) error {
	k.pending = units[0].Keys
	return nil
}

func (k *keySource) Next() (_ read.Morsel, err error) {
	rows := &k.morsel.rows
	rows.Reset()
	for n, prefetched := 0, 0; len(k.pending) > 0 && !rows.Full() && err == nil; k.pending, prefetched = k.pending[n:], prefetched-n {
		if prefetched <= 0 {
			prefetched = min(PrefetchRows, len(k.pending))
			k.scan.env.Host.Rows().Prefetch(k.pending[:prefetched])
		}
		n, err = k.lookUp(k.pending)
	}
	return k.morsel.orNil(err)
}
