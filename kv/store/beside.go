package store

import (
	"github.com/cockroachdb/pebble/v2"
)

// live is a store as it is now. It knows its Store, as a Snapshot does.
type live struct {
	*pebble.DB
	s *Store
}

// Of returns the store that a Reader reads.
func Of(r Reader) *Store {
	switch r := r.(type) {
	case *live:
		return r.s
	case *Snapshot:
		return r.mark.s
	}
	panic("store: a reader of no store")
}

// SetDirectory is for package directory. Some rows are found only through that package, so every
// reader of the store must be able to reach it.
func (s *Store) SetDirectory(d any) { s.directory.Store(d) }

// Directory returns the argument of the last SetDirectory, or nil.
func (s *Store) Directory() any { return s.directory.Load() }

// Beside returns what a package keeps in memory of the values of the store that r reads, one for
// all: open makes it when it is asked for first. Close is called before the store closes.
func Beside[T interface{ Close() }](r Reader, open func(*Store) T) (beside T) {
	s := Of(r)
	s.besideOnce.Do(func() { s.beside = open(s) })
	return s.beside.(T)
}
