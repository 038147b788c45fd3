package workbook

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/server/protocol/record"
)

// A cell is a value with its type.
type cell struct {
	value string
	typ   cellType
}

// A merger fills in merged cells. A sheet stores their value only in the top left one.
type merger struct {
	options Options
	// pending has the merged ranges that begin in later rows, in their order.
	pending []Range
	// covering has the latest range of each column.
	covering []mergedRange
	// isUsed says which columns have values. The others only make their neighbours wider.
	isUsed []bool
	filled int
}

type mergedRange struct {
	Range
	cell
}

func newMerger(s *survey, o Options) *merger {
	m := &merger{options: o, pending: s.merged, covering: make([]mergedRange, s.width), isUsed: make([]bool, s.width)}
	slices.SortFunc(m.pending, func(a, b Range) int { return cmp.Compare(a.top, b.top) })
	for row := range s.ends {
		for i, typ := range s.row(row) {
			m.isUsed[i] = m.isUsed[i] || typ != emptyCell
		}
	}
	return m
}

// fill completes the next row that has values. A name or a time holds for all its cells. A number may
// do so too, as a year does, or be an amount that must count once.
func (m *merger) fill(cells []cell, row int) error {
	for ; len(m.pending) > 0 && m.pending[0].top <= row; m.pending = m.pending[1:] {
		r := m.pending[0]
		for i := r.left - 1; r.top == row && i < min(r.right, len(cells)); i++ {
			if m.covering[i].bottom >= row && m.covering[i].Range != r {
				return fmt.Errorf("the sheet is damaged: merged cells overlap in %s", cellName(i+1, row))
			}
			m.covering[i] = mergedRange{r, cells[r.left-1]}
		}
	}
	// Titles, headers and footnotes span columns only for their looks.
	first := slices.IndexFunc(cells, func(c cell) bool { return c.typ != emptyCell })
	isData := slices.ContainsFunc(cells[first+1:], func(c cell) bool { return c.typ == numberCell })
	for i, r := range m.covering {
		if r.bottom < row || r.typ == emptyCell || cells[i].typ != emptyCell || !m.isUsed[i] || i+1 > r.left && !isData || !m.options.Range.contains(i+1, row) {
			continue
		}
		choice, err := record.Choose("a number stands in merged cells",
			record.Reading{Flag: "--merged-cells fill", Value: r.value + " in each of them", IsChosen: m.options.MergedCells == "fill"},
			record.Reading{Flag: "--merged-cells first", Value: "NULL in all but the first", IsChosen: m.options.MergedCells == "first", IsRuledOut: r.typ != numberCell})
		if err != nil {
			return fmt.Errorf("cells %s:%s: %w", cellName(r.left, r.top), cellName(r.right, r.bottom), err)
		}
		if choice == 0 {
			cells[i] = r.cell
			m.filled++
		}
	}
	return nil
}
