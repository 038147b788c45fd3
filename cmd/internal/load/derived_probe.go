package load

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/dejaq/fasti/cmd/internal/textfile"
	"github.com/dejaq/fasti/server/protocol/record"
)

// This file decides which files get an added time column, and where it comes from.

const (
	// probeRows is how many rows decide whether a file gets such a column.
	probeRows = 200
	// maxTimeDepth is how deep in nested objects the time is sought.
	maxTimeDepth = 3
)

var (
	// clockWord and dateWord match the part of a name that says what a column holds, in a few languages.
	clockWord    = regexp.MustCompile(`time_?of_?day|time|clock|hour|uhrzeit|zeit|tijd|heure|hora|ora$`)
	dateWord     = regexp.MustCompile(`date|day|datum|fecha|data|jour`)
	meridiemWord = regexp.MustCompile(`a\.?m\.?(\W|_|or)*p\.?m|meridi|^a/p$`)
	// longClock matches a count of hours or minutes that goes beyond a day's, such as 25:10.
	longClock = regexp.MustCompile(`^(2[5-9]|[3-9]\d|\d{3}):\d\d`)
)

// probe collects what the first rows of a file say about its time.
type probe struct {
	columns []probedColumn
	rows    int
	// nested are the times inside objects in the order in which they were found, and found counts their rows.
	nested []derivation
	found  map[derivation]int
}

// probedColumn counts the cells of a column by what they look like.
type probedColumn struct {
	name string
	// stored is the existing table's column of that name, or nil.
	stored                                                 *Column
	values, instants, dates, clocks, longClocks, meridiems int
	// lateClocks are the clocks from 13:00 on.
	lateClocks int
}

// isMostly reports whether so many cells settle what the column holds, whatever odd cells it has.
func (c *probedColumn) isMostly(cells int) bool { return cells > 0 && 2*cells >= c.values }

func (p *probe) position(name string) int {
	return slices.IndexFunc(p.columns, func(c probedColumn) bool { return nameKey(c.name) == nameKey(name) })
}

// findTimes decides which sources get an added column. The first file in which a time is found is the model
// for all that have the same columns. Otherwise a few odd cells could leave a whole file without times.
func (im *importer) findTimes(ctx context.Context) {
	if im.isProbed || im.Text.HeaderLine == textfile.NoHeader {
		return
	}
	im.isProbed = true
	var model *probe
	var chosen *derivation
	for _, s := range im.sources {
		model = im.probe(ctx, s)
		if chosen, s.doubt = im.findTime(model); chosen != nil {
			break
		}
	}
	if chosen == nil {
		return
	}
	for _, s := range im.sources {
		p := im.probe(ctx, s)
		if s.derived, s.doubt = p.follow(model, *chosen), ""; s.derived == nil {
			s.derived, s.doubt = im.findTime(p)
		}
	}
}

// probe leaves errors to the scan that follows.
func (im *importer) probe(ctx context.Context, s *source) *probe {
	p := &probe{found: map[derivation]int{}}
	stored := map[string]*Column{}
	for i, c := range im.existing {
		stored[nameKey(c.Name)] = &im.existing[i]
	}
	_ = s.read(ctx, im.Text, nil, func(r record.Reader) error {
		for ; p.rows < probeRows; p.rows++ {
			cells, err := r.Next()
			if err != nil {
				return err
			}
			for _, c := range r.Columns()[len(p.columns):] {
				p.columns = append(p.columns, probedColumn{name: c.Name, stored: stored[nameKey(c.Name)]})
			}
			for i, cell := range cells {
				p.observe(i, cell)
			}
		}
		return nil
	})
	return p
}

// findTime returns the column that a file gets by its own evidence, or else perhaps a note.
func (im *importer) findTime(p *probe) (d *derivation, doubt string) {
	if slices.ContainsFunc(p.columns, func(c probedColumn) bool {
		return c.isMostly(c.instants) && (c.stored == nil || isTimestamp(*c.stored))
	}) {
		return nil, ""
	}
	if im.existing != nil {
		// The table has the column if an earlier import has added it. That settles more than the cells do.
		candidates := []*derivation{p.dateAndClock(true), p.dateAndClock(false)}
		for i := range p.nested {
			candidates = append(candidates, &p.nested[i])
		}
		for _, d := range candidates {
			if d != nil && im.accepts(p, d) {
				return d, ""
			}
		}
		return nil, ""
	}
	if d = p.dateAndClock(false); d == nil {
		d, doubt = p.timeInObject()
	}
	if d == nil || !im.accepts(p, d) {
		return nil, doubt
	}
	return d, ""
}

// accepts reports whether the file, the table and the user's types leave room for an added column.
func (im *importer) accepts(p *probe, d *derivation) bool {
	isAdded := func(name string) bool { return nameKey(name) == nameKey(d.name) }
	hasChosenTime, isNamed := false, false
	for name, sqlType := range im.Types {
		hasChosenTime, isNamed = hasChosenTime || isTimestamp(Column{Type: sqlType}), isNamed || isAdded(name)
	}
	isWanted := im.existing == nil || slices.ContainsFunc(im.existing, func(c Column) bool { return isAdded(c.Name) && isTimestamp(c) })
	return (isNamed || !hasChosenTime) && p.position(d.name) == noColumn && isWanted
}

// follow applies the derivation of another file to the columns with the same names. It returns nil if one is missing.
func (p *probe) follow(model *probe, d derivation) *derivation {
	same := func(column int) int { return p.position(model.columns[column].name) }
	switch {
	case same(d.column) == noColumn || p.position(d.name) != noColumn:
		return nil
	case d.path != "":
		d.column = same(d.column)
		return &d
	case same(d.clock) == noColumn:
		return nil
	case d.meridiem != noColumn && same(d.meridiem) != noColumn:
		return p.join(same(d.column), same(d.clock), same(d.meridiem))
	}
	return p.joinWithMeridiem(same(d.column), same(d.clock))
}

// isInstant reports whether a classified value under a name is a date with a time of day.
func isInstant(v *value, name string) bool {
	return v.traits&(isTime|hasClock) == isTime|hasClock || v.traits.has(isNumber) && v.traits.has(isEpoch|hasClock) && suggestsTime(name)
}

func (p *probe) observe(i int, cell record.Cell) {
	var v value
	if v.classify(cell); cell.Kind == record.Null || len(v.text) == 0 || v.traits.has(isMissing) {
		return
	}
	c := &p.columns[i]
	switch c.values++; {
	case isInstant(&v, c.name):
		c.instants++
	case v.traits.has(isTime), v.traits.has(isOnlyDigitDate) && !v.traits.has(hasClock) && dateWord.MatchString(snakeCase(c.name)):
		c.dates++
	case v.traits.has(isNumber):
	case isClock(v.text):
		if c.clocks++; hourOf(v.text) > 12 {
			c.lateClocks++
		}
	case longClock.Match(v.text):
		c.longClocks++
	case v.text[0] == '{' && gjson.ValidBytes(v.text): // also in a cell of a CSV file
		p.observeObject(gjson.ParseBytes(v.text), derivation{name: c.name, origin: c.name, column: i}, 1)
	case meridiemOf(v.text) != "" && len(v.text) > 1: // A and P alone may be grades
		c.meridiems++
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
		case len(p.nested) < record.MaxColumns:
			p.nested, p.found[d] = append(p.nested, d), 1
		}
		return true
	})
}

// dateAndClock returns the first column of dates that has a column of clocks. They belong together if
// their names differ only in what they hold, as start_date and start_time do, or if there are no others.
// With trustsTable, the types of the existing table count as well as the cells.
func (p *probe) dateAndClock(trustsTable bool) *derivation {
	var dates, clocks []int
	for i, c := range p.columns {
		// Among values such as 25:10, 23:50 is a duration too.
		hasDates, hasClocks := c.isMostly(c.dates), c.isMostly(c.clocks) && c.longClocks == 0
		if trustsTable && c.stored != nil {
			k := kindOf(c.stored.Type)
			hasDates, hasClocks = hasDates || k == asDate, k == asText || k == asOther
		}
		switch name := snakeCase(c.name); {
		case hasDates:
			dates = append(dates, i)
		case hasClocks && clockWord.MatchString(name) && !lengthName.MatchString(name) && !durationName.MatchString(name):
			clocks = append(clocks, i)
		}
	}
	for _, date := range dates {
		for _, clock := range clocks {
			// A neighbour such as time_zone has a fitting name and type, but no clocks.
			isNeighbour := len(dates)+len(clocks) == 2 && clock == date+1 && p.columns[clock].clocks > 0
			if isNeighbour || p.stem(date, dateWord) == p.stem(clock, clockWord) {
				return p.joinWithMeridiem(date, clock)
			}
		}
	}
	return nil
}

// stem returns a column's name without the word that says what it holds.
func (p *probe) stem(column int, word *regexp.Regexp) string {
	return nameKey(word.ReplaceAllString(snakeCase(p.columns[column].name), ""))
}

// joinWithMeridiem is join with the column of AM and PM that belongs to a clock, if the file has one. It
// returns nil if several may.
func (p *probe) joinWithMeridiem(date, clock int) *derivation {
	var candidates, named []int
	counts24Hours := p.columns[clock].lateClocks > 0
	for i, c := range p.columns {
		isNamed, hasMeridiems := c.name == "" && c.meridiems > 0 || meridiemWord.MatchString(snakeCase(c.name)), c.isMostly(c.meridiems)
		// Beside a clock that counts 24 hours, AM and PM under another name are something else, such as shifts.
		if i != clock && (isNamed && hasMeridiems || (isNamed || hasMeridiems) && !counts24Hours) {
			candidates = append(candidates, i)
			if stem := p.stem(clock, clockWord); stem != "" && strings.Contains(nameKey(c.name), stem) || stem == "" && isNamed {
				named = append(named, i)
			}
		}
	}
	switch {
	case len(candidates) == 0:
		return p.join(date, clock, noColumn)
	case len(named) == 1:
		return p.join(date, clock, named[0])
	case slices.Contains(candidates, clock+1):
		return p.join(date, clock, clock+1)
	case len(candidates) == 1 && p.columns[max(candidates[0]-1, 0)].clocks == 0: // it does not follow another clock
		return p.join(date, clock, candidates[0])
	}
	return nil
}

// join returns the derivation from three columns.
func (p *probe) join(date, clock, meridiem int) *derivation {
	d := &derivation{name: "ts", column: date, clock: clock, meridiem: meridiem}
	if p.position(d.name) != noColumn {
		d.name = "timestamp"
	}
	d.origin = fmt.Sprintf("the date of %q and the time of day of %q", p.columns[date].name, p.columns[clock].name)
	if meridiem != noColumn {
		d.origin += fmt.Sprintf(" and %q", p.columns[meridiem].name)
	}
	return d
}

// lengthName matches the names of columns whose 1:24:00 is how long something took.
var lengthName = regexp.MustCompile(`duration|elapsed|lap|split|finish|moving|hours|spent|taken|length|(run|up|down|over|play|life)time`)

// timeInObject returns the only time that every row has inside an object, or the only one of several that
// is simply called the time. Otherwise it returns a note if there were candidates.
func (p *probe) timeInObject() (_ *derivation, doubt string) {
	all := slices.DeleteFunc(p.nested, func(d derivation) bool { return p.found[d] < p.rows })
	plain := slices.DeleteFunc(slices.Clone(all), func(d derivation) bool {
		return !isCalledTime(d.origin[strings.LastIndexByte(d.origin, '.')+1:]) && !isCalledTime(p.columns[d.column].name)
	})
	switch {
	case len(all) == 0:
		return nil, ""
	case len(plain) == 1:
		all = plain
	case len(all) > 1:
		return nil, fmt.Sprintf("both %q and %q could be the time, so neither was taken; add a column with SQL", all[0].origin, all[1].origin)
	}
	return &all[0], ""
}
