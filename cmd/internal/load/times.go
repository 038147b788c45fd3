package load

import (
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/server/protocol/literal"
	"github.com/dejaq/fasti/server/protocol/record"
)

func isTimestamp(c Column) bool {
	k := kindOf(c.Type)
	return k == asTimestamp || k == asTimestampTZ
}

// chooseTimeColumn returns the name of the column that slices a new table, or "". A column that is
// simply called the time wins over earlier ones, such as _start in a result of InfluxDB.
func chooseTimeColumn(columns []Column) (name string) {
	for _, c := range columns {
		switch {
		case !isTimestamp(c):
		case isCalledTime(c.Name):
			return c.Name
		case name == "":
			name = c.Name
		}
	}
	return name
}

func isCalledTime(name string) bool {
	return slices.Contains([]string{"time", "ts", "timestamp", "@timestamp", "datetime"}, nameKey(name))
}

func (p *plan) describeTimeColumn() string {
	if p.timeColumn == "" {
		return "the table has no time column, because no column is a timestamp; --type COLUMN=timestamp makes one"
	}
	return fmt.Sprintf("the time column is %q", p.timeColumn)
}

// noteReadings shows a cell of a column of times with its result, so that the user can spot a wrong
// reading. Files that are read by the same rule share one note.
func (p *planner) noteReadings(inputs []input) {
	var shown []rule
	for _, in := range inputs {
		// A cell that needs the rule says more than one that has only one reading.
		some := isNumber | hasTwoOrders | isDotted | hasShortYear
		if !in.seen.has(some) {
			some = isTime
		}
		cell := in.example(some).cell
		if cell.Kind == record.Null || slices.Contains(shown, *in.rule) {
			continue
		}
		var v value
		v.classify(cell)
		if result, err := p.appendCell(nil, cell, &v, in.rule); err == nil { // the load reports an error
			shown = append(shown, *in.rule)
			p.note("column %q: %s was read as %s", in.rule.target, in.describe(some), result)
		}
	}
}

// clockWatch finds the first local time of a column that a change of the clocks repeats, and the
// first that one skips. Either can give two rows the same instant.
type clockWatch struct {
	// repeated and skipped are notes, or empty.
	repeated, skipped string
}

// check examines a time in the form in which the server gets it.
func (w *clockWatch) check(converted []byte, zone *time.Location, r record.Reader) {
	parsed, ok := literal.ParseTime(converted)
	if !ok || parsed.HasOffset {
		return
	}
	wall, _ := parsed.Resolve(literal.YMD, 0)
	offsetAt := func(shift time.Duration) time.Duration {
		_, seconds := wall.Add(shift).In(zone).Zone()
		return time.Duration(seconds) * time.Second
	}
	before, after := offsetAt(-24*time.Hour), offsetAt(24*time.Hour)
	if before == after {
		return
	}
	// The time exists with an offset if that offset is in force at the resulting instant.
	switch existsBefore, existsAfter := offsetAt(-before) == before, offsetAt(-after) == after; {
	case existsBefore && existsAfter && w.repeated == "":
		w.repeated = fmt.Sprintf("%s (%s) occurs twice in %s, because the clocks go back; all repeated times were read as the later instant", converted, r.Position(), zone)
	case !existsBefore && !existsAfter && w.skipped == "":
		w.skipped = fmt.Sprintf("%s (%s) does not exist in %s, because the clocks go forward; such times were read with the earlier offset", converted, r.Position(), zone)
	}
}

func (w *clockWatch) notes() []string {
	return slices.DeleteFunc([]string{w.repeated, w.skipped}, func(note string) bool { return note == "" })
}
