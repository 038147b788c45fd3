package load

import (
	"slices"

	"github.com/dejaq/fasti/server/protocol/record"
)

// This file chooses the decimal mark. A wrong choice changes 1,234 or 1.234 by a factor of 1,000 without any
// error, so the importer refuses to guess from weak evidence.

const (
	eitherMark = needsPoint | needsComma
	loneMark   = hasLonePoint | hasLoneComma
)

// markWitness returns a column that shows the decimal mark of in: itself, or another of its file that surely holds
// numbers. ok is false if there is none, or if such columns disagree.
func (in input) markWitness() (witness input, ok bool) {
	if in.seen.has(eitherMark) {
		return in, true
	}
	var marks traits
	for _, c := range in.source.columns {
		// A file with semicolons usually has decimal commas. So 2,5 needs no further proof there.
		isUsual := in.source.mayGroupWithPoints && c.seen.has(needsComma)
		if c.seen.has(eitherMark) && !c.seen.has(isText|isCode) && (isUsual || c.seen.has(isQuantity)) {
			if marks |= c.seen & eitherMark; !ok || c.seen.has(isGrouped) {
				witness, ok = input{column: c, source: in.source}, true
			}
		}
	}
	// Such a file may still have coordinates with points. Only a number such as 1,234.5 shows that its commas group.
	isDoubtful := marks == needsPoint && in.source.mayGroupWithPoints && in.seen.has(hasLoneComma) && !witness.seen.has(isGrouped)
	// Amounts rarely have three decimals, and are often formatted for people while the other columns are not.
	givesDecimals := marks == needsPoint && in.seen.has(hasLonePoint) || marks == needsComma && in.seen.has(hasLoneComma)
	isDoubtful = isDoubtful || in.seen.has(isAmount) && givesDecimals && !witness.seen.has(isGrouped)
	return witness, ok && marks != eitherMark && !isDoubtful
}

// chooseMark returns the decimal mark. isInteger means that the user or the table says so.
func (p *planner) chooseMark(in input, isInteger bool) (byte, error) {
	var evidence traits
	if witness, ok := in.markWitness(); ok {
		evidence = witness.seen & eitherMark
	}
	switch {
	case p.DecimalMark != 0 && in.seen&(eitherMark|loneMark|isAmount) == needsPoint && slices.ContainsFunc(in.source.columns, hasDoubtfulAmounts):
		return '.', nil // the flag is meant for amounts such as Rp20.000, and this column has only one reading
	case p.DecimalMark != 0 && in.isSurely(needsPoint) && in.source.hasColumnThat(needsComma):
		return '.', nil // the file has both marks, so the flag is meant for the columns that show neither
	case p.DecimalMark != 0 && in.isSurely(needsComma) && in.source.hasColumnThat(needsPoint):
		return ',', nil
	case p.DecimalMark != 0:
		return p.DecimalMark, nil
	case in.seen&eitherMark == eitherMark:
		return 0, in.errorAt(needsComma, "and %s have different decimal marks; correct one of them", in.describe(needsPoint))
	case evidence == needsPoint && (in.seen.has(needsPoint) || !in.seen.has(hasLonePoint) || !in.source.hasColumnThat(needsComma)):
		return '.', nil
	case evidence == needsComma && (in.seen.has(needsComma) || in.source.mayGroupWithPoints || !in.seen.has(hasLonePoint)):
		return ',', nil
	case isInteger && in.seen&loneMark == hasLoneComma && !in.source.mayGroupWithPoints:
		return '.', nil
	case in.seen.has(hasLoneComma):
		return 0, in.undecidedMark(hasLoneComma, "comma")
	case in.seen.has(hasLonePoint) && (in.source.mayGroupWithPoints || in.seen.has(isAmount) || in.evidence(eitherMark) == needsComma),
		in.seen.has(hasLonePoint) && in.source.hasColumnThat(needsComma):
		return 0, in.undecidedMark(hasLonePoint, "point")
	}
	return '.', nil
}

// isSurely reports whether a column holds quantities, which all allow one mark and not all the other.
func (c *column) isSurely(needs traits) bool {
	isNumeric := !c.seen.has(isText) || c.seen.has(isAmount) || c.typedCells > c.textCells
	return c.seen&eitherMark == needs && c.seen.has(isQuantity) && !c.seen.has(isCode) && isNumeric
}

func (s *source) hasColumnThat(needs traits) bool {
	return slices.ContainsFunc(s.columns, func(c *column) bool { return c.isSurely(needs) })
}

func hasDoubtfulAmounts(c *column) bool { return c.seen.has(isAmount) && c.seen.has(hasLonePoint) }

func (in input) undecidedMark(lone traits, name string) error {
	var v value
	v.classify(in.example(lone).cell)
	return in.undecided(lone, "the "+name+" could group thousands or be the decimal mark",
		record.Reading{Flag: "--decimal point", Value: string(v.point)}, record.Reading{Flag: "--decimal comma", Value: string(v.comma)})
}

// noteMark says which decimal mark was chosen for a column with numbers that have two readings.
func (p *planner) noteMark(inputs []input) {
	for _, in := range inputs {
		// Outside files with semicolons, 1.234 with a decimal point is the usual reading.
		isUsual := in.rule.mark == '.' && !in.seen.has(hasLoneComma) && !in.source.mayGroupWithPoints
		if p.DecimalMark != 0 || in.rule.mark == 0 || !in.seen.has(loneMark) || isUsual {
			continue
		}
		name, reason := "point", "the column holds integers"
		if in.rule.mark == ',' {
			name = "comma"
		}
		if witness, ok := in.markWitness(); ok {
			reason = "the file has " + witness.describe(eitherMark)
		}
		p.note("column %q: numbers such as %s were read with a decimal %s, because %s; --decimal names the mark", in.rule.target, in.describe(loneMark), name, reason)
		return
	}
}
