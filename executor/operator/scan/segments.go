package scan

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/segment"
)

// segmentCounts is one reader's share of the segments that a scan has come to. A segment is skipped when its
// zones rule out all its rows. Readers may meet the same one, so only the sum of their counts means something.
type segmentCounts struct {
	read, skipped int64
	rowsSkipped   int64 // also in segments that were read
	// last is the segment of the morsel before, if any, and lastRead says that it counts as read.
	last          segment.ID
	any, lastRead bool
}

// count takes in a morsel, which is read unless out.
func (c *segmentCounts) count(s *Source, m read.Morsel, out bool) {
	id, ok := m.Segment()
	if !ok {
		return
	}
	if out {
		c.rowsSkipped += int64(m.Rows())
	}
	if c.any && id == c.last && (out || c.lastRead) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.segments == nil {
		s.segments = map[segment.ID]bool{}
	}
	read, met := s.segments[id]
	if !met {
		c.skipped++
	}
	if !read && !out {
		c.read, c.skipped = c.read+1, c.skipped-1
	}
	c.last, c.any, c.lastRead = id, true, read || !out
	s.segments[id] = c.lastRead
}

func (c *segmentCounts) appendFigures(f []op.Figure) []op.Figure {
	if !c.any {
		return f
	}
	return append(f, op.Figure{Name: "Rows Skipped in Segments", Value: c.rowsSkipped},
		op.Figure{Name: "Segments Read", Value: c.read}, op.Figure{Name: "Segments Skipped", Value: c.skipped})
}
