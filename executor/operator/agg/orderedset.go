package agg

import (
	"math"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/executor/eval/builtin/datetime"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

func newOrderedSet(sig *function.Signature, args []types.Type, result types.Type) (orderedSet, error) {
	switch sig.Name {
	case "percentile_cont", "percentile_disc":
		return &percentile{between: sig.Name == "percentile_cont", many: sig.Args[0].IsArray(), kind: vector.KindOf(args[0]), kept: vector.NewBuilder(vector.KindOf(args[0]))}, nil
	case "mode":
		return &mode{}, nil
	case "rank", "dense_rank", "percent_rank", "cume_dist":
		return &hypothetical{name: sig.Name}, nil
	}
	return nil, sqlerr.NotSupported("aggregate %s", sig.ID)
}

// percentile is percentile_cont, which may lie between two values, and
// percentile_disc.
type percentile struct {
	between bool
	many    bool        // for an array of fractions
	kind    vector.Kind // of a value

	fractions []byte          // a copy of the array
	positions []int           // of the rows that the fractions need, ascending
	kept      *vector.Builder // the values at these positions
	one       column          // a value on its way into an array
	to        nested.Builder
}

func (p *percentile) pick(rows *groupRows, i int, out *column) error {
	if rows.size == 0 {
		out.setNull(i)
		return nil
	}
	p.kept.Reset()
	p.positions = append(p.positions[:0], 0)
	first, err := p.keepNext(rows)
	if err != nil {
		return err
	}
	fractions := first.Cols[rows.direct]
	switch {
	case fractions.IsNull(0):
		out.setNull(i)
		return nil
	case p.many:
		p.fractions = append(p.fractions[:0], fractions.Bytes(0)...)
		return p.array(rows, i, out)
	}
	f := fractions.Float(0)
	if err := p.want(f, rows.size); err != nil {
		return err
	}
	if err := p.keepWanted(rows); err != nil {
		return err
	}
	return p.at(f, rows.size, i, out)
}

// keepNext reads one row and keeps its value.
func (p *percentile) keepNext(rows *groupRows) (*vector.Batch, error) {
	b, err := rows.read(1)
	if err != nil {
		return nil, err
	}
	return b, p.kept.AppendRows(b.Cols[firstArg:], []uint32{0})
}

// want notes which of n rows the fraction f needs.
func (p *percentile) want(f float64, n int) error {
	if err := checkFraction(f); err != nil {
		return err
	}
	place := p.place(f, n)
	p.positions = append(p.positions, int(math.Floor(place)), int(math.Ceil(place)))
	return nil
}

func checkFraction(f float64) error {
	if f < 0 || f > 1 || math.IsNaN(f) {
		return sqlerr.New(sqlerr.NumericValueOutOfRange, "percentile value %s is not between 0 and 1", strconv.FormatFloat(f, 'g', 6, 64))
	}
	return nil
}

// place returns the position of the fraction f among n rows, which may lie between two of them.
func (p *percentile) place(f float64, n int) float64 {
	if p.between {
		return float64(f * float64(n-1))
	}
	return max(math.Ceil(f*float64(n)), 1) - 1
}

// keepWanted reads the wanted values after the first.
func (p *percentile) keepWanted(rows *groupRows) error {
	slices.Sort(p.positions)
	p.positions = slices.Compact(p.positions)
	for _, position := range p.positions[1:] {
		if err := rows.skipTo(position); err != nil {
			return err
		}
		if _, err := p.keepNext(rows); err != nil {
			return err
		}
	}
	return nil
}

// array writes the values at each of an array of fractions to row i, as an array
// of the same form.
func (p *percentile) array(rows *groupRows, i int, out *column) error {
	fs, err := nested.OpenArray(p.fractions)
	for k := 0; err == nil && k < fs.Len(); k++ {
		if !fs.IsNull(k) {
			err = p.want(fs.Float(k), rows.size)
		}
	}
	if err != nil {
		return err
	}
	if err := p.keepWanted(rows); err != nil {
		return err
	}
	p.to.Reset(p.kind)
	for k := range fs.Len() {
		p.one.reset(p.kind, 1)
		if fs.IsNull(k) {
			p.one.setNull(0)
		} else if err := p.at(fs.Float(k), rows.size, 0, &p.one); err != nil {
			return err
		}
		p.to.AppendRow(&p.one.v, 0)
	}
	out.setText(i, p.to.AppendTo(out.arena(), fs.Dims()...))
	return nil
}

// at writes the value at fraction f of n rows to row i.
func (p *percentile) at(f float64, n, i int, out *column) error {
	v, place := p.kept.Columns()[0], p.place(f, n)
	lo, _ := slices.BinarySearch(p.positions, int(math.Floor(place)))
	if !p.between {
		out.copy(i, v, lo)
		return nil
	}
	hi, _ := slices.BinarySearch(p.positions, int(math.Ceil(place)))
	part := place - math.Floor(place)
	if p.kind == vector.Float64 {
		a, b := v.F64[lo], v.F64[hi]
		if lo != hi {
			a += float64(part * (b - a))
		}
		out.v.F64[i] = a
		return nil
	}
	if lo == hi {
		out.v.W128[i] = v.W128[lo]
		return nil
	}
	iv, err := datetime.IntervalBetween(vector.IntervalOf(v.W128[lo]), vector.IntervalOf(v.W128[hi]), part)
	out.v.W128[i] = iv.Word()
	return err
}

// mode is the most frequent value, of several the first in the order.
type mode struct {
	best    column // the first value of the longest run so far
	pending column // the first value of the run that the last batch has left open
}

func (m *mode) pick(rows *groupRows, i int, out *column) error {
	keep := func(c *column, v *vector.Vector, row int) {
		c.reset(v.Kind, 1)
		c.copy(0, v, row)
	}
	longest, length := 0, 0
	for rows.at < rows.size {
		b, differs, err := rows.readRuns()
		if err != nil {
			return err
		}
		// A run is represented by its first value, because equal values may print differently.
		head, headRow := &m.pending.v, 0
		var best *vector.Vector
		bestRow := 0
		for r, isNew := range differs {
			if isNew || length == 0 {
				head, headRow, length = b.Cols[firstArg], r, 0
			}
			if length++; length > longest {
				best, bestRow, longest = head, headRow, length
			}
		}
		if best != nil {
			keep(&m.best, best, bestRow)
		}
		if head != &m.pending.v {
			keep(&m.pending, head, headRow)
		}
	}
	if longest == 0 {
		out.setNull(i)
	} else {
		out.copy(i, &m.best.v, 0)
	}
	return nil
}

// hypothetical is the rank that a row of the direct arguments would have: it is
// put among the others of its group, before its peers or, for cume_dist, behind.
type hypothetical struct{ name string }

// flag returns what the hypothetical row has in the column that orders it among its
// peers, where others have 0.
func (h *hypothetical) flag() int32 {
	if h.name == "cume_dist" {
		return 1
	}
	return -1
}

func (h *hypothetical) pick(rows *groupRows, i int, out *column) error {
	before, denseRank := 0, int64(1)
	for found := false; !found && rows.at < rows.size; {
		b, differs, err := rows.readRuns()
		if err != nil {
			return err
		}
		for r := 0; !found && r < b.Len; r++ {
			if differs[r] {
				denseRank++
			}
			if found = b.Cols[rows.flag].Int(r) != 0; !found {
				before++
			}
		}
	}
	others := float64(max(rows.size-1, 0))
	switch h.name {
	case "rank":
		out.v.I64[i] = int64(before + 1)
	case "dense_rank":
		out.v.I64[i] = denseRank
	case "percent_rank":
		if others > 0 {
			out.v.F64[i] = float64(before) / others
		}
	default:
		out.v.F64[i] = float64(before+1) / (others + 1)
	}
	return nil
}
