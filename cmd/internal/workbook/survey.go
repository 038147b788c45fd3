package workbook

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"

	"github.com/dejaq/fasti/server/protocol/record"
)

// cellType says how the value of a cell is printed.
type cellType uint8

const (
	emptyCell cellType = iota
	textCell
	sharedTextCell
	boolCell
	numberCell
	// The other types are numbers with a format.
	dateCell
	timestampCell
	clockCell
	durationCell
)

// survey has the types of a sheet's cells.
type survey struct {
	// types has the cells of all rows, each up to its last value. ends has the end of each row in it.
	types []cellType
	ends  []int32
	// width is the length of the longest row.
	width int
	// sharedBytes has the least length of all shared strings in each row.
	sharedBytes []int
	merged      []Range
}

// row returns the types of the row with an index from 0.
func (s *survey) row(i int) []cellType {
	if i == 0 {
		return s.types[:s.ends[0]]
	}
	return s.types[s.ends[i-1]:s.ends[i]]
}

// boundedReader bounds the XML of one row or string, because the decoder holds a whole token in memory.
type boundedReader struct {
	in   io.Reader
	used int
}

func (b *boundedReader) Read(p []byte) (int, error) {
	if b.used > record.MaxRowBytes {
		return 0, fmt.Errorf("a row or a text is longer than %d MiB", record.MaxRowBytes>>20)
	}
	n, err := b.in.Read(p)
	b.used += n
	return n, err
}

// errStop ends a walk early, without an error.
var errStop = errors.New("stop")

// walk passes each token of a part to visit. It reads to the end, where package zip compares the checksum.
func (a archive) walk(name string, visit func(xml.Token) error) error {
	in, err := a.open(name)
	if err != nil {
		return err
	}
	defer in.Close()
	bounded := &boundedReader{in: in}
	for decoder, depth := xml.NewDecoder(bounded), 0; ; {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("failed to read %s: %w", name, err)
		}
		switch t := token.(type) {
		case xml.StartElement:
			depth++
		case xml.EndElement:
			// Strings end at depth 1, and rows and merged ranges at depth 2, where a run of a string also does.
			if depth--; depth == 1 || depth == 2 && name != stringsPart || t.Name.Local == "row" {
				bounded.used = 0
			}
		}
		if err := visit(token); errors.Is(err, errStop) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// tableWidth is the number of values in a row that tells a table from a sheet of remarks.
const tableWidth = 2

// measureWidth returns the largest number of values in a row of a sheet, up to tableWidth.
func (a archive) measureWidth(s sheet) (width int, err error) {
	inRow := 0
	err = a.walk(s.part, func(token xml.Token) error {
		switch start, _ := token.(xml.StartElement); start.Name.Local {
		case "row":
			inRow = 0
		case "v", "is":
			inRow++
		}
		if width = max(width, inRow); width == tableWidth {
			return errStop
		}
		return nil
	})
	return width, err
}

// measureStrings checks the shared strings, and returns the least length of each.
func (a archive) measureStrings() (lengths []int32, err error) {
	if a[stringsPart] == nil {
		return nil, nil
	}
	var isText, isPhonetic bool
	err = a.walk(stringsPart, func(token xml.Token) error {
		switch t := token.(type) {
		case xml.StartElement:
			if isText, isPhonetic = t.Name.Local == "t", isPhonetic || t.Name.Local == "rPh"; t.Name.Local == "si" {
				lengths = append(lengths, 0)
			}
		case xml.EndElement:
			isText, isPhonetic = false, isPhonetic && t.Name.Local != "rPh"
		case xml.CharData:
			if isText && !isPhonetic && len(lengths) > 0 { // an escape such as _x000D_ stands for fewer bytes
				lengths[len(lengths)-1] += int32(max(len(t)-len("_x000D_")*bytes.Count(t, []byte("_x")), 0))
			}
		}
		if len(lengths) > maxStrings {
			return fmt.Errorf("the workbook has more than %d different texts; save the sheet as CSV", maxStrings)
		}
		return nil
	})
	return lengths, err
}

// surveyor makes a survey from the tokens of a sheet.
type surveyor struct {
	survey
	// styles has the type of a number in each style.
	styles        []cellType
	stringLengths []int32
	options       Options
	isUncomputed  bool
	// filledRows counts the rows that have a value.
	filledRows int

	// The other fields describe the current cell. column counts from 1.
	column                                            int
	storedType                                        string
	style                                             int
	value                                             []byte
	isInCell, isInValue, hasValue, hasText, isFormula bool
}

func attribute(start xml.StartElement, name string) string {
	for _, a := range start.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}

func (s *surveyor) visit(token xml.Token) error {
	switch t := token.(type) {
	case xml.StartElement:
		switch t.Name.Local {
		case "row":
			return s.startRow(attribute(t, "r"))
		case "c":
			return s.startCell(t)
		case "v":
			s.isInValue, s.hasValue = true, true
		case "mergeCell":
			return s.addMerged(attribute(t, "ref"))
		case "is":
			s.hasText = true
		case "f":
			s.isFormula = true
		}
	case xml.CharData:
		if s.isInValue {
			s.value = append(s.value, t...)
		}
	case xml.EndElement:
		if s.isInValue = false; t.Name.Local == "c" {
			return s.endCell()
		}
	}
	return nil
}

func (s *surveyor) addMerged(reference string) error {
	if r, err := ParseRange(reference); err == nil { // otherwise it is a single cell
		s.merged = append(s.merged, r)
	}
	if len(s.merged) > maxMerged {
		return fmt.Errorf("the sheet has more than %d ranges of merged cells", maxMerged)
	}
	return nil
}

func (s *surveyor) startRow(reference string) error {
	number := len(s.ends) + 1
	if reference != "" {
		number, _ = strconv.Atoi(reference)
	}
	if number <= len(s.ends) || number > excelize.TotalRows || s.isInCell {
		return fmt.Errorf("the sheet is damaged: row %.20q follows row %d", reference, len(s.ends))
	}
	for s.column = 0; len(s.ends) < number; {
		s.ends, s.sharedBytes = append(s.ends, int32(len(s.types))), append(s.sharedBytes, 0)
	}
	return nil
}

func (s *surveyor) startCell(start xml.StartElement) error {
	column, reference := s.column+1, attribute(start, "r")
	var err error
	if reference != "" {
		column, _, err = excelize.CellNameToCoordinates(reference)
	}
	s.style = 0
	if style := attribute(start, "s"); style != "" && err == nil {
		s.style, err = strconv.Atoi(style)
	}
	if err != nil || column <= s.column || len(s.ends) == 0 || s.isInCell {
		return fmt.Errorf("the sheet is damaged: row %d has an invalid cell %.20q", len(s.ends), reference)
	}
	s.column, s.storedType, s.value = column, attribute(start, "t"), s.value[:0]
	s.isInCell, s.hasValue, s.hasText, s.isFormula = true, false, false, false
	return nil
}

func (s *surveyor) endCell() error {
	s.isInCell = false
	typ, err := s.classifyCell()
	if err != nil {
		return fmt.Errorf("cell %s %w", cellName(s.column, len(s.ends)), err)
	}
	if typ == emptyCell {
		return nil
	}
	last := len(s.ends) - 1
	filled := len(s.row(last))
	if filled == 0 {
		s.filledRows++
	}
	if s.width = max(s.width, s.column); s.width > record.MaxColumns || s.width*s.filledRows > maxCells {
		return fmt.Errorf("the sheet has more than %d columns or %d cells", record.MaxColumns, maxCells)
	}
	s.types = append(append(s.types, make([]cellType, s.column-filled-1)...), typ)
	s.ends[last] = int32(len(s.types))
	return nil
}

// classifyCell returns the type of the current cell. An error completes a sentence that starts with the cell.
func (s *surveyor) classifyCell() (cellType, error) {
	value := bytes.TrimSpace(s.value)
	if s.isFormula && !s.hasText && s.options.Range.contains(s.column, len(s.ends)) {
		if err := s.checkResult(string(value)); err != nil {
			return 0, err
		}
	}
	switch {
	case len(value) == 0 && !s.hasText:
		return emptyCell, nil
	case s.storedType == "s":
		i, err := strconv.Atoi(string(value))
		if err != nil || i < 0 || i >= len(s.stringLengths) {
			return 0, errors.New("names a text that the workbook lacks")
		}
		s.sharedBytes[len(s.ends)-1] += int(s.stringLengths[i])
		return sharedTextCell, nil
	case s.storedType == "b":
		return boolCell, nil
	case s.storedType != "" && s.storedType != "n":
		return textCell, nil
	case s.style >= 0 && s.style < len(s.styles):
		return s.styles[s.style], nil
	}
	return numberCell, nil
}

// checkResult doubts the stored result of a formula. Libraries that compute nothing store 0 or no result.
func (s *surveyor) checkResult(result string) error {
	isMissing := result == "" && (s.storedType != "str" || !s.hasValue)
	mayBePlaceholder := s.isUncomputed && strings.Trim(result, "0.") == ""
	_, err := record.Choose("has a formula without its result, or with a placeholder for it",
		record.Reading{Flag: "--stored-results", Value: cmp.Or(result, "NULL"), IsChosen: s.options.StoredResults},
		record.Reading{Value: "open the workbook in a spreadsheet, recalculate it, and save it again", IsRuledOut: !isMissing && !mayBePlaceholder})
	return err
}
