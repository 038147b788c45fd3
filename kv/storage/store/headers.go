package store

import (
	"bytes"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dejaq/fasti/kv/column/keys"
)

// This file counts the writes of segment headers. They are rare, but every scan reads a header in each
// group, and for a short query those seeks cost more than its rows do.

// kindOffset is where a key has its keys.Kind, after the group.
const kindOffset = 4

// headerWrites counts the writes that may change a segment header. Several may run at once.
type headerWrites struct{ begun, ended atomic.Uint64 }

func (w *headerWrites) count(write func() error) error {
	w.begun.Add(1)
	defer w.ended.Add(1)
	return write()
}

// versionDuring returns the version of the headers that take sees, or 0 if a write overlaps the call.
func (w *headerWrites) versionDuring(take func()) uint64 {
	ended := w.ended.Load()
	if take(); w.begun.Load() != ended {
		return 0
	}
	return ended + 1
}

// HeaderVersion returns a number for the segment headers that r sees, or 0 if it is unknown. Readers of
// one store that have the same number see the same headers.
func HeaderVersion(r Reader) uint64 {
	if s, ok := r.(interface{ HeaderVersion() uint64 }); ok {
		return s.HeaderVersion()
	}
	return 0
}

// HeaderVersion is the number that the function of that name returns.
func (s *Snapshot) HeaderVersion() uint64 { return s.headerVersion }

// HeaderWrites returns a number that rises after segment headers or key summaries have changed.
func (s *Store) HeaderWrites() uint64 { return s.headers.ended.Load() }

// writesHeaders reports whether a batch may change a segment header or a summary. The store looks for itself, so that
// no writer can forget to say so.
func writesHeaders(b *Batch) bool {
	for r := b.Reader(); ; {
		op, key, end, ok, err := r.Next()
		switch {
		case !ok:
			return err != nil
		case len(key) <= kindOffset, keys.Kind(key[kindOffset]) == keys.KindSegment, keys.Kind(key[kindOffset]) == keys.KindSummary:
			return true
		case op == pebble.InternalKeyKindRangeDelete && !bytes.HasPrefix(end, key[:kindOffset+1]):
			return true
		}
	}
}
