package agg

import (
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
)

// groupRows reads the sorted rows of one group of an ordered-set aggregate, from memory or from a
// file. It reads forward only, so a group may be larger than memory.
type groupRows struct {
	*sorted
	group int
	size  int // the number of rows in the group
	at    int // how many of them have been read or skipped

	window vector.Window
	// recent has the arguments of the last batch of readRuns, after those of the row before it.
	recent *vector.Builder
	edges  []bool
}

// read returns between one and most of the next rows. There must be one.
func (g *groupRows) read(most int) (b *vector.Batch, err error) {
	most = min(most, g.size-g.at, vector.MaxRows)
	if g.outside.file == nil {
		b = g.window.Gather(g.rows.Columns(), g.order[int(g.starts[g.group])+g.at:][:most])
	} else if b, err = g.outside.take(g.group+1, most); err != nil {
		return nil, err
	}
	if g.at += b.Len; b.Len == vector.MaxRows {
		err = g.q.Check()
	}
	return b, err
}

// skipTo skips the rows before a position.
func (g *groupRows) skipTo(position int) error {
	for g.outside.file != nil && g.at < position {
		if _, err := g.read(position - g.at); err != nil {
			return err
		}
	}
	g.at = position
	return nil
}

// readRuns returns the next rows, and for each whether its arguments differ from those of the row
// before. The first row of the group does not count as different.
func (g *groupRows) readRuns() (_ *vector.Batch, differs []bool, err error) {
	if g.at == 0 {
		g.recent.Reset()
	} else if err := g.recent.Keep([]uint32{uint32(g.recent.Len() - 1)}); err != nil {
		return nil, nil, err
	}
	b, err := g.read(vector.MaxRows)
	if err != nil {
		return nil, nil, err
	}
	before := g.recent.Len()
	if err := g.recent.Append(&vector.Batch{Len: b.Len, Cols: b.Cols[firstArg:]}); err != nil {
		return nil, nil, err
	}
	g.edges = zeros(g.edges, b.Len)
	for i, t := range g.ts {
		sort.Changes(g.edges, g.recent.Columns()[i], t, before)
	}
	return b, g.edges, nil
}

// pickAll writes the results of an ordered-set aggregate for groups [from, to).
func (s *sorted) pickAll(from, to int, out *column) error {
	rows := groupRows{sorted: s, recent: vector.NewBuilder(vector.KindsOf(s.ts)...)}
	for g := from; g < to; g++ {
		rows.group, rows.size, rows.at = g, s.sizes[g], 0
		if err := s.set.pick(&rows, g-from, out); err != nil {
			return err
		}
		if err := rows.skipTo(rows.size); err != nil {
			return err
		}
	}
	return nil
}
