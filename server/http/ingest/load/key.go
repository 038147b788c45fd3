package load

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/point"
)

// This file handles the primary keys and defaults of tables that users have created.

// maxDefaultSets bounds the statements of a table in a request, each of which keeps a column list.
// If the points omit more different sets of columns with defaults, those columns get NULL.
const maxDefaultSets = 1000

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

// changingKeyColumns returns the key columns whose default may differ each time, such as a serial.
func (p *plan) changingKeyColumns() (names []string) {
	for _, i := range p.key {
		c := &p.target.Columns[i]
		if hasChangingDefault(c) && !p.isBuiltin(i) {
			names = append(names, c.Name)
		}
	}
	return names
}

// checkKey returns an error if a point has no value for one of the changingKeyColumns. Such a point
// would get a new row each time that its request is sent.
func (p *plan) checkKey(b *point.Batch, pt point.Point, changing []string) error {
	for _, name := range changing {
		isNamed := func(v point.Value) bool { return p.Columns[v.Column] == name }
		if !slices.ContainsFunc(b.Values(p.Series[pt.Series].Tags), isNamed) && !slices.ContainsFunc(b.Values(pt.Fields), isNamed) {
			return fmt.Errorf("the key column %q would get a new value each time that the point is sent; use a key such as (series_id, time)", name)
		}
	}
	return nil
}

// keyRanks returns a number for each accepted point that is equal for points whose keys
// differ only in time. It returns nil if the series ID is such a number, as in tables made on demand.
func (p *plan) keyRanks(b *point.Batch) []int64 {
	var hasSeries, hasField bool
	var columns []int32
	for _, at := range p.key {
		name := p.target.Columns[at].Name
		hasSeries = hasSeries || name == point.SeriesColumn
		if i := slices.Index(p.Columns, name); i >= 0 {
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
			key = appendKeyValue(appendKeyValue(key, b, series.Tags, column), b, pt.Fields, column)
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
func appendKeyValue(dst []byte, b *point.Batch, values point.Span, column int32) []byte {
	for _, v := range b.Values(values) {
		switch {
		case v.Column != column:
		case v.Kind == point.String:
			dst = append(append(dst, 1), b.Text(v)...)
		default:
			dst = binary.BigEndian.AppendUint64(append(dst, 2+byte(v.Kind)), v.Bits)
		}
	}
	return dst
}

var errManyDefaultSets = fmt.Errorf("the points omit more than %d different sets of columns with defaults; send smaller requests", maxDefaultSets)

// splitByDefaults returns plans that share the rows of an arranged plan, so that a column with a
// default is written only for the rows that have a value for it. The others would get NULL.
// rest, unless nil, has the rows that did not fit into maxDefaultSets plans.
func (p *plan) splitByDefaults(b *point.Batch) (parts []*plan, rest *plan) {
	var defaulted []int32
	for i := range p.target.Columns {
		if c := &p.target.Columns[i]; hasDefault(c) {
			if at := slices.Index(p.Columns, c.Name); at >= 0 && p.columns[at].used {
				defaulted = append(defaulted, int32(at))
			}
		}
	}
	if len(defaulted) == 0 {
		return []*plan{p}, nil
	}
	byOmitted := map[string]*plan{}
	// lastRow is 1 more than the last row that had a value for each column.
	lastRow, omitted := make([]int, len(p.columns)), make([]byte, len(defaulted))
	for row := range len(p.rows) - 1 {
		points := p.accepted[p.rows[row]:p.rows[row+1]]
		for _, at := range points {
			for _, values := range [2]point.Span{p.Series[p.Points[at].Series].Tags, p.Points[at].Fields} {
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
		part := byOmitted[string(omitted)]
		if part == nil {
			if len(parts) == maxDefaultSets {
				rest = new(*p)
				rest.rows = p.rows[row:]
				return parts, rest
			}
			part = &plan{Table: p.Table, target: p.target, time: p.time, key: p.key, columns: p.columns, builtin: p.builtin, rows: []int32{0}}
			for _, column := range p.written {
				if lastRow[column] == row+1 || !slices.Contains(defaulted, column) {
					part.written = append(part.written, column)
				}
			}
			byOmitted[string(omitted)], parts = part, append(parts, part)
		}
		part.accepted = append(part.accepted, points...)
		part.rows = append(part.rows, int32(len(part.accepted)))
	}
	return parts, nil
}
