package store

import "github.com/cockroachdb/pebble/v2"

// live is a store as it is now. It knows its Store, as a Snapshot does.
type live struct {
	*pebble.DB
	s *Store
}

// Beside returns what a package keeps in memory of the values of a Data store that r reads, one for
// all: open makes it when it is asked for first. Close is called before the store closes.
func Beside[T interface{ Close() }](r Reader, open func(*Store) T) (beside T) {
	var s *Store
	switch r := r.(type) {
	case *live:
		s = r.s
	case *Snapshot:
		s = r.mark.s
	default:
		panic("store: a reader of no store")
	}
	s.besideOnce.Do(func() { s.beside = open(s) })
	return s.beside.(T)
}
