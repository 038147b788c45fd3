package workbook

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/xuri/excelize/v2"

	"github.com/dejaq/fasti/server/protocol/record"
)

// Options say what to read from a workbook, and settle doubts.
type Options struct {
	// Sheet is a name. If it is empty, the only visible sheet that has a table is read.
	Sheet string
	Range Range
	// MergedCells is "fill" or "first".
	MergedCells string
	// StoredResults accepts the results of formulas that may never have been computed.
	StoredResults bool
}

// A Report says what Convert has read, and what it has left out.
type Report struct {
	Notes     []string
	Omissions record.Omissions
}

// Convert writes a sheet as text.
func Convert(out io.Writer, in io.ReaderAt, size int64, o Options) (*Report, error) {
	a, err := openArchive(in, size)
	if err != nil {
		return nil, err
	}
	sheets, err := a.sheets()
	if err != nil {
		return nil, err
	}
	s, err := a.chooseSheet(sheets, o.Sheet)
	if err != nil {
		return nil, err
	}
	report := &Report{Notes: []string{fmt.Sprintf("the sheet %q was read", s.Name)}}
	if len(sheets) > 1 && o.Sheet == "" {
		report.Notes[0] += fmt.Sprintf("; --sheet names another of %q", namesOf(sheets))
	}
	report.Omissions.Add("other sheet(s)", int64(len(sheets)-1))
	if err := a.convert(out, s, o, report); err != nil {
		return nil, fmt.Errorf("sheet %q: %w", s.Name, err)
	}
	return report, nil
}

func namesOf(sheets []sheet) (names []string) {
	for _, s := range sheets {
		names = append(names, s.Name)
	}
	return names
}

func (a archive) chooseSheet(sheets []sheet, name string) (sheet, error) {
	if name != "" {
		if i := slices.IndexFunc(sheets, func(s sheet) bool { return strings.EqualFold(s.Name, name) }); i >= 0 {
			return sheets[i], nil
		}
		return sheet{}, fmt.Errorf("the workbook has no sheet %q, only %q", name, namesOf(sheets))
	}
	var byWidth [tableWidth + 1][]sheet
	for _, s := range sheets {
		if s.State == "" || s.State == "visible" {
			width, err := a.measureWidth(s)
			if err != nil {
				return sheet{}, err
			}
			byWidth[width] = append(byWidth[width], s)
		}
	}
	// Beside a table, a sheet of one column is a title page or has remarks.
	for _, candidates := range slices.Backward(byWidth[1:]) {
		if len(candidates) > 1 {
			return sheet{}, fmt.Errorf("the workbook has the sheets %q; choose one with --sheet", namesOf(candidates))
		} else if len(candidates) == 1 {
			return candidates[0], nil
		}
	}
	return sheet{}, errors.New("no visible sheet of the workbook has values")
}

func (a archive) convert(out io.Writer, s sheet, o Options, report *Report) (err error) {
	defer func() {
		// The library trusts some of the file's indexes.
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the workbook is damaged: %v", cause)
		}
	}()
	cells := surveyor{options: o, isUncomputed: s.isUncomputed}
	if cells.stringLengths, err = a.measureStrings(); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "fasti-import-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	file := filepath.Join(dir, "sheet.xlsx")
	if err := a.extract(s, file); err != nil {
		return err
	}
	f, err := excelize.OpenFile(file, excelize.Options{TmpDir: dir, UnzipXMLSizeLimit: maxPartBytes, UnzipSizeLimit: 3 * maxSheetBytes})
	if err != nil {
		return fmt.Errorf("failed to open the workbook: %w", err)
	}
	defer f.Close()
	cells.styles = styleTypes(f)
	if err := a.walk(s.part, cells.visit); err != nil {
		return err
	}
	return writeRows(out, f, s.Name, &cells.survey, o, report)
}

func writeRows(out io.Writer, f *excelize.File, name string, s *survey, o Options, report *Report) error {
	properties, err := f.GetWorkbookProps()
	if err != nil {
		return err
	}
	epoch1904 := properties.Date1904 != nil && *properties.Date1904
	rows, err := f.Rows(name)
	if err != nil {
		return err
	}
	defer rows.Close()
	w := &rowWriter{out: bufio.NewWriterSize(out, 64<<10), area: o.Range, epoch1904: epoch1904}
	merged := newMerger(s, o)
	var cells []cell
	for i := range s.ends {
		if cells, err = s.readRow(cells[:0], rows, i); err != nil {
			return fmt.Errorf("failed to read row %d: %w", i+1, err)
		}
		if len(cells) > 0 {
			if err := merged.fill(cells, i+1); err != nil {
				return err
			}
		}
		if err := w.write(cells, i+1); err != nil {
			return err
		}
	}
	if o.Range != (Range{}) && w.inside == 0 {
		return errors.New("the cells of --range are empty")
	}
	report.Omissions.Add("cell(s) outside --range", w.outside)
	if merged.filled > 0 {
		report.Notes = append(report.Notes, fmt.Sprintf("%d merged cell(s) got the value that they show; --merged-cells first leaves them NULL", merged.filled))
	}
	return w.out.Flush()
}

var errLostValues = errors.New("values were lost while the sheet was unpacked to a temporary file; make room in TMPDIR")

// readRow appends a cell for each column, or none for an empty row. It checks the values against the survey.
func (s *survey) readRow(cells []cell, rows *excelize.Rows, i int) ([]cell, error) {
	types := s.row(i)
	if !rows.Next() && len(types) > 0 {
		return nil, errors.Join(errLostValues, rows.Error())
	}
	values, err := rows.Columns(excelize.Options{RawCellValue: true})
	if err != nil || len(types) == 0 {
		return cells, err
	}
	cells = append(cells, make([]cell, s.width)...)
	sharedBytes := 0
	for column, typ := range types[:min(len(types), len(values))] {
		if typ == sharedTextCell {
			sharedBytes += len(values[column])
		}
		if values[column] != "" {
			cells[column] = cell{values[column], typ}
		}
	}
	if sharedBytes < s.sharedBytes[i] {
		return nil, errLostValues
	}
	return cells, nil
}

// A rowWriter prints the cells of an area. The rows above it become empty lines, so that lines keep the numbers of their rows.
type rowWriter struct {
	out       *bufio.Writer
	area      Range
	epoch1904 bool
	line      []byte
	written   int
	// inside and outside count the cells with values.
	inside, outside int64
}

func (w *rowWriter) write(cells []cell, row int) error {
	w.line = w.line[:0]
	for i, c := range cells {
		if !w.area.contains(i+1, row) {
			if c.typ != emptyCell {
				w.outside++
			}
			continue
		}
		if i+1 > max(w.area.left, 1) {
			w.line = append(w.line, ',')
		}
		if c.typ != emptyCell {
			w.line = appendValue(w.line, c.value, c.typ, w.epoch1904)
			w.inside++
		}
		// Many cells can name one long shared string.
		if w.written+len(w.line) > maxSheetBytes {
			return fmt.Errorf("the cells have more than %d MiB of text; save the sheet as CSV", maxSheetBytes>>20)
		}
	}
	if w.area.bottom != 0 && row > w.area.bottom {
		return nil
	}
	w.line = append(w.line, '\r')
	w.written += len(w.line)
	_, err := w.out.Write(w.line)
	return err
}
