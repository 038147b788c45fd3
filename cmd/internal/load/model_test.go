package load

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

var tablesFlag = flag.Int("tables", 600, "how many tables TestKnownTables writes, each with its number as the seed")

type locale struct{ delimiter, mark, group, date, amount string }

var locales = []locale{
	{",", ".", "", time.DateOnly, "USD %s"},
	{",", ".", ",", "1/2/2006", "$%s"},
	{"\t", ".", ",", "02/01/2006", "£%s"},
	{";", ",", ".", "02.01.2006", "%s €"},
	{";", ",", "\u00a0", "02/01/2006", "%s €"},
	{";", ".", "'", "2.1.2006", "CHF %s"},
	{",", ",", ".", "2 Jan 2006", "Rp%s"},
}

// A report is a known table, and the random way in which it is saved.
type report struct {
	*rand.Rand
	locale
	isSheet, hasTotal bool
	columns           []string
	// want has the values of each row. rows has all that is saved, with the data at the indexes dataRows.
	want     [][]string
	rows     [][]savedCell
	dataRows []int
	margin   int
	merged   []string
}

func pick[T any](r *report, choices ...T) T { return choices[r.IntN(len(choices))] }

func (r *report) oneIn(n int) bool { return r.IntN(n) == 0 }

// number prints hundredths, without decimals unless the column is kwh.
func (r *report) number(column string, hundredths int) savedCell {
	text := strconv.Itoa(hundredths / 100)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + r.group + text[i:]
	}
	if column == "kwh" {
		return savedCell{fmt.Sprintf("%s%s%02d", text, r.mark, hundredths%100), numberXML(unitStyle, float64(hundredths)/100)}
	}
	return savedCell{fmt.Sprintf(r.amount, text), numberXML(plainStyle, hundredths/100)}
}

func (r *report) addRow(margin int, cells []savedCell) {
	r.rows = append(r.rows, append(make([]savedCell, margin), cells...))
}

func (r *report) addRemarks(lines [][]string) {
	margin := pick(r, 0, r.margin)
	for _, line := range lines {
		r.addRow(margin, textCells(line...))
	}
}

func newReport(seed uint64) *report {
	r := &report{Rand: rand.New(rand.NewPCG(seed, 0))}
	r.locale, r.isSheet, r.margin = pick(r, locales...), r.oneIn(3), pick(r, 0, 0, 0, 1, 2, 6)
	r.columns = strings.Fields(pick(r, "day site kwh", "site day kwh price", "day kwh state", "site kwh", "day site price kwh state", "site state kwh"))
	r.addRemarks(pick(r, nil, nil, [][]string{{"Energy report"}}, [][]string{{"Energy report"}, {}}, [][]string{{}, {"Meters"}, {"Spring, by site"}, {}}))
	r.addRow(r.margin, textCells(r.columns...))
	sums := make([]int, len(r.columns))
	for n := range pick(r, 5, 8, 12, 30, 30, 30, 30, 230) {
		r.addData(n, sums)
		if r.oneIn(40) {
			r.addRow(0, nil)
		}
	}
	if r.hasTotal = r.oneIn(3); r.hasTotal {
		total := make([]savedCell, len(sums))
		total[0].text = pick(r, "Total", "TOTAL:", "Grand Total", "Summe", "Total 2026")
		for i, sum := range sums {
			if sum > 0 {
				total[i] = r.number(r.columns[i], sum)
			}
		}
		r.addRemarks(pick(r, nil, nil, [][]string{{}}))
		r.addRow(r.margin, total)
	}
	r.addRemarks(pick(r, nil, nil, nil, [][]string{{"Source: the grid operator"}}, [][]string{{"* estimated"}, {"Provisional"}},
		[][]string{{}, {"All values are provisional, and may change."}}, [][]string{{}, {"Notes:"}, {"1) without the depot"}},
		slices.Repeat([][]string{{}, {"The meters are read once a week"}}, 9)))
	return r
}

// addData adds the row with the number n. Two rows share a day, whose cells a sheet may merge.
func (r *report) addData(n int, sums []int) {
	cells, want := make([]savedCell, len(r.columns)), make([]string, len(r.columns))
	for i, column := range r.columns {
		switch column {
		case "day":
			const firstSerial = 46082 // 1 March 2026
			day := time.Date(2026, 3, 1+n/2*7, 0, 0, 0, 0, time.UTC)
			cells[i], want[i] = savedCell{day.Format(r.date), numberXML(dateStyle, firstSerial+n/2*7)}, day.Format(time.DateOnly)
			if r.isSheet && n%2 == 1 && r.oneIn(3) {
				cells[i], r.merged = savedCell{}, append(r.merged, fmt.Sprintf("%c%d:%[1]c%[3]d", 'A'+r.margin+i, r.dataRows[n-1]+1, len(r.rows)+1))
			}
		case "site":
			want[i] = pick(r, "north", "south", "Old Mill", "Zürich", "Depot, east")
		case "state":
			want[i] = pick(r, "ok", "ok", "late", "")
		default:
			hundredths := 100 + r.IntN(300_000)
			if column == "price" {
				hundredths = 100 * 250 * (1 + r.IntN(100))
			}
			cells[i], want[i] = r.number(column, hundredths), fmt.Sprint(float64(hundredths)/100)
			sums[i] += hundredths
		}
		if column == "site" || column == "state" {
			cells[i].text = want[i]
		}
	}
	r.want, r.dataRows = append(r.want, want), append(r.dataRows, len(r.rows))
	r.addRow(r.margin, cells)
}

// save returns the file, and a pattern for the message about its damage if it has any.
func (r *report) save(t *testing.T) (file, cause string) {
	t.Helper()
	isDamaged, victim, kwh := r.oneIn(4), pick(r, r.dataRows[3:]...), r.margin+slices.Index(r.columns, "kwh")
	if r.isSheet {
		if isDamaged {
			r.rows[victim][kwh].xml, cause = pick(r, "><f>A1*2</f><v>0</v>", `t="str"><f>A1*2</f>`, `t="e"><v>#REF!</v>`), "formula|#REF!"
		}
		return saveSheet(t, r.rows, r.merged...), cause
	}
	lines, end := saveLines(r.rows, r.delimiter, pick(r, 0, r.margin+len(r.columns))), pick(r, "\n", "\r\n")
	if !isDamaged {
		return strings.Join(lines, end) + pick(r, end, end, ""), ""
	}
	cause = fmt.Sprintf(`line (%d|%d)\b`, victim+1, victim+2)
	inNumber := strings.LastIndex(lines[victim], r.rows[victim][kwh].text) + 1
	switch r.IntN(3) {
	case 0: // a cut within the last cell would look like a shorter number
		cut := strings.LastIndex(lines[victim][:inNumber], r.delimiter)
		return strings.Join(append(lines[:victim], lines[victim][:cut]), end), cause
	case 1:
		lines[victim] = lines[victim][:inNumber] + end + lines[victim][inNumber:]
	default: // this row and the one above lack a cell
		above := r.dataRows[slices.Index(r.dataRows, victim)-1]
		for _, n := range []int{above, victim} {
			lines[n] = saveLines([][]savedCell{slices.Delete(r.rows[n], kwh-1, kwh)}, r.delimiter, 0)[0]
		}
		cause = fmt.Sprintf(`line %d\b`, above+1)
	}
	return strings.Join(lines, end) + end, cause
}

func (r *report) requireEqual(t *testing.T, loaded, about string) {
	t.Helper()
	var got [][]string
	for line := range strings.SplitSeq(loaded, "\n") {
		row := strings.Split(strings.ReplaceAll(line, copyNull, ""), "\t")
		for i, text := range row {
			if number, err := strconv.ParseFloat(text, 64); err == nil {
				row[i] = fmt.Sprint(number)
			}
		}
		got = append(got, row)
	}
	require.Equal(t, r.want, got, about)
}

// TestKnownTables saves tables with random layouts, locales, titles, totals, footnotes and damage. Each
// must load equal or be refused with its cause, and few undamaged ones may be refused. A total is never
// skipped unasked, so such a table must first be refused, and counts with --total-row skip.
func TestKnownTables(t *testing.T) {
	gotest.Slow(t)
	var undamaged, refused int
	for seed := range uint64(*tablesFlag) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := newReport(seed)
			file, cause := r.save(t)
			about := fmt.Sprintf("%.2000q", file)
			if r.isSheet {
				about = fmt.Sprintf("a sheet: %q", saveLines(r.rows, "|", 0))
			}
			var o Options
			if slices.Contains(r.columns, "price") {
				require.NoError(t, o.SetType("price=numeric"))
			}
			if r.hasTotal {
				_, _, err := convert(t.Context(), file, o, nil)
				require.Error(t, err, about)
				o.Text.TotalRow = "skip"
			}
			if cause == "" || r.isSheet { // the flag would also skip a row that is cut after its name
				o.Text.Footnotes = "skip"
			}
			if cause == "" {
				undamaged++
			}
			switch _, loaded, err := convert(t.Context(), file, o, nil); {
			case err == nil:
				r.requireEqual(t, loaded, about)
			case cause != "":
				// Another doubt may come first.
				require.Regexp(t, cause+`|is ambiguous|could separate|has found no row|could be a footnote`, err.Error(), about)
			default:
				require.Regexp(t, `(?s); use --.*\n  --.*\n  `, err.Error(), "the message must show two readings; %s", about)
				refused++
			}
		})
	}
	t.Logf("%d of %d undamaged tables were refused", refused, undamaged)
	require.LessOrEqual(t, 20*refused, undamaged)
}
