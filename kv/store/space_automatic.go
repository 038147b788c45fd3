package store

import (
	"errors"
	"reflect"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// automaticCompactions switches Pebble's automatic compactions off and on in an open store.
//
// Pebble always picks a due automatic compaction before a manual one, and even a CompactionScheduler
// cannot change that order. Only Options.DisableAutomaticCompactions does. Pebble reads that option
// under its mutex at each pick, and changes it there itself, but it exports neither its copy of the
// options nor the mutex. This type therefore finds those two fields by reflection. The option decides
// only which compactions start, so it cannot affect what the store holds.
type automaticCompactions struct {
	mu   *sync.Mutex
	opts *pebble.Options
}

// findAutomaticCompactions fails if a new version of Pebble has renamed or retyped the fields.
func findAutomaticCompactions(db *pebble.DB) (automaticCompactions, error) {
	fields := reflect.ValueOf(db).Elem()
	opts, mu := fields.FieldByName("opts"), fields.FieldByName("mu")
	if mu.Kind() == reflect.Struct {
		mu = mu.FieldByName("Mutex")
	}
	if !opts.IsValid() || opts.Type() != reflect.TypeFor[*pebble.Options]() ||
		!mu.IsValid() || mu.Type() != reflect.TypeFor[sync.Mutex]() {
		return automaticCompactions{}, errors.New("store: failed to find the options and the mutex of this version of Pebble")
	}
	return automaticCompactions{(*sync.Mutex)(mu.Addr().UnsafePointer()), (*pebble.Options)(opts.UnsafePointer())}, nil
}

// suspend keeps Pebble from picking automatic compactions until resume is called. Running ones go
// on. After resume, Pebble picks the next one at the end of a flush or of a compaction.
func (a automaticCompactions) suspend() (resume func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	wasDisabled := a.opts.DisableAutomaticCompactions
	a.opts.DisableAutomaticCompactions = true
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.opts.DisableAutomaticCompactions = wasDisabled
	}
}
