package localscan

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
)

// LocatorReader reads the locators of a scan's rows instead of the rows. A coordinator merges those of
// several nodes, and then fetches only the rows that it needs.
type LocatorReader struct {
	worker
	keys cursor
}

// OpenLocators returns a LocatorReader, which the caller closes. The scan must use an index or be in KeyOrder.
func (s *Scan) OpenLocators() (*LocatorReader, error) {
	if s.index == nil && !s.spec.Order.Merges() {
		return nil, errors.New("txn: the scan has neither an index nor an order of keys")
	}
	c, err := s.newCursor(true)
	if err != nil {
		return nil, err
	}
	return &LocatorReader{s.newWorker(), c}, nil
}

// Each calls f for each row. sortKey is empty if the scan has no order. Its first groupLen bytes
// identify the row's group, in the sense of Order.Groups. The slices are valid during the call.
func (r *LocatorReader) Each(f func(locator, sortKey []byte, groupLen int) error) error {
	for units := r.nextUnits(); units != nil; units = r.nextUnits() {
		if err := context.Cause(r.scan.ctx); err != nil {
			return err
		}
		if err := r.eachIn(units, f); err != nil {
			return r.origin.Explain(err)
		}
	}
	return nil
}

func (r *LocatorReader) eachIn(units []read.Unit, f func(locator, sortKey []byte, groupLen int) error) error {
	if err := r.keys.seek(units); err != nil {
		return err
	}
	merged, ordered := r.keys.(*merge)
	groupEnd := r.scan.groupEnds()
	var locator []byte
	for {
		key, value, ok, err := r.keys.next()
		if !ok || err != nil {
			return err
		}
		if r.scan.index == nil {
			locator = key
		} else if locator, err = indexkey.AppendLocator(locator[:0], r.scan.view, key, value); err != nil {
			return err
		}
		skip, end := len(key), 0
		if ordered {
			skip = merged.streams[0].skip
		}
		if groupEnd != nil {
			if end, err = groupEnd(key); err != nil {
				return err
			}
		}
		if err := f(locator, key[skip:], max(end-skip, 0)); err != nil {
			return err
		}
	}
}

// Close releases the reader.
func (r *LocatorReader) Close() error { return r.keys.close() }
