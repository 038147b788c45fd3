package workbook

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/xuri/excelize/v2"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/internal/gotest"
)

const schemas = "http://schemas.openxmlformats.org/"

// book returns the parts of a workbook with the sheets S1, S2 and so on. Its styles from 1 are a date, a date with
// a time, a time, a duration, and a number whose format has the letters of dates.
func book(properties string, sheets ...string) map[string]string {
	var list, links string
	parts := map[string]string{
		"[Content_Types].xml":  `<Types xmlns="` + schemas + `package/2006/content-types"/>`,
		"_rels/.rels":          `<Relationships xmlns="` + schemas + `package/2006/relationships"><Relationship Id="r" Type="` + schemas + `officeDocument/2006/relationships/officeDocument" Target="xl/workbook.xml"/></Relationships>`,
		"xl/sharedStrings.xml": `<sst xmlns="` + schemas + `spreadsheetml/2006/main"><si><t>a,"b"</t></si><si><r><t>ri</t></r><r><t>ch</t></r></si><si><t>1.234</t></si></sst>`,
		"xl/styles.xml": `<styleSheet xmlns="` + schemas + `spreadsheetml/2006/main"><numFmts><numFmt numFmtId="164" formatCode="[$-409]d/m/yy\ h:mm AM/PM;@"/>` +
			`<numFmt numFmtId="165" formatCode="[h]:mm"/><numFmt numFmtId="166" formatCode="[Red]0.0 &quot;days&quot;"/></numFmts><cellXfs><xf numFmtId="0"/>` +
			`<xf numFmtId="14"/><xf numFmtId="164"/><xf numFmtId="20"/><xf numFmtId="165"/><xf numFmtId="166"/></cellXfs></styleSheet>`,
	}
	for i, rows := range sheets {
		list += fmt.Sprintf(`<sheet name="S%d" sheetId="%[1]d" r:id="r%[1]d"/>`, i+1)
		links += fmt.Sprintf(`<Relationship Id="r%d" Type="%sofficeDocument/2006/relationships/worksheet" Target="worksheets/sheet%[1]d.xml"/>`, i+1, schemas)
		parts[fmt.Sprintf("xl/worksheets/sheet%d.xml", i+1)] = `<worksheet xmlns="` + schemas + `spreadsheetml/2006/main"><sheetData>` + rows + `</sheetData></worksheet>`
	}
	parts["xl/workbook.xml"] = `<workbook xmlns="` + schemas + `spreadsheetml/2006/main" xmlns:r="` + schemas + `officeDocument/2006/relationships">` + properties + `<sheets>` + list + `</sheets></workbook>`
	parts["xl/_rels/workbook.xml.rels"] = `<Relationships xmlns="` + schemas + `package/2006/relationships">` + links + `</Relationships>`
	return parts
}

func convertParts(t require.TestingT, parts map[string]string, o Options) (string, error) {
	var file bytes.Buffer
	z := zip.NewWriter(&file)
	for name, text := range parts {
		w, err := z.Create(name)
		require.NoError(t, err)
		_, err = io.WriteString(w, text)
		require.NoError(t, err)
	}
	require.NoError(t, z.Close())
	var out strings.Builder
	_, err := Convert(&out, bytes.NewReader(file.Bytes()), int64(file.Len()), o)
	return out.String(), err
}

// TestSheets converts workbooks that are written by hand, and compares the text or the error.
func TestSheets(t *testing.T) {
	const one, two = `<row><c><v>1</v></c></row>`, `<row><c><v>2</v></c></row>`
	for name, c := range map[string]struct {
		parts              map[string]string
		sheet, want, fails string
	}{
		"texts":   {parts: book("", `<row><c t="s"><v>0</v></c><c t="s"><v>1</v></c><c t="s"><v>2</v></c><c t="inlineStr"><is><t>x&#13;&#10;y</t></is></c><c t="e"><v>#N/A</v></c><c t="b"><v>1</v></c></row>`), want: "\"a,\"\"b\"\"\",rich,\"1.234\",\"x\ny\",#N/A,true\r"},
		"numbers": {parts: book("", `<row><c><v>7.5999999999999996</v></c><c s="5"><v>1.25</v></c><c><v>1E-3</v></c><c><v>12345678901234567</v></c><c><f>A1</f><v>3</v></c></row>`), want: "7.6,1.25,0.001,12345678901234567,3\r"},
		"times": {
			parts: book("", `<row><c s="1"><v>45292</v></c><c s="1"><v>45292.5</v></c><c s="2"><v>45292</v></c><c s="2"><v>45292.041666666664</v></c><c s="3"><v>0.75</v></c><c s="4"><v>1.5</v></c><c s="1"><v>1</v></c></row>`),
			want:  "2024-01-01,2024-01-01 12:00:00,2024-01-01 00:00:00,2024-01-01 01:00:00,18:00:00,36:00:00,1900-01-01\r",
		},
		"1904":           {parts: book(`<workbookPr date1904="1"/>`, `<row><c s="1"><v>43830</v></c></row>`), want: "2024-01-01\r"},
		"gaps":           {parts: book("", `<row r="2"><c r="C2"><v>1</v></c><c r="Z2" s="1"/></row><row r="3"/><row r="5"><c r="A5"><v>2</v></c></row>`), want: "\r,,1\r\r\r2,,\r"},
		"empty sheets":   {parts: book("", "", two, `<row><c s="1"/></row>`), want: "2\r"},
		"title page":     {parts: book("", one, `<row><c><v>3</v></c><c><v>4</v></c></row>`), want: "3,4\r"},
		"named sheet":    {parts: book("", one, two), sheet: "s2", want: "2\r"},
		"two sheets":     {parts: book("", one, two), fails: `the sheets ["S1" "S2"]; choose one with --sheet`},
		"unknown sheet":  {parts: book("", one), sheet: "x", fails: `no sheet "x"`},
		"malformed":      {parts: book("", one+"<row><c></row>"+two), fails: "failed to read xl/worksheets/sheet1.xml"},
		"rows unordered": {parts: book("", `<row r="2"><c><v>1</v></c></row><row r="1"/>`), fails: "follows row 2"},
		"lost text":      {parts: book("", `<row><c t="s"><v>3</v></c></row>`), fails: "cell A1 names a text"},
		"formula":        {parts: book("", one+`<row><c><f>A1</f><v/></c></row>`), fails: "cell A2 has a formula without its result"},
		"wide":           {parts: book("", `<row><c r="XFD1"><v>1</v></c></row>`), fails: "more than 1600 columns"},
		"long row":       {parts: book("", `<row><c><v>`+strings.Repeat("1", 17<<20)+`</v></c></row>`), fails: "longer than 16 MiB"},
		"no workbook":    {parts: map[string]string{"a.csv": "a"}, fails: "no .xlsx workbook"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := convertParts(t, c.parts, Options{Sheet: c.sheet})
			if c.fails != "" {
				require.ErrorContains(t, err, c.fails)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}

// TestHugeSheet: a sheet that declares more than the limit is refused before it is unpacked.
func TestHugeSheet(t *testing.T) {
	const part = "xl/worksheets/sheet1.xml"
	a := archive{part: {FileHeader: zip.FileHeader{UncompressedSize64: maxSheetBytes + 1}}}
	require.ErrorContains(t, a.convert(io.Discard, sheet{part: part}, Options{}, &Report{}), "unpacks to more than 1024 MiB")
}

// TestWrittenValues: random times and numbers come back as a program has written them.
func TestWrittenValues(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		at := time.Unix(rapid.Int64Range(0, 4e9).Draw(t, "time"), 0).UTC()
		number := float64(rapid.Int64Range(-1e12, 1e12).Draw(t, "number")) / 1000
		f := excelize.NewFile()
		require.NoError(t, f.SetSheetRow("Sheet1", "A1", &[]any{at, number}))
		file, err := f.WriteToBuffer()
		require.NoError(t, err)
		var out strings.Builder
		_, err = Convert(&out, bytes.NewReader(file.Bytes()), int64(file.Len()), Options{})
		require.NoError(t, err)
		want := at.Format(time.DateTime) + "," + strconv.FormatFloat(number, 'f', -1, 64) + "\r"
		require.Equal(t, strings.Replace(want, " 00:00:00", "", 1), strings.Replace(out.String(), " 00:00:00", "", 1))
	})
}

// FuzzSheet: any XML in a sheet gives an error or whole rows, and never a panic that Convert has to catch.
func FuzzSheet(f *testing.F) {
	f.Add(`<row r="2"><c r="B2" s="2"><v>45292.5</v></c><c t="s"><v>1</v></c></row><row><c t="inlineStr"><is><t>x</t></is></c></row>`)
	f.Add(`<c><v>1</v></c><row><c><c/></c></row>`)
	f.Fuzz(func(t *testing.T, rows string) {
		text, err := convertParts(t, book("", rows), Options{Sheet: "S1"})
		if err != nil {
			require.NotContains(t, err.Error(), "runtime error")
			return
		}
		require.True(t, text == "" || strings.HasSuffix(text, "\r"))
	})
}

// TestFormatsWithLetters tells the units of numbers from the letters of times.
func TestFormatsWithLetters(t *testing.T) {
	for want, codes := range map[cellType][]string{
		numberCell:   {"0.0 kWh", "#,##0 mm", "0 days", "0.00 m/s", "Rs.0.00", "USD #,##0;[Red]-0", "General h", "0s"},
		dateCell:     {`[$-F800]dddd\,\ mmmm\ d`, "yyyy-mm-01", `d "of 30"`},
		clockCell:    {"mm:ss.000", "h:mm:ss,0", "h:00"},
		durationCell: {"[s].00", "[h]:mm;0"},
	} {
		for _, code := range codes {
			require.Equal(t, want, customType(code), code)
		}
	}
}

// TestSharedTextsWithEscapes checks that escapes and phonetic hints do not look like lost text.
func TestSharedTextsWithEscapes(t *testing.T) {
	parts := book("", `<row><c t="s"><v>0</v></c><c t="s"><v>1</v></c></row>`)
	parts["xl/sharedStrings.xml"] = `<sst xmlns="` + schemas + `spreadsheetml/2006/main"><si><t>a_x0041_&amp;</t></si><si> <t> b </t><rPh><t>long hint</t></rPh></si></sst>`
	got, err := convertParts(t, parts, Options{})
	require.NoError(t, err)
	require.Equal(t, "aA&, b \r", got)
}

// FuzzParseRange checks that a valid range is not empty, and equals the range between its corners.
func FuzzParseRange(f *testing.F) {
	for _, seed := range []string{"B3:F20", "$b$3:f", "A:XFD", "C1:A2", "A0:B1", "A1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if r, err := ParseRange(text); err == nil {
			require.True(t, r.contains(r.left, r.top))
			again, err := ParseRange(cellName(r.left, r.top) + ":" + cellName(r.right, r.bottom))
			require.NoError(t, err)
			require.Equal(t, r, again)
		}
	})
}

// TestFullTemporaryDisk limits the size of files, so that the library cannot unpack all shared texts.
func TestFullTemporaryDisk(t *testing.T) {
	gotest.Slow(t)
	parts := book("", `<row><c t="s"><v>16</v></c></row>`)
	parts["xl/sharedStrings.xml"] = `<sst xmlns="` + schemas + `spreadsheetml/2006/main">` + strings.Repeat("<si><t>"+strings.Repeat("x", 1<<20)+"</t></si>", 17) + "</sst>"
	var before syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &before))
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: 4 << 20, Max: before.Max}))
	_, err := convertParts(t, parts, Options{})
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &before))
	require.ErrorIs(t, err, errLostValues)
}
