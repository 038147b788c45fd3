package scan

import (
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
)

// keepWanted removes from sel the rows that the sort above the scan does not want.
func (s *Scan) keepWanted() {
	wanted := s.keep.Wanted(s.cols[s.by], vector.Rows{N: s.out.Len, Sel: s.sel}).Selection()
	if len(wanted) < len(s.sel) && s.sortedByTime() {
		s.skipBeyondUnwanted(wanted)
	}
	s.unwanted += int64(len(s.sel) - len(wanted))
	s.sel = append(s.sel[:0], wanted...)
}

// missingTeller is a Reader that sizes its scan windows by the rows that are still wanted.
type missingTeller interface{ SetMissing(rows int64) }

// tellMissing lets the reader end with its window once the sort has enough rows. The sort would otherwise learn
// of that window's end only from a row of the next.
func (s *Scan) tellMissing() {
	if s.keep == nil {
		return
	}
	if reader, ok := s.reader.(missingTeller); ok && s.keep.Missing() >= 0 && s.sortedByTime() {
		reader.SetMissing(s.keep.Missing())
	}
}

// sortedByTime reports whether the scan serves ORDER BY on its time column with a LIMIT.
func (s *Scan) sortedByTime() bool {
	n := s.source.node
	if n.Order.By != physical.SliceOrder || s.by >= len(n.Columns) || n.Columns[s.by] != n.Table.Time {
		return false
	}
	id := n.Table.Columns[n.Table.Time].Type.ID
	return id == types.Timestamp || id == types.Timestamptz
}

// skipBeyondUnwanted lets the reader skip the rows that sort after a row which the sort has refused.
// The sort refuses a row only when it has enough better ones. Without this, the latest rows of a
// table with wide slices would cost a scan of the whole last slice. wanted is a part of s.sel.
func (s *Scan) skipBeyondUnwanted(wanted []uint16) {
	seeker, ok := s.reader.(timeSeeker)
	if !ok {
		return
	}
	flip := int64(0) // complements the times of a descending scan, so that less is always better
	if s.source.node.Order.Desc {
		flip = -1
	}
	times, best := s.cols[s.by], int64(math.MaxInt64)
	for _, row := range s.sel {
		if len(wanted) > 0 && wanted[0] == row {
			wanted = wanted[1:]
		} else if !times.IsNull(int(row)) {
			best = min(best, times.Int(int(row))^flip)
		}
	}
	if best == math.MaxInt64 {
		return
	}
	seeker.StopAfterWindow()
	if flip == 0 {
		seeker.KeepTimes(math.MinInt64, best)
	} else {
		seeker.KeepTimes(^best, math.MaxInt64)
	}
}
