package workbook

import (
	"archive/zip"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
)

// Magic starts a ZIP archive, which every workbook is.
const Magic = "PK\x03\x04"

// Limits of a workbook. A few kilobytes can unpack to gigabytes.
const (
	// maxSheetBytes bounds a sheet and the shared strings, which are unpacked to disk, and the resulting text.
	maxSheetBytes = 1 << 30
	// maxPartBytes bounds each part that excelize keeps in memory, such as the styles.
	maxPartBytes = 16 << 20
	// maxCells bounds the rows times the columns of a sheet. The survey keeps a byte for each cell.
	maxCells = 64 << 20
	// maxStrings bounds the shared strings, for each of which excelize keeps 40 bytes.
	maxStrings = 4 << 20
	// maxMerged bounds the merged ranges, each of which takes 32 bytes.
	maxMerged = 1 << 20
)

// The names of parts, in lower case.
const (
	workbookPart = "xl/workbook.xml"
	linksPart    = "xl/_rels/workbook.xml.rels"
	stringsPart  = "xl/sharedstrings.xml"
	// sheetPrefix starts the names of the sheets that excelize unpacks to disk.
	sheetPrefix = "xl/worksheets/sheet"
)

// archive maps the names of a workbook's parts to their files.
type archive map[string]*zip.File

// sheet is an entry of the workbook's list of sheets.
type sheet struct {
	Name  string `xml:"name,attr"`
	State string `xml:"state,attr"`
	Link  string `xml:"id,attr"`
	part  string
	// isUncomputed means that the workbook's writer has left the formulas to the next program that opens it.
	isUncomputed bool
}

func partName(name string) string { return strings.ToLower(strings.ReplaceAll(name, `\`, "/")) }

func openArchive(in io.ReaderAt, size int64) (archive, error) {
	z, err := zip.NewReader(in, size)
	if err != nil {
		return nil, fmt.Errorf("the workbook or ZIP archive is damaged or incomplete: %w", err)
	}
	a := archive{}
	for _, f := range z.File {
		a[partName(f.Name)] = f
	}
	if a[workbookPart] == nil {
		return nil, errors.New("the file is a ZIP archive, but no .xlsx workbook; unpack it, or save it as .xlsx or CSV")
	}
	return a, nil
}

// checkSize refuses a part that unpacks beyond its limit. Package zip fails if the declared size is wrong.
func (a archive) checkSize(name string) error {
	limit := uint64(maxPartBytes)
	if name == stringsPart || strings.HasPrefix(name, sheetPrefix) {
		limit = maxSheetBytes
	}
	if a[name].UncompressedSize64 > limit {
		return fmt.Errorf("%s unpacks to more than %d MiB; save the sheet as CSV", name, limit>>20)
	}
	return nil
}

func (a archive) open(name string) (io.ReadCloser, error) {
	if a[name] == nil {
		return nil, fmt.Errorf("the workbook is damaged: it lacks %s", name)
	}
	if err := a.checkSize(name); err != nil {
		return nil, err
	}
	return a[name].Open()
}

func (a archive) decode(name string, into any) error {
	in, err := a.open(name)
	if err != nil {
		return err
	}
	defer in.Close()
	if err := xml.NewDecoder(in).Decode(into); err != nil {
		return fmt.Errorf("the workbook is damaged: %s: %w", name, err)
	}
	return nil
}

// sheets lists the worksheets, without the sheets that are charts.
func (a archive) sheets() ([]sheet, error) {
	var book struct {
		Sheets      []sheet `xml:"sheets>sheet"`
		Calculation struct {
			OnLoad bool  `xml:"fullCalcOnLoad,attr"`
			OnSave *bool `xml:"calcOnSave,attr"`
		} `xml:"calcPr"`
	}
	var links struct {
		All []struct {
			ID     string `xml:"Id,attr"`
			Type   string `xml:"Type,attr"`
			Target string `xml:"Target,attr"`
		} `xml:"Relationship"`
	}
	if err := errors.Join(a.decode(workbookPart, &book), a.decode(linksPart, &links)); err != nil {
		return nil, err
	}
	parts := map[string]string{}
	for _, link := range links.All {
		target, isAbsolute := strings.CutPrefix(partName(link.Target), "/")
		if !isAbsolute {
			target = path.Join("xl", target)
		}
		if path.Base(link.Type) == "worksheet" {
			parts[link.ID] = target
		}
	}
	var sheets []sheet
	for _, s := range book.Sheets {
		s.isUncomputed = book.Calculation.OnLoad || book.Calculation.OnSave != nil && !*book.Calculation.OnSave
		if s.part = parts[s.Link]; s.part != "" {
			sheets = append(sheets, s)
		}
	}
	return sheets, nil
}

// extract writes a workbook that has only the parts that one sheet needs, because excelize would load
// all others, such as pictures, into memory.
func (a archive) extract(s sheet, file string) error {
	out, err := os.Create(file)
	if err != nil {
		return err
	}
	z := zip.NewWriter(out)
	for _, name := range []string{"[content_types].xml", "_rels/.rels", workbookPart, linksPart, "xl/styles.xml", stringsPart, s.part} {
		if err == nil && a[name] != nil {
			if err = a.checkSize(name); err == nil {
				err = z.Copy(a[name])
			}
		}
	}
	return errors.Join(err, z.Close(), out.Close())
}
