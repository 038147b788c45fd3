package store

import (
	"bytes"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// Replay adds to b what another batch does, as its Repr has it: values that are set, keys and ranges that
// are removed. All of it must lie in the half-open range [from, to).
func Replay(b *Batch, repr, from, to []byte) error {
	if len(repr) < batchrepr.HeaderLen {
		return fmt.Errorf("store: batch of %d bytes", len(repr))
	}
	for r := batchrepr.Read(repr); ; {
		kind, key, value, ok, err := r.Next()
		if !ok || err != nil {
			return err
		}
		in := bytes.Compare(key, from) >= 0 && bytes.Compare(key, to) < 0
		switch {
		case in && kind == pebble.InternalKeyKindSet:
			err = b.Set(key, value, nil)
		case in && kind == pebble.InternalKeyKindDelete:
			err = b.Delete(key, nil)
		case in && kind == pebble.InternalKeyKindRangeDelete && bytes.Compare(value, to) <= 0:
			err = b.DeleteRange(key, value, nil)
		default:
			err = fmt.Errorf("store: batch with %s of %x", kind, key)
		}
		if err != nil {
			return err
		}
	}
}
