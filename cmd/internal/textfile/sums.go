package textfile

import (
	"bytes"
	"math"
	"strconv"
)

// maxSummedCells bounds the work of columnSums. A larger file comes from a program, which writes no totals.
const maxSummedCells = 1 << 20

// columnSums recognizes a total that has no label.
type columnSums struct {
	columns []columnSum
	// label is the first filled field of the first row. Once a row lacks it, a later one that does is not special.
	label, cells int
	digits       []byte
}

type columnSum struct {
	// The decimal mark is not known yet, so there is a sum for a point and one for a comma.
	byMark [2]float64
	// terms counts the numbers other than 0.
	terms int
}

// add adds the numbers of a row. It reports whether that is the first row without a label, and has the sum of a column.
func (s *columnSums) add(x row) (isTotal bool) {
	if s.cells >= maxSummedCells || x.fields[x.first()].isEmpty() {
		return false
	}
	if s.cells == 0 {
		s.label, s.columns = x.first(), make([]columnSum, len(x.fields))
	}
	s.cells += len(x.fields)
	isUnlabeled := x.first() > s.label
	if isUnlabeled {
		s.cells = maxSummedCells
	}
	for i := s.label + 1; i < min(len(x.fields), len(s.columns)); i++ {
		c, isTerm := &s.columns[i], false
		for k, mark := range []byte(".,") {
			n := s.number(x.fields[i].text, mark)
			// A spreadsheet adds the exact values, and then rounds each for the file.
			isTotal = isTotal || isUnlabeled && c.terms > 1 && n != 0 && math.Abs(n-c.byMark[k]) <= math.Abs(n)/10_000
			c.byMark[k], isTerm = c.byMark[k]+n, isTerm || n != 0
		}
		if isTerm {
			c.terms++
		}
	}
	return isTotal
}

// number returns the value of an amount with a decimal mark, or 0 for other text.
func (s *columnSums) number(text []byte, mark byte) float64 {
	s.digits = s.digits[:0]
	for _, c := range withoutCurrency(bytes.TrimSpace(text)) {
		switch {
		case c == mark:
			s.digits = append(s.digits, '.')
		case c >= '0' && c <= '9' || c == '-' && len(s.digits) == 0:
			s.digits = append(s.digits, c)
		case c != '.' && c != ',' && c != '\'' && c != ' ' && c < 0x80: // the others separate thousands
			return 0
		}
	}
	if len(s.digits) == 0 {
		return 0
	}
	n, err := strconv.ParseFloat(string(s.digits), 64)
	if err != nil {
		return 0
	}
	return n
}
