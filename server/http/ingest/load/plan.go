package load

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/protocol/point"
)

// column is the column of a tag or field.
type column struct {
	// sentAs is the tag or field that the column takes, which may differ from its name in case.
	name, sentAs string
	role         schema.ColumnRole
	// ordinal is the position in the table, if the column exists.
	ordinal int
	// typ is types.Invalid for a column that the table lacks and that no accepted point needs.
	typ types.ID
	// exists says that the table has the column, and used that an accepted point has a value for it.
	exists, used bool
	// isField says that an accepted point has the column as a field, and isTag that one has it as a tag.
	isField, isTag bool
	// needsInteger says that a float would round the value of an accepted point.
	needsInteger bool
	// parsedAs, unless "", names the type to which the database converts the column's values, which are strings.
	parsedAs string
}

// plan says how the points of a table are written.
type plan struct {
	// Table.Name becomes the name of the target, which may differ from the measurement.
	*point.Table
	measurement string
	// target is nil if the table does not exist.
	target *schema.Table
	// time is the ordinal of the column for the points' time. key has the ordinals of the primary key or unique
	// index by which a point finds its row, and is empty if points are appended.
	time int
	key  []int
	// zone, unless nil, is the zone whose wall clock the time column holds.
	zone *time.Location
	// isNullDistinct says that the key finds no row by a NULL.
	isNullDistinct bool
	// isTimeInferred says that the mapping should record time; see chooseTime.
	isTimeInferred bool
	// checkTime, unless nil, refuses the times at which a row would be lost.
	checkTime func(int64) error
	// columns corresponds to Table.Columns.
	columns []column
	// missing counts the columns that the accepted points need and the table lacks.
	missing int
	// records has the statements that add what they show to the mapping of the target.
	records []string
	// accepted has the indexes of the points that fit the table.
	accepted []int32
	// refusal is why the first of the other points does not fit.
	refusal error
	// refusals says that of each such point by its index, if the batch lists rejected lines.
	refusals map[int]error
	// ddlFailure, once set, is why neither the table nor any column can be added. recordFailure is why the
	// mapping cannot be changed.
	ddlFailure, recordFailure error

	// The remaining fields are set by arrange.

	// builtin has those of the series, time and nanosecond columns that the table has.
	builtin []column
	// written has the indexes of the used columns.
	written []int32
	// rows has, for each row and for the end of the last row, the index in accepted of its first point.
	rows []int32
}

// match sorts the points into those that fit the target, given the columns that can be added to it,
// and those that do not. A point that is refused adds no column.
func (p *plan) match(b *point.Batch, target *schema.Table, mayFold bool) {
	p.target, p.missing, p.accepted, p.refusal = target, 0, slices.Grow(p.accepted[:0], len(p.Points)), p.recordFailure
	if p.refusals, p.key, p.isTimeInferred = nil, nil, false; b.ListsLines {
		p.refusals = map[int]error{}
	}
	room := point.MaxColumns - 3 // for the built-in columns
	if target != nil {
		room, p.refusal = point.MaxColumns-len(target.Columns), cmp.Or(p.refusal, p.chooseKey())
	}
	if p.refusal != nil {
		return
	}
	find := p.columnFinder(mayFold)
	// A table without series IDs is the user's own design, in which a tag may be meant for the key.
	if target == nil || find(point.SeriesColumn).exists {
		b.SeparateTagsFromFields(p.Table, func(name string) (holdsTags, holdsNumbers bool) {
			c := find(name)
			hasSibling := func(suffix string) bool { return c.exists && find(point.Shorten(name+suffix)).exists }
			if c.typ == types.Text || c.typ == types.Varchar {
				return c.role == schema.TagRole || hasSibling("_field"), false
			}
			return c.role == schema.TagRole, c.role == schema.FieldRole || hasSibling("_tag")
		})
	}
	p.columns = make([]column, len(p.Columns))
	for i, name := range p.Columns {
		p.columns[i] = find(name)
	}
	if target != nil {
		p.chooseParsed(b)
	}

	checkKey := p.keyChecker(b)
	seriesFits := make([]bool, len(p.Series))
	for i, pt := range p.Points {
		var tags []point.Value
		if !seriesFits[pt.Series] {
			tags = b.Values(p.Series[pt.Series].Tags)
		}
		fields := b.Values(pt.Fields)
		err := p.checkPoint(tags, fields, room)
		if err == nil && len(tags) > 0 && target != nil && p.comparesTags() {
			err = p.checkTags(b, tags)
		}
		if err == nil && p.checkTime != nil && target != nil && p.time == target.Time {
			micros, _ := splitTime(pt.Time)
			err = p.checkTime(p.storedTime(micros))
		}
		if err == nil && checkKey != nil {
			err = checkKey(pt)
		}
		if err != nil {
			if p.refusal == nil {
				p.refusal = err
			}
			if b.ListsLines && len(p.refusals) < point.MaxRejectedLines {
				p.refusals[i] = err
			}
			continue
		}
		seriesFits[pt.Series] = true
		p.accepted = append(p.accepted, int32(i))
		for _, v := range tags {
			p.use(v)
			p.columns[v.Column].isTag = true
		}
		for _, v := range fields {
			p.use(v)
			p.columns[v.Column].isField = true
		}
	}
}

// chooseKey sets time and key. It returns an error if a table that a user has created cannot take points.
func (p *plan) chooseKey() (err error) {
	t := p.target
	if p.time, p.isTimeInferred, err = p.chooseTime(); err != nil {
		return err
	}
	if p.zone = nil; t.Zone != "" && t.Columns[p.time].IsLocal() {
		p.zone, _ = schema.LoadZone(t.Zone)
	}
	if p.key, p.isNullDistinct = t.PrimaryKey(), true; !slices.Contains(p.key, p.time) {
		p.key = nil
		isKey := func(x schema.Index) bool {
			return x.Referable() && !x.IsUnfinished() && slices.Contains(x.Columns(), p.time)
		}
		if i := slices.IndexFunc(t.Indexes, isKey); i >= 0 {
			p.key, p.isNullDistinct = t.Indexes[i].Columns(), !t.Indexes[i].NullsNotDistinct
		}
	}
	if i := t.Column(point.SeriesColumn); i >= 0 && t.Columns[i].Type.ID != types.Int8 {
		return errors.New(`the column "series_id" must be of type bigint`)
	}
	if i := t.Column(point.NanosColumn); i >= 0 && t.Columns[i].Type.ID != types.Int2 {
		return errors.New(`the column "time_ns" must be of type smallint`)
	}
	return nil
}

// chooseParsed lets the database parse the strings for existing columns that are not of a string type, as COPY
// would. That is so for a number or a boolean only if it is a tag, because a field has a type of its own.
func (p *plan) chooseParsed(b *point.Batch) {
	isTag := make([]bool, len(p.columns))
	for _, series := range p.Series {
		for _, v := range b.Values(series.Tags) {
			isTag[v.Column] = true
		}
	}
	for i := range p.columns {
		c := &p.columns[i]
		if !c.exists || c.typ == types.Text || c.typ == types.Varchar || c.ordinal == p.time {
			continue
		}
		// Without its modifier, the type does not cut a value that is too long.
		if typ := p.target.Columns[c.ordinal].Type.Base().Plain(); isTag[i] || !typ.IsNumber() && typ.ID != types.Bool {
			c.typ, c.parsedAs = types.Text, typ.Qualified(quote)
		}
	}
}

var errTooManyColumns = fmt.Errorf("the table would have more than %d columns", point.MaxColumns)

// checkPoint returns why a point does not fit. room is the number of columns that may be added.
func (p *plan) checkPoint(tags, fields []point.Value, room int) error {
	added := 0
	for _, values := range [2][]point.Value{tags, fields} {
		for _, v := range values {
			switch c := &p.columns[v.Column]; {
			case c.sentAs != p.Columns[v.Column]:
				return fmt.Errorf("the column %q takes the tag or field %q; add a column with that very name, so that both have one", c.name, c.sentAs)
			case c.typ == types.Invalid:
				added++
			case c.typ == defaultType(v.Kind):
			case !fits(c.typ, v) && !c.widens(v):
				if c.exists {
					return &typeConflict{c.name, p.target.Columns[c.ordinal].Type.ID, v.Kind}
				}
				return &typeConflict{c.name, c.typ, v.Kind}
			}
		}
	}
	switch {
	case p.ddlFailure != nil && (added > 0 || p.target == nil):
		return p.ddlFailure
	case added > 0 && p.missing+added > room:
		return errTooManyColumns
	}
	return nil
}

// use notes that an accepted point has the value v. The first value decides a new column's type.
func (p *plan) use(v point.Value) {
	c := &p.columns[v.Column]
	c.used, c.needsInteger = true, c.needsInteger || isRounded(v, asFloat(v))
	if c.typ == types.Invalid {
		c.typ = defaultType(v.Kind)
		p.missing++
	} else if c.widens(v) {
		c.typ = types.Float8
	}
}

// defaultType returns the type of a column that is created for a value.
func defaultType(k point.Kind) types.ID {
	return [...]types.ID{point.Float: types.Float8, point.Int: types.Int8, point.Uint: types.Numeric, point.Bool: types.Bool, point.String: types.Text}[k]
}

// widens reports whether v turns an integer column that is yet to be created into a float column.
func (c *column) widens(v point.Value) bool {
	return !c.exists && !c.needsInteger && v.Kind == point.Float && (c.typ == types.Int8 || c.typ == types.Numeric)
}

type typeConflict struct {
	column string
	typ    types.ID
	kind   point.Kind
}

func (e *typeConflict) Error() string {
	typ := "an enum or composite type"
	if !e.typ.HasDef() {
		typ = "type " + types.Of(e.typ).String()
	}
	return fmt.Sprintf("field type conflict: column %q has %s and cannot store this %s", e.column, typ, e.kind)
}

// fits reports whether a column can store a value. Numbers convert if they keep their value, except
// that a real column rounds floats.
func fits(typ types.ID, v point.Value) bool {
	switch {
	case v.Kind == point.String:
		return typ == types.Text || typ == types.Varchar
	case v.Kind == point.Bool:
		return typ == types.Bool
	case typ == types.Numeric:
		return true
	case typ == types.Float8:
		return !isRounded(v, asFloat(v))
	case typ == types.Float4:
		f := asFloat(v)
		return (!(math.Abs(f) > math.MaxFloat32) || math.IsInf(f, 0)) && !isRounded(v, float64(float32(f)))
	}
	n, ok := asInt(v)
	return ok && (typ == types.Int8 || typ == types.Int4 && n == int64(int32(n)) || typ == types.Int2 && n == int64(int16(n)))
}

// isRounded reports whether v is an integer that differs from its float f.
func isRounded(v point.Value, f float64) bool {
	return v.Kind == point.Int && (f >= 1<<63 || int64(f) != int64(v.Bits)) || v.Kind == point.Uint && (f >= 1<<64 || uint64(f) != v.Bits)
}

func asFloat(v point.Value) float64 {
	if v.Kind == point.Int {
		return float64(int64(v.Bits))
	}
	if v.Kind == point.Uint {
		return float64(v.Bits)
	}
	return math.Float64frombits(v.Bits)
}

// asInt returns a number as an int64, if it is one.
func asInt(v point.Value) (n int64, ok bool) {
	if v.Kind != point.Float {
		return int64(v.Bits), v.Kind == point.Int || v.Bits <= math.MaxInt64
	}
	f := math.Float64frombits(v.Bits)
	return int64(f), f == math.Trunc(f) && f >= -(1<<63) && f < 1<<63
}

// sentColumn returns the index in columns of the target's column with an ordinal, or -1.
func (p *plan) sentColumn(ordinal int) int {
	for i, c := range p.columns {
		if c.exists && c.ordinal == ordinal && c.sentAs == p.Columns[i] {
			return i
		}
	}
	return -1
}
