package load

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/cmd/internal/textfile"
)

// A trap changes a plain report of the columns site, day and kwh, so that some line or cell resembles what it is not.
// It returns the flags that settle the doubt. isClear means that the file leaves none.
type trap func(r *report) (flags Options, isClear bool)

var skipTotals = Options{Text: textfile.Options{TotalRow: "skip"}}

var traps = map[string]trap{
	"subtotals": func(r *report) (Options, bool) {
		label := pick(r, "Total %s", "%s Total", "Subtotal %s", "Subtotal%.0s", "Total%.0s")
		r.rows, r.want = r.rows[:1], nil
		for _, site := range []string{"north", "Old Mill", "south"} {
			sums := make([]int, 3)
			for range 1 + r.IntN(3) {
				r.addReading(site, sums)
			}
			r.addRow(0, []savedCell{{text: fmt.Sprintf(label, site)}, {}, r.number("kwh", sums[2])})
		}
		return skipTotals, false
	},
	"trailer": func(r *report) (Options, bool) {
		r.addRow(0, textCells("RECORDS", fmt.Sprint(len(r.want))))
		return Options{Text: textfile.Options{SkipLast: 1}}, false
	},
	"series named total": func(r *report) (Options, bool) {
		name, sums := pick(r, "Total power", "Grid total", "Total"), make([]int, 3)
		r.rows, r.want = r.rows[:1], nil
		for range 2 + r.IntN(5) {
			r.addReading(name, sums)
		}
		r.addReading(name, make([]int, 3))
		last := len(r.want) - 1
		r.rows[last+1][2], r.want[last][2] = r.number("kwh", sums[2]), fmt.Sprint(float64(sums[2])/100)
		return Options{}, true
	},
	"last rows without readings": func(r *report) (Options, bool) {
		if r.oneIn(2) {
			r.rows = slices.Insert(r.rows, 3, nil)
		}
		r.addRow(0, nil)
		for _, site := range []string{pick(r, "New mill by the river", "Harbour Trading Company Ltd.", "Depot"), "west"} {
			r.addRow(0, textCells(site, "", ""))
			r.want = append(r.want, []string{site, "", ""})
		}
		return Options{Text: textfile.Options{Footnotes: "keep"}}, false
	},
	"sensor numbers": func(r *report) (Options, bool) {
		r.rows = slices.Insert(r.rows, 1, textCells("", "", "kWh"), textCells(pick(r, "", "Sensor"), "", fmt.Sprint(1+r.IntN(99))))
		return Options{Text: textfile.Options{UnitRows: new(2)}}, false
	},
	"quoted times without a header": func(r *report) (Options, bool) {
		r.rows = r.rows[1:]
		for i, row := range r.rows {
			r.rows[i], r.want[i] = textCells("north", "open", `"`+row[1].text+`"`), []string{"north", "open", r.want[i][1]}
		}
		return Options{Text: textfile.Options{HeaderLine: textfile.NoHeader}}, false
	},
	"points that group": func(r *report) (Options, bool) {
		r.rows, r.want = [][]savedCell{textCells("people", "towns", "density")}, nil
		for range 3 {
			millions, towns, density := 1+r.IntN(9), 1000+r.IntN(9000), fmt.Sprint(1+r.IntN(400), ".5")
			r.addRow(0, textCells(fmt.Sprint(millions, ".322.247"), fmt.Sprintf("%d.%03d", towns/1000, towns%1000), density))
			r.want = append(r.want, []string{fmt.Sprint(float64(millions*1e6 + 322247)), fmt.Sprint(towns), density})
		}
		r.rows[1][2].text, r.want[0][2] = "122.5", "122.5"
		return Options{DecimalMark: ','}, false
	},
}

// addReading adds a row of a site on a day that has only one reading as a date.
func (r *report) addReading(site string, sums []int) {
	day, hundredths := time.Date(2026, 3, 13+len(r.want), 0, 0, 0, 0, time.UTC), 100+r.IntN(300_000)
	sums[2] += hundredths
	r.addRow(0, []savedCell{{text: site}, {text: day.Format(r.date)}, r.number("kwh", hundredths)})
	r.want = append(r.want, []string{site, day.Format(time.DateOnly), fmt.Sprint(float64(hundredths) / 100)})
}

// TestTraps saves known tables with each trap, in random locales. Without flags a table must load equal, or be
// refused with a line and a flag if it leaves a doubt. With its flags it must load equal.
func TestTraps(t *testing.T) {
	for name, lay := range traps {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(*tablesFlag / 10) {
				r := &report{Rand: rand.New(rand.NewPCG(seed, 1))}
				r.locale = pick(r, locales...)
				r.addRow(0, textCells("site", "day", "kwh"))
				for range 3 + r.IntN(9) {
					r.addReading(pick(r, "north", "south", "Old Mill"), make([]int, 3))
				}
				flags, isClear := lay(r)
				file := strings.Join(saveLines(r.rows, r.delimiter, 0), "\n") + "\n"
				if _, loaded, err := convert(t.Context(), file, Options{}, nil); err == nil || isClear {
					require.NoError(t, err, file)
					r.requireEqual(t, loaded, file)
				} else {
					require.Regexp(t, `line \d+.* --[a-z]`, err.Error(), file)
				}
				_, loaded, err := convert(t.Context(), file, flags, nil)
				require.NoError(t, err, file)
				r.requireEqual(t, loaded, file)
			}
		})
	}
}
