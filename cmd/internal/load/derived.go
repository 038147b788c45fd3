package load

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/dejaq/fasti/cmd/internal/literal"
	"github.com/dejaq/fasti/cmd/internal/record"
	"github.com/dejaq/fasti/cmd/internal/textfile"
)

// A file without a column of timestamps may have its time in two columns, or inside a JSON object. The
// importer then adds a column with that time, and keeps those that it comes from.

const (
	// probeRows is how many rows decide whether a file gets such a column.
	probeRows = 200
	// maxTimeDepth is how deep in nested objects the time is sought.
	maxTimeDepth = 3
)

var (
	// clockOfDay matches 17:24, 17:24:00.5, 17.24.00 and 5:24 PM, also with a zone.
	clockOfDay = regexp.MustCompile(`(?i)^([01]?\d|2[0-4])(:[0-5]\d(:[0-6]\d([.,]\d+)?)?|\.[0-5]\d\.[0-5]\d)(\s?[ap]m)?\s?(z|utc|gmt|[+-]\d\d(:?\d\d)?)?$`)
	// clockWord and dateWord match the part of a name that says what a column holds, in a few languages.
	clockWord = regexp.MustCompile(`time_?of_?day|time|clock|hour|uhrzeit|zeit|tijd|heure|hora|ora$`)
	dateWord  = regexp.MustCompile(`date|day|datum|fecha|data|jour`)
)

// derivation says where the added column comes from.
type derivation struct {
	name, origin string
	// column has the date, or the object.
	column int
	// clock has the time of day that belongs to the date. path, unless it is empty, leads into the object instead.
	clock int
	path  string
}

// derivingReader puts the added column before those of a file, whose number may grow.
type derivingReader struct {
	record.Reader
	*derivation
	row  []record.Cell
	text []byte
}

func (r *derivingReader) Columns() []record.Column {
	return append([]record.Column{{Name: r.name}}, r.Reader.Columns()...)
}

func (r *derivingReader) Notes() []string {
	return append(slices.Clone(r.Reader.Notes()), fmt.Sprintf("the column %q was added, with %s", r.name, r.origin))
}

func (r *derivingReader) Next() ([]record.Cell, error) {
	cells, err := r.Reader.Next()
	if err != nil {
		return nil, err
	}
	var derived record.Cell
	switch first, second := cellAt(cells, r.column), cellAt(cells, r.clock); {
	case r.path != "":
		derived = cellOf(gjson.GetBytes(first.Text, r.path))
	case hasValue(first) && hasValue(second):
		r.text = appendDateAndClock(r.text[:0], bytes.TrimSpace(first.Text), bytes.TrimSpace(second.Text))
		derived = record.Cell{Text: r.text, Kind: record.String}
	}
	r.row = append(append(r.row[:0], derived), cells...)
	return r.row, nil
}

func cellAt(cells []record.Cell, i int) record.Cell {
	if i >= len(cells) {
		return record.Cell{}
	}
	return cells[i]
}

func hasValue(c record.Cell) bool {
	text := bytes.TrimSpace(c.Text)
	return c.Kind != record.Null && len(text) > 0 && !literal.IsMissing(text)
}

// cellOf returns a string or a number of JSON, and NULL for anything else.
func cellOf(v gjson.Result) record.Cell {
	switch v.Type {
	case gjson.String:
		return record.Cell{Text: []byte(v.Str), Kind: record.String}
	case gjson.Number:
		return record.Cell{Text: []byte(v.Raw), Kind: record.Number}
	default:
		return record.Cell{}
	}
}

// appendDateAndClock joins the two in a form that literal.ParseTime reads.
func appendDateAndClock(dst, date, clock []byte) []byte {
	if len(date) == len("20240131") && literal.CountDigits(date) == len(date) {
		dst = fmt.Appendf(dst, "%s-%s-%s ", date[:4], date[4:6], date[6:])
	} else {
		dst = append(append(dst, date...), ' ')
	}
	if bytes.IndexByte(clock, ':') < 0 {
		clock = bytes.Replace(clock, []byte("."), []byte(":"), 2)
	}
	return append(dst, clock...)
}

// probe collects what the first rows of a file say about its time.
type probe struct {
	columns []record.Column
	rows    int
	// hasTimestamps means that the file needs no added column.
	hasTimestamps bool
	// values, dates and clocks count the cells of each column.
	values, dates, clocks map[int]int
	// nested are the times inside objects in the order in which they were found, and found counts their rows.
	nested []derivation
	found  map[derivation]int
}

// findTime decides whether a source gets an added column. It leaves errors to the scan that follows.
func (im *importer) findTime(ctx context.Context, s *source) {
	s.isProbed = true
	isChosen := false
	for _, sqlType := range im.Types {
		isChosen = isChosen || isTimestamp(Column{Type: sqlType})
	}
	if im.Text.HeaderLine == textfile.NoHeader {
		return
	}
	p := &probe{values: map[int]int{}, dates: map[int]int{}, clocks: map[int]int{}, found: map[derivation]int{}}
	_ = s.read(ctx, im.Text, nil, func(r record.Reader) error {
		for ; p.rows < probeRows && !p.hasTimestamps; p.rows++ {
			cells, err := r.Next()
			if err != nil {
				return err
			}
			p.columns = r.Columns()
			for i, cell := range cells {
				p.observe(i, cell)
			}
		}
		return nil
	})
	if p.hasTimestamps {
		return
	}
	d := p.dateAndClock()
	if d == nil {
		d, s.doubt = p.timeInObject()
	}
	if d == nil {
		return
	}
	isAdded := func(name string) bool { return nameKey(name) == nameKey(d.name) }
	for name := range im.Types {
		isChosen = isChosen && !isAdded(name)
	}
	isTaken := slices.ContainsFunc(p.columns, func(c record.Column) bool { return isAdded(c.Name) })
	// An existing table has the column if an earlier import has added it.
	isWanted := im.existing == nil || slices.ContainsFunc(im.existing, func(c Column) bool { return isAdded(c.Name) && isTimestamp(c) })
	if !isChosen && !isTaken && isWanted {
		s.derived = d
	}
}

// isInstant reports whether a classified value under a name is a date with a time of day.
func isInstant(v *value, name string) bool {
	return v.traits&(isTime|hasClock) == isTime|hasClock || v.traits.has(isNumber) && v.traits.has(isEpoch|hasClock) && suggestsTime(name)
}

func (p *probe) observe(i int, cell record.Cell) {
	if !hasValue(cell) {
		return
	}
	var v value
	v.classify(cell)
	name := p.columns[i].Name
	switch p.values[i]++; {
	case isInstant(&v, name):
		p.hasTimestamps = true
	case v.traits.has(isTime), v.traits.has(isOnlyDigitDate) && !v.traits.has(hasClock) && dateWord.MatchString(snakeCase(name)):
		p.dates[i]++
	case clockOfDay.Match(v.text):
		p.clocks[i]++
	case v.text[0] == '{' && gjson.ValidBytes(v.text): // also in a cell of a CSV file
		p.observeObject(gjson.ParseBytes(v.text), derivation{name: name, origin: name, column: i}, 1)
	}
}

func (p *probe) observeObject(object gjson.Result, outer derivation, depth int) {
	object.ForEach(func(key, member gjson.Result) bool {
		d := outer
		d.name, d.origin = d.name+"_"+strings.TrimLeft(key.Str, "$@_"), d.origin+"."+key.Str
		d.path = strings.TrimPrefix(d.path+"."+gjson.Escape(key.Str), ".")
		var v value
		if cell := cellOf(member); cell.Kind != record.Null {
			v.classify(cell)
		}
		switch {
		case member.IsObject() && depth < maxTimeDepth:
			p.observeObject(member, d, depth+1)
		case !isInstant(&v, d.name):
		case p.found[d] > 0:
			p.found[d]++
		case p.rows == 0 && len(p.nested) < record.MaxColumns: // the time must be in every row
			p.nested, p.found[d] = append(p.nested, d), 1
		}
		return true
	})
}

// dateAndClock returns the first column of dates that has a column of clocks. They belong together if
// their names differ only in what they hold, as start_date and start_time do, or if there are no others.
func (p *probe) dateAndClock() *derivation {
	var dates, clocks []int
	for i, c := range p.columns {
		switch name := snakeCase(c.Name); {
		case p.values[i] == 0:
		case p.dates[i] == p.values[i]:
			dates = append(dates, i)
		case p.clocks[i] == p.values[i] && clockWord.MatchString(name) && !lengthName.MatchString(name) && !durationName.MatchString(name):
			clocks = append(clocks, i)
		}
	}
	stem := func(i int, word *regexp.Regexp) string {
		return nameKey(word.ReplaceAllString(snakeCase(p.columns[i].Name), ""))
	}
	for _, date := range dates {
		for _, clock := range clocks {
			if stem(date, dateWord) == stem(clock, clockWord) || len(dates)+len(clocks) == 2 && clock == date+1 {
				origin := fmt.Sprintf("the date of %q and the time of day of %q", p.columns[date].Name, p.columns[clock].Name)
				name := "ts"
				if slices.ContainsFunc(p.columns, func(c record.Column) bool { return nameKey(c.Name) == name }) {
					name = "timestamp"
				}
				return &derivation{name: name, origin: origin, column: date, clock: clock}
			}
		}
	}
	return nil
}

// lengthName matches the names of columns whose 1:24:00 is how long something took.
var lengthName = regexp.MustCompile(`duration|elapsed|lap|split|finish|moving|hours|spent|taken|length|(run|up|down|over|play|life)time`)

// timeInObject returns the only time that every row has inside an object, or the only one of several that
// is simply called the time. Otherwise it returns a note if there were candidates.
func (p *probe) timeInObject() (_ *derivation, doubt string) {
	all := slices.DeleteFunc(p.nested, func(d derivation) bool { return p.found[d] < p.rows })
	plain := slices.DeleteFunc(slices.Clone(all), func(d derivation) bool {
		return !isCalledTime(d.origin[strings.LastIndexByte(d.origin, '.')+1:]) && !isCalledTime(p.columns[d.column].Name)
	})
	switch {
	case len(all) == 0:
		return nil, ""
	case len(plain) == 1:
		all = plain
	case len(all) > 1:
		return nil, fmt.Sprintf("both %q and %q could be the time, so neither was taken; add a column with SQL", all[0].origin, all[1].origin)
	}
	d := &all[0]
	d.origin = fmt.Sprintf("the time in %q", d.origin)
	return d, ""
}
