package load

import (
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/kv/base/unicode15"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/protocol/point"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Points that differ in a tag must not share a row. A series ID ensures that. In a user's table without one, the
// upsert compares the columns that have held a tag instead. It compares values and not spellings, so no column
// may round two tags to one value.

// errOtherSeries rejects a point that would overwrite one of another series.
var errOtherSeries = sqlerr.New(sqlerr.CheckViolation, "a point with other tags has the same key and time; add those tags to the table's key")

// comparesTags reports whether only the tags' own columns tell the series of a row that a point finds.
func (p *plan) comparesTags() bool {
	return p.key != nil && p.target.Column(point.SeriesColumn) < 0
}

// checkTags returns why the rows of a series could be mistaken for those of another.
func (p *plan) checkTags(b *point.Batch, tags []point.Value) error {
	for _, v := range tags {
		if _, err := p.storedText(b, v); err != nil {
			return err
		}
	}
	return nil
}

// storedText returns a text that is equal for the values that a column takes for equal, or an error if the column would round it.
func (p *plan) storedText(b *point.Batch, v point.Value) (string, error) {
	var sent string
	switch v.Kind {
	case point.String:
		sent = string(b.Text(v))
	case point.Bool:
		return strconv.FormatUint(v.Bits, 10), nil
	default:
		sent = asNumeric(v).String()
	}
	c := &p.columns[v.Column]
	if !c.exists || p.target.Columns[c.ordinal].Type.ID == types.Text {
		return sent, nil
	}
	typ, settings := p.target.Columns[c.ordinal].Type.Base(), value.Default()
	d, err := value.Parse(typ, sent, settings)
	if err != nil {
		return "", err
	}
	stored := value.Text(typ, d, settings)
	if stored != sent && !isSameValue(typ, sent, stored) {
		return "", fmt.Errorf("the column %q would store %.100q as %.100q, and so merge the points of different series", c.name, sent, stored)
	}
	// These types print equal values in different ways.
	switch {
	case typ.ID == types.Citext:
		return unicode15.Lower(stored), nil
	case typ.ID == types.Numeric && strings.Contains(stored, "."):
		return strings.TrimSuffix(strings.TrimRight(stored, "0"), "."), nil
	}
	return stored, nil
}

// isSameValue reports whether two texts are equal in the most precise type of the family of typ.
func isSameValue(typ types.Type, a, b string) bool {
	switch typ.ID {
	case types.Numeric, types.Float4, types.Float8:
		x, errX := decimal.Parse(a)
		y, errY := decimal.Parse(b)
		return errX == nil && errY == nil && x.Cmp(y) == 0
	case types.Varchar, types.Name, types.Char:
		return a == b
	case types.Bpchar: // it only drops blanks, which do not count in its comparisons
		return true
	case types.Date, types.Timestamp:
		typ = types.Of(types.Timestamptz)
	default: // only its modifier can round
	}
	precise := func(text string) string {
		d, err := value.Parse(typ.Plain(), text, value.Default())
		if err != nil {
			return text
		}
		return value.Text(typ.Plain(), d, value.Default())
	}
	return precise(a) == precise(b)
}

// identifySeries gives the series of a table without series IDs new ones, which depend on the values of their
// tags and not on their spelling.
func (p *plan) identifySeries(b *point.Batch) {
	if !slices.ContainsFunc(p.columns, func(c column) bool { return c.isTag && c.parsedAs != "" }) {
		return
	}
	type tag struct {
		column int32
		text   string
	}
	seed := maphash.MakeSeed()
	for i := range p.Series {
		var sum uint64
		for _, v := range b.Values(p.Series[i].Tags) {
			text, _ := p.storedText(b, v) // the points of a bad tag are rejected already
			sum += maphash.Comparable(seed, tag{v.Column, text})
		}
		p.Series[i].ID = int64(sum)
	}
}

// mayHoldTag reports whether the stored rows may have a tag in column i of t, also one that no point of this
// request has.
func (p *plan) mayHoldTag(t *schema.Table, i int) bool {
	c, sent := &t.Columns[i], column{}
	if at := p.sentColumn(i); at >= 0 {
		sent = p.columns[at]
	}
	if c.Role != schema.NoRole || sent.used || c.Generated || hasChangingDefault(c) {
		return c.Role == schema.TagRole || sent.isTag
	}
	// The record says nothing about rows that SQL or release 0.9 has written. That release marked only the tags
	// in other columns than these.
	typ := c.Type.Base()
	if typ.ID == types.Int2 || typ.ID == types.Int4 || typ.ID == types.Int8 {
		return slices.Contains(t.OrderBy, i) || slices.Contains(t.PartitionBy, i) ||
			slices.ContainsFunc(t.Indexes, func(x schema.Index) bool { return slices.Contains(x.Columns(), i) }) ||
			slices.ContainsFunc(t.ForeignKeys, func(k schema.ForeignKey) bool { return slices.Contains(k.Columns, c.ID) })
	}
	return typ.IsString() || typ.ID == types.UUID || typ.ID == types.Inet || typ.ID == types.Enum
}

// sameSeries returns the conditions under which a stored row with a point's key belongs to that point's series.
// t is the target, or a later version of it in which other requests may have recorded more tags.
func (p *plan) sameSeries(t *schema.Table) (conditions []string) {
	if p.key == nil || p.keyHas(point.SeriesColumn) {
		return nil
	}
	comparesTags := p.comparesTags()
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Name != point.SeriesColumn && (!comparesTags || slices.Contains(p.key, i) || !p.mayHoldTag(t, i)) {
			continue
		}
		cast := ""
		if id := c.Type.Base().ID.Elem(); id == types.JSON || id == types.JSONPath { // these have no equality
			cast = "::text"
		}
		conditions = append(conditions, fmt.Sprintf("stored.%[1]s%[2]s IS NOT DISTINCT FROM excluded.%[1]s%[2]s", quote(c.Name), cast))
	}
	return conditions
}
