package scan

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/keyfilter"
)

const (
	// unfilteredRows is how many rows a scan reads before a key filter is worth building.
	unfilteredRows = 1024
	// restBatches is for how many batches a filter is left out after it has kept too many rows.
	restBatches = 31
)

// keyFilter is one reader's state of a filter from a join above the scan.
type keyFilter struct {
	keyfilter.Filter
	probe keyfilter.Probe
	share float64 // of the rows that it kept last time
	rest  int     // batches until it is tried again
}

func (s *Scan) openKeyFilters() {
	s.keyFilters, s.unmatched = nil, 0
	for _, f := range s.source.keyFilters {
		s.keyFilters = append(s.keyFilters, &keyFilter{Filter: f})
	}
}

// isWarm reports whether the scan, with the rest of its morsel, is long enough for optional filters.
func (s *Scan) isWarm() bool {
	return s.read+int64(s.morsel.Rows()) >= int64(min(unfilteredRows, s.q.BatchRows))
}

// lacksKeys reports whether the bounds of the morsel show that no row of it has a partner.
func (s *Scan) lacksKeys() (bool, error) {
	for _, f := range s.keyFilters {
		if !f.Set.HasBounds() || !s.isWarm() {
			continue
		}
		lo, hi, ok, err := s.morsel.Bounds(f.Column)
		if err != nil {
			return false, err
		}
		if ok && f.Set.Excludes(lo.I, hi.I) {
			s.unmatched += int64(s.morsel.Rows())
			return true, nil
		}
	}
	return false, nil
}

// pick applies the key filters to rows [from, to) of the morsel, and returns how many rows are left.
// Unless that is all of them, it lists them in s.picked.
func (s *Scan) pick(from, to int) (int, error) {
	s.picked = s.picked[:0]
	n := to - from
	for i, f := range s.keyFilters {
		if f.rest--; !f.Grouped && (f.rest >= 0 || !s.isWarm()) {
			continue
		}
		if err := s.decode([]int{f.Column}, from, to); err != nil {
			return 0, err
		}
		s.cols[f.Column].Unpack()
		kept, err := f.probe.Keep(f.Set, s.cols[f.Column])
		if err != nil {
			return 0, err
		}
		// The most selective filter moves to the front.
		if f.share = float64(len(kept)) / float64(n); i > 0 && f.share < s.keyFilters[i-1].share {
			s.keyFilters[i-1], s.keyFilters[i] = f, s.keyFilters[i-1]
		}
		// Decoding selected rows costs about three times as much for each row as decoding all.
		if len(kept) == n || !f.Grouped && len(s.picked) == 0 && 3*len(kept) > n {
			f.rest = restBatches
			continue
		}
		s.unmatched += int64(n - len(kept))
		if n, s.picked = len(kept), s.morselRows(s.picked, kept, from); n == 0 {
			break
		}
	}
	return n, nil
}

// morselRows converts positions in the batch that begins at row from to rows of the morsel. It reuses
// dst, which may be s.picked.
func (s *Scan) morselRows(dst, positions []uint16, from int) []uint16 {
	dst = slices.Grow(dst[:0], len(positions))[:len(positions)]
	if picked := s.picked; len(picked) > 0 {
		for i, p := range positions {
			dst[i] = picked[p]
		}
		return dst
	}
	for i, p := range positions {
		dst[i] = p + uint16(from)
	}
	return dst
}

// decodeRows decodes some rows of the morsel.
func (s *Scan) decodeRows(columns []int, rows []uint16) error {
	for _, i := range columns {
		if s.cols[i] = s.coarse.times(i, len(rows)); s.cols[i] != nil {
			continue
		}
		if err := s.morsel.DecodeSel(i, rows, &s.own[i]); err != nil {
			return s.q.Explain(err)
		}
		s.cols[i] = &s.own[i]
	}
	return nil
}
