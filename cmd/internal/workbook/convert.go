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
)

// Convert writes the sheet with a name as text, and returns a note that says what was read. An empty name stands
// for the only visible sheet that has a table.
func Convert(out io.Writer, in io.ReaderAt, size int64, name string) (note string, _ error) {
	a, err := openArchive(in, size)
	if err != nil {
		return "", err
	}
	sheets, err := a.sheets()
	if err != nil {
		return "", err
	}
	s, err := a.chooseSheet(sheets, name)
	if err != nil {
		return "", err
	}
	if err := a.convert(out, s); err != nil {
		return "", fmt.Errorf("sheet %q: %w", s.Name, err)
	}
	if note = fmt.Sprintf("the sheet %q was read", s.Name); len(sheets) > 1 && name == "" {
		note += fmt.Sprintf("; --sheet names another of %q", namesOf(sheets))
	}
	return note, nil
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

func (a archive) convert(out io.Writer, s sheet) (err error) {
	defer func() {
		// The library trusts some of the file's indexes.
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the workbook is damaged: %v", cause)
		}
	}()
	var cells surveyor
	if cells.sharedStrings, err = a.countStrings(); err != nil {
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
	return writeRows(out, f, s.Name, &cells.survey)
}

func writeRows(out io.Writer, f *excelize.File, name string, cells *survey) error {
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
	w := bufio.NewWriterSize(out, 64<<10)
	var line []byte
	written := 0
	for i := range cells.ends {
		types := cells.row(i)
		if !rows.Next() && len(types) > 0 {
			return errors.Join(fmt.Errorf("failed to read row %d", i+1), rows.Error())
		}
		values, err := rows.Columns(excelize.Options{RawCellValue: true})
		if err != nil {
			return fmt.Errorf("row %d: %w", i+1, err)
		}
		line = line[:0]
		for column := 0; column < cells.width && len(types) > 0; column++ {
			if column > 0 {
				line = append(line, ',')
			}
			if column < min(len(types), len(values)) && types[column] != emptyCell && values[column] != "" {
				line = appendValue(line, values[column], types[column], epoch1904)
			}
			// Many cells can name one long shared string.
			if written+len(line) > maxSheetBytes {
				return fmt.Errorf("the cells have more than %d MiB of text; save the sheet as CSV", maxSheetBytes>>20)
			}
		}
		line = append(line, '\r')
		written += len(line)
		if _, err := w.Write(line); err != nil {
			return err
		}
	}
	return w.Flush()
}
