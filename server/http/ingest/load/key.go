package load

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/point"
)

// This file handles the primary keys and defaults of tables that users have created.

// constantDefault matches a literal with an optional cast.
var constantDefault = regexp.MustCompile(`^(?i)\(?('([^']|'')*'|-?[\d.]+|true|false)\)?(::[a-z0-9_ ."]+(\([\d, ]+\))?)?$`)

func hasDefault(c *schema.Column) bool { return c.Default != "" || c.Sequence != 0 }

func hasChangingDefault(c *schema.Column) bool {
	return hasDefault(c) && !c.Generated && !constantDefault.MatchString(c.Default)
}

// isBuiltin reports whether a column of the target gets its values from the time or the series of a point.
func (p *plan) isBuiltin(ordinal int) bool {
	name := p.target.Columns[ordinal].Name
	return ordinal == p.time || name == point.SeriesColumn || name == point.NanosColumn
}

func (p *plan) keyHas(name string) bool { return slices.Contains(p.key, p.target.Column(name)) }

// keyChecker returns a function that says why a point cannot have a row of its own under the key, or nil if every
// point can. The key must be the same each time that the point is sent, and must not be rounded to that of another.
func (p *plan) keyChecker(b *point.Batch) func(point.Point) error {
	var checks []func(point.Point) error
	for _, ordinal := range p.key {
		c, sent := &p.target.Columns[ordinal], int32(p.sentColumn(ordinal))
		if ordinal == p.time && p.zone != nil {
			checks = append(checks, p.checkRepeatedHour)
		}
		if precision := c.Type.Mod; ordinal == p.time && precision >= 0 && precision < 6 {
			unit := int64(math.Pow10(6 - int(precision)))
			rounded := fmt.Errorf("the column %q would round the point's time, and so merge points; send whole units of %v", c.Name, time.Duration(unit)*time.Microsecond)
			checks = append(checks, func(pt point.Point) error {
				if micros, _ := splitTime(pt.Time); micros%unit != 0 && !b.HasServerTime(pt) {
					return rounded
				}
				return nil
			})
		}
		if p.isBuiltin(ordinal) || c.Generated {
			continue
		}
		var lacking error
		switch {
		case hasChangingDefault(c):
			lacking = fmt.Errorf("the key column %q would get a new value each time that the point is sent; use a key such as (series_id, time)", c.Name)
		case !hasDefault(c) && !c.NotNull && p.isNullDistinct && !slices.ContainsFunc(p.target.Triggers, mayFillRow):
			lacking = fmt.Errorf("the key column %q would be NULL, so a repeat would double the point; declare its index NULLS NOT DISTINCT", c.Name)
		}
		isOwn := func(v point.Value) bool { return v.Column == sent }
		checks = append(checks, func(pt point.Point) error {
			if slices.ContainsFunc(b.Values(p.Series[pt.Series].Tags), isOwn) {
				return nil // see checkTags
			}
			fields := b.Values(pt.Fields)
			i := slices.IndexFunc(fields, isOwn)
			if i < 0 {
				return lacking
			}
			_, err := p.storedText(b, fields[i])
			return err
		})
	}
	if len(checks) == 0 {
		return nil
	}
	return func(pt point.Point) (err error) {
		for i := 0; i < len(checks) && err == nil; i++ {
			err = checks[i](pt)
		}
		return err
	}
}

// isRepeatable reports whether sending a plan's points again finds their rows, and so doubles none.
func (p *plan) isRepeatable(b *point.Batch) bool {
	return p.key != nil && !slices.ContainsFunc(p.accepted, func(i int32) bool { return b.HasServerTime(p.Points[i]) })
}

// keyRanks returns a number for each accepted point that is equal for points whose keys
// differ only in time. It returns nil if the series ID is such a number, as in tables made on demand.
func (p *plan) keyRanks(b *point.Batch) []int64 {
	var hasSeries, hasField bool
	var columns []int32
	for _, at := range p.key {
		hasSeries = hasSeries || p.target.Columns[at].Name == point.SeriesColumn
		if i := p.sentColumn(at); i >= 0 {
			columns, hasField = append(columns, int32(i)), hasField || p.columns[i].isField
		}
	}
	if hasSeries && !hasField || p.key == nil {
		return nil
	}
	keys, bySeries, ranks := make([]string, len(p.accepted)), make([]string, len(p.Series)), map[string]int64{}
	var key []byte
	for i, at := range p.accepted {
		pt := p.Points[at]
		if !hasField && bySeries[pt.Series] != "" {
			keys[i] = bySeries[pt.Series]
			continue
		}
		series := p.Series[pt.Series]
		if key = key[:0]; hasSeries {
			key = binary.BigEndian.AppendUint64(key, uint64(series.ID))
		}
		for _, column := range columns {
			key = p.appendKeyValue(p.appendKeyValue(key, b, series.Tags, column), b, pt.Fields, column)
			key = append(key, 0) // text has no zero bytes
		}
		// Long tags would otherwise be copied for each point.
		if hasField {
			sum := sha256.Sum256(key)
			key = append(key[:0], sum[:]...)
		}
		keys[i] = string(key)
		bySeries[pt.Series], ranks[keys[i]] = keys[i], 0
	}
	// All requests then write their rows in one order, which avoids deadlocks.
	for rank, key := range slices.Sorted(maps.Keys(ranks)) {
		ranks[key] = int64(rank)
	}
	result := make([]int64, len(keys))
	for i, key := range keys {
		result[i] = ranks[key]
	}
	return result
}

// appendKeyValue appends the value that a point's tags or fields have for a column, if there is one.
func (p *plan) appendKeyValue(dst []byte, b *point.Batch, values point.Span, column int32) []byte {
	for _, v := range b.Values(values) {
		if v.Column == column {
			text, _ := p.storedText(b, v) // the point was accepted
			dst = append(append(dst, 1), text...)
		}
	}
	return dst
}

// splitByDefaults returns ranges that share the rows of r, so that a column with a default is written
// only for the rows that have a value for it. The others would get NULL.
func (r rowRange) splitByDefaults(b *point.Batch) (parts []rowRange) {
	var defaulted []int32
	for _, i := range r.written {
		if hasDefault(&r.target.Columns[r.columns[i].ordinal]) {
			defaulted = append(defaulted, i)
		}
	}
	if len(defaulted) == 0 {
		return []rowRange{r}
	}
	byOmitted := map[string]int{}
	// lastRow is 1 more than the last row that had a value for each column.
	lastRow, omitted := make([]int, len(r.columns)), make([]byte, len(defaulted))
	for row := r.from; row < r.to; row++ {
		points := r.accepted[r.rows[row]:r.rows[row+1]]
		for _, at := range points {
			for _, values := range [2]point.Span{r.Series[r.Points[at].Series].Tags, r.Points[at].Fields} {
				for _, v := range b.Values(values) {
					lastRow[v.Column] = row + 1
				}
			}
		}
		for i, column := range defaulted {
			if omitted[i] = 0; lastRow[column] != row+1 {
				omitted[i] = 1
			}
		}
		at, ok := byOmitted[string(omitted)]
		if !ok {
			p := *r.plan
			p.accepted, p.rows = nil, []int32{0}
			p.written = slices.DeleteFunc(slices.Clone(r.written), func(i int32) bool { return lastRow[i] != row+1 && slices.Contains(defaulted, i) })
			at, parts = len(parts), append(parts, rowRange{plan: &p})
			byOmitted[string(omitted)] = at
		}
		part := &parts[at]
		part.accepted = append(part.accepted, points...)
		part.rows, part.to = append(part.rows, int32(len(part.accepted))), part.to+1
	}
	return parts
}

// mayFillRow reports whether a trigger can give a new row the values that its point lacks.
func mayFillRow(t schema.Trigger) bool {
	return t.ForEachRow && t.Timing == schema.Before && t.Events&schema.OnInsert != 0
}
