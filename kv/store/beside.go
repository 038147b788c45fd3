package store

import (
	"context"
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// live is a store as it is now. It knows its Store, as a Snapshot does.
type live struct {
	*pebble.DB
	s *Store
}

// Get implements Reader.
func (l *live) Get(key []byte) ([]byte, io.Closer, error) {
	if err := l.s.settled(); err != nil {
		return nil, nil, err
	}
	return l.DB.Get(key)
}

// NewIter implements Reader.
func (l *live) NewIter(o *IterOptions) (*Iterator, error) {
	return l.NewIterWithContext(context.Background(), o)
}

// NewIterWithContext implements Reader.
func (l *live) NewIterWithContext(ctx context.Context, o *IterOptions) (*Iterator, error) {
	if o == nil || !o.OnlyReadGuaranteedDurable { // deferred writes are not durable anyway
		if err := l.s.settled(); err != nil {
			return nil, err
		}
	}
	return l.DB.NewIterWithContext(ctx, o)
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
