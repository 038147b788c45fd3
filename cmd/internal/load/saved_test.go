package load

import (
	"archive/zip"
	"fmt"
	"html"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A savedCell is a cell as a person sees it. A sheet stores xml instead, unless that is empty.
type savedCell struct{ text, xml string }

func textCells(texts ...string) (row []savedCell) {
	for _, text := range texts {
		row = append(row, savedCell{text: text})
	}
	return row
}

// The styles of saveSheet.
const (
	plainStyle = iota
	dateStyle
	unitStyle
)

func numberXML(style int, value any) string { return fmt.Sprintf(`s="%d"><v>%v</v>`, style, value) }

// saveSheet writes a workbook as a library does that computes no formulas.
func saveSheet(t *testing.T, rows [][]savedCell, merged ...string) string {
	t.Helper()
	const (
		base = "http://schemas.openxmlformats.org/"
		main = ` xmlns="` + base + `spreadsheetml/2006/main"`
		link = `<Relationships xmlns="` + base + `package/2006/relationships"><Relationship Id="a" Type="` + base +
			`officeDocument/2006/relationships/%s" Target="%s"/></Relationships>`
	)
	var sheet, file strings.Builder
	for n, row := range rows {
		sheet.WriteString("<row>")
		for i, c := range row {
			if c.xml == "" && c.text != "" {
				c.xml = `t="inlineStr"><is><t>` + html.EscapeString(c.text) + "</t></is>"
			}
			if c.xml != "" {
				fmt.Fprintf(&sheet, `<c r="%c%d" %s</c>`, 'A'+i, n+1, c.xml)
			}
		}
		sheet.WriteString("</row>")
	}
	sheet.WriteString("</sheetData><mergeCells>")
	for _, cells := range merged {
		fmt.Fprintf(&sheet, `<mergeCell ref="%s"/>`, cells)
	}
	z := zip.NewWriter(&file)
	for name, text := range map[string]string{
		"[Content_Types].xml":        `<Types xmlns="` + base + `package/2006/content-types"/>`,
		"_rels/.rels":                fmt.Sprintf(link, "officeDocument", "xl/workbook.xml"),
		"xl/_rels/workbook.xml.rels": fmt.Sprintf(link, "worksheet", "worksheets/sheet1.xml"),
		"xl/worksheets/sheet1.xml":   "<worksheet" + main + "><sheetData>" + sheet.String() + "</mergeCells></worksheet>",
		"xl/workbook.xml": "<workbook" + main + ` xmlns:r="` + base + `officeDocument/2006/relationships">` +
			`<sheets><sheet name="Data" sheetId="1" r:id="a"/></sheets><calcPr fullCalcOnLoad="1"/></workbook>`,
		"xl/styles.xml": "<styleSheet" + main + `><numFmts><numFmt numFmtId="164" formatCode="0.0 kWh"/></numFmts>` +
			`<cellXfs><xf numFmtId="0"/><xf numFmtId="14"/><xf numFmtId="164"/></cellXfs></styleSheet>`,
	} {
		w, err := z.CreateHeader(&zip.FileHeader{Name: name})
		require.NoError(t, err)
		_, err = io.WriteString(w, text)
		require.NoError(t, err)
	}
	require.NoError(t, z.Close())
	return file.String()
}

// saveLines returns a line of delimited text for each row, with at least width fields.
func saveLines(rows [][]savedCell, delimiter string, width int) (lines []string) {
	for _, row := range rows {
		fields := make([]string, max(len(row), width))
		for i, c := range row {
			if fields[i] = c.text; strings.Contains(c.text, delimiter) {
				fields[i] = `"` + c.text + `"`
			}
		}
		lines = append(lines, strings.Join(fields, delimiter))
	}
	return lines
}
