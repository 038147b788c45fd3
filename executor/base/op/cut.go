package op

import "github.com/dejaq/fasti/kv/column/vector"

// Cut returns o with its batches in parts, when their rows have more text than
// TextBudget: as a join has that repeats long values in many rows. So whatever copies a batch
// takes a bounded amount of memory. No text is copied here.
//
// apart, when it is not nil, reports that the texts of a flat column of the last batch do not
// overlap, or that those that do were cut below: an arena within the budget is proof enough then.
func Cut(o Operator, apart func() bool) Operator { return &cut{in: o, apart: apart} }

// Always is the apart of an operator whose texts never overlap.
func Always() bool { return true }

type cut struct {
	in    Operator
	apart func() bool
	q     *Context
	rest  []uint16 // rows of batch that are still to give
	from  *vector.Batch
	out   vector.Batch
	// longest has, by column, the length of the longest value in the last large dictionary.
	longest []longestValue
}

type longestValue struct {
	dict   *vector.Dictionary
	length int
}

// longestIn returns an upper bound for the length of the values in the dictionary of column i.
func (c *cut) longestIn(i int, d *vector.Dictionary) int {
	if d.Values.Len <= vector.MaxRows {
		return len(d.Values.Arena) // a scan changes such dictionaries too often to measure them
	}
	for len(c.longest) <= i {
		c.longest = append(c.longest, longestValue{})
	}
	l := &c.longest[i]
	if l.dict != d {
		*l = longestValue{dict: d}
		for _, s := range d.Values.Spans[:d.Values.Len] {
			l.length = max(l.length, int(s.Len))
		}
	}
	return l.length
}

func (c *cut) Open(q *Context) error {
	c.q = q
	return c.in.Open(q)
}

func (c *cut) Next() (*vector.Batch, error) {
	if len(c.rest) == 0 {
		b, err := c.in.Next()
		if b == nil || err != nil || c.fits(b) {
			return b, err
		}
		c.from, c.rest = b, b.Rows().Selection()
	}
	if err := c.q.Check(); err != nil {
		return nil, err
	}
	n := textRows(c.from, c.rest, c.q.TextBudget)
	c.out = vector.Batch{Len: c.from.Len, Sel: c.rest[:n:n], Cols: c.from.Cols, Seq: c.from.Seq}
	c.rest = c.rest[n:]
	return &c.out, nil
}

func (c *cut) Close() error {
	c.rest, c.from, c.longest = nil, nil, nil
	return c.in.Close()
}

// Choose passes the question on.
func (c *cut) Choose(column int, keep Keep) { Choose(c.in, column, keep) }

// Reusable reports whether what it cuts is.
func (c *cut) Reusable() bool { return CanReuse(c.in) }

// fits reports whether the rows of b that count have at most TextBudget bytes of text.
func (c *cut) fits(b *vector.Batch) bool {
	total, budget, rows := 0, c.q.TextBudget, b.Rows()
	apart := c.apart != nil && c.apart()
	for i, v := range b.Cols {
		switch {
		case v.Kind != vector.Bytes || v.Form == vector.Scaled:
			continue
		case v.Form == vector.Const:
			total += int(v.Spans[0].Len) * rows.Count()
		case v.Form == vector.Dict:
			values := v.Dict.Values
			switch most := c.longestIn(i, v.Dict) * rows.Count(); {
			case most > budget:
				for _, r := range rows.Selection() {
					total += int(values.Spans[v.Codes[r]].Len)
				}
			case values.Len > vector.MaxRows:
				total += most
			}
		case apart && len(v.Arena) <= budget/len(b.Cols):
		case rows.Sel == nil:
			total += spanBytes(v.Spans[:rows.N])
		default:
			for _, r := range rows.Sel {
				total += int(v.Spans[r].Len)
			}
		}
	}
	return total <= budget
}

// spanBytes is the length of all spans, with four sums that do not wait for each other.
func spanBytes(spans []vector.Span) int {
	var a, b, c, d int
	for ; len(spans) >= 4; spans = spans[4:] {
		a += int(spans[0].Len)
		b += int(spans[1].Len)
		c += int(spans[2].Len)
		d += int(spans[3].Len)
	}
	for _, s := range spans {
		a += int(s.Len)
	}
	return a + b + c + d
}

// textRows returns how many of the leading rows have at most budget bytes of text, at least
// one.
func textRows(b *vector.Batch, rows []uint16, budget int) int {
	total := 0
	for n, r := range rows {
		for _, v := range b.Cols {
			if v.Kind == vector.Bytes && v.Form != vector.Scaled && !v.IsNull(int(r)) {
				total += len(v.Bytes(int(r)))
			}
		}
		if total > budget {
			return max(1, n)
		}
	}
	return len(rows)
}
