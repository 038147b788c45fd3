package textfile

import (
	"bytes"
	"math"
	"slices"
	"strconv"
)

// maxSummedCells bounds the work of columnSums. A larger file comes from a program, which writes no totals.
const maxSummedCells = 1 << 20

// columnSums recognizes a total that has no label.
type columnSums struct {
	columns []columnSum
	// label is the first filled field of the first row. Once a row lacks it, a later one that does is not special.
	label, cells int
	amountParser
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

// maxGroups bounds the places from which groupSums can add.
const maxGroups = 1000

// groupSums recognizes the total of the last rows, which began after an earlier total or with a new label.
type groupSums struct {
	// all has the sums of all rows so far. The others are earlier copies of it.
	all        runningSums
	afterTotal []runningSums
	atLabel    runningSums
	amountParser
}

type runningSums struct {
	rows int
	// byMark has the sums of each column for a decimal point and a decimal comma.
	byMark [][2]float64
}

func (s runningSums) clone() runningSums { return runningSums{s.rows, slices.Clone(s.byMark)} }

func (g *groupSums) add(x row, hasNewLabel bool) {
	if g.all.byMark == nil {
		g.all.byMark = make([][2]float64, len(x.fields))
		g.afterTotal = append(g.afterTotal, g.all.clone())
	}
	if hasNewLabel {
		g.atLabel = runningSums{g.all.rows, append(g.atLabel.byMark[:0], g.all.byMark...)}
	}
	g.all.rows++
	for i := range min(len(x.fields), len(g.all.byMark)) {
		for k, mark := range []byte(".,") {
			g.all.byMark[i][k] += g.number(x.fields[i].text, mark)
		}
	}
}

// close reports whether a row has the sums of a group. If so, the next group begins after it.
func (g *groupSums) close(x row) bool {
	if g.all.rows == 0 || !g.hasSumsSince(x, g.atLabel) && !slices.ContainsFunc(g.afterTotal, func(start runningSums) bool { return g.hasSumsSince(x, start) }) {
		return false
	}
	if g.afterTotal = append(g.afterTotal, g.all.clone()); len(g.afterTotal) > maxGroups {
		g.afterTotal = slices.Delete(g.afterTotal, 1, 2) // the first is for the grand total
	}
	return true
}

func (g *groupSums) hasSumsSince(x row, start runningSums) bool {
	numbers, sums := 0, 0
	for i := range min(len(x.fields), len(start.byMark)) {
		text := bytes.TrimSpace(x.fields[i].text)
		if !looksLikeData(withoutCurrency(text)) {
			continue
		}
		numbers++
		for k, mark := range []byte(".,") {
			// A spreadsheet adds the exact values, and then rounds each for the file.
			if n := g.number(text, mark); math.Abs(n-(g.all.byMark[i][k]-start.byMark[i][k])) <= math.Abs(n)/200 {
				sums++
				break
			}
		}
	}
	// Other columns may have averages. But a row easily repeats some number of a single row above it by chance.
	rows := g.all.rows - start.rows
	return sums > 0 && (rows > 1 || rows == 1 && sums == numbers)
}

// amountParser reads numbers without allocations.
type amountParser struct{ digits []byte }

// number returns the value of an amount with a decimal mark, or 0 for other text.
func (s *amountParser) number(text []byte, mark byte) float64 {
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
