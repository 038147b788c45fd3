package load

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/protocol/point"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Points that differ in a tag must not share a row. A series ID ensures that. In a user's table without one, the
// upsert compares the tags' columns instead. So it has to know those columns, also when a request omits them, and
// each stored value has to stand for only one tag.

// tagMark ends the comment of a column that has been given a tag, if its type does not suggest that. Like a table's
// origin, it survives dumps and backups.
const tagMark = "[tag]"

// errOtherSeries rejects a point that would overwrite one of another series.
var errOtherSeries = sqlerr.New(sqlerr.CheckViolation, "a point with other tags has the same key and time; add those tags to the table's key")

// comparesTags reports whether only the tags' own columns tell the series of a row that a point finds.
func (p *plan) comparesTags() bool {
	return p.key != nil && p.target.Column(point.SeriesColumn) < 0
}

// mayBeTag reports whether a column of a user's table may hold a tag. Besides a marked column, any that takes
// strings counts, and one of integers that identifies something.
func mayBeTag(t *schema.Table, i int) bool {
	c := &t.Columns[i]
	switch typ := c.Type.Base(); {
	case strings.Contains(c.Comment, tagMark):
		return true
	case c.Generated || hasChangingDefault(c):
		return false
	case typ.ID == types.Int2 || typ.ID == types.Int4 || typ.ID == types.Int8:
		return slices.Contains(t.OrderBy, i) || slices.Contains(t.PartitionBy, i) ||
			slices.ContainsFunc(t.Indexes, func(x schema.Index) bool { return slices.Contains(x.Columns(), i) }) ||
			slices.ContainsFunc(t.ForeignKeys, func(k schema.ForeignKey) bool { return slices.Contains(k.Columns, c.ID) })
	default:
		return typ.IsString() || typ.ID == types.UUID || typ.ID == types.Inet || typ.ID == types.Enum
	}
}

// needsMark reports whether a later request could not tell that the i-th column of the target holds a tag.
func (p *plan) needsMark(i int) bool {
	return p.comparesTags() && !slices.Contains(p.key, i) && !p.isBuiltin(i) && !p.target.Columns[i].Generated && !mayBeTag(p.target, i)
}

// markTag returns the statement that adds tagMark to a column.
func (l *loader) markTag(p *plan, c column) string {
	comment := strings.TrimLeft(p.target.Columns[c.ordinal].Comment+" "+tagMark, " ")
	return "COMMENT ON COLUMN " + l.qualified(p.Name) + "." + quote(c.name) + " IS " + literal(comment)
}

// checkTags returns why the rows of a series could be mistaken for those of another.
func (p *plan) checkTags(b *point.Batch, tags []point.Value) error {
	for _, v := range tags {
		c := &p.columns[v.Column]
		if !c.exists {
			continue
		}
		if p.ddlFailure != nil && p.needsMark(c.ordinal) {
			return fmt.Errorf("the tag %q must be in the table's key, or have %s in its column's comment: %w", c.name, tagMark, describe(p.ddlFailure))
		}
		if typ := p.target.Columns[c.ordinal].Type.Base(); typ.ID != types.Text {
			tag := string(b.Text(v))
			stored, err := storedTag(typ, tag)
			if err != nil {
				return err
			}
			if stored != tag {
				return fmt.Errorf("the tag %s=%.100q would be stored as %.100q, and so be merged with that series; send it in that form", c.name, tag, stored)
			}
		}
	}
	return nil
}

// storedTag returns the one spelling that stands for the value to which a column converts a tag.
func storedTag(typ types.Type, tag string) (string, error) {
	settings := value.Default()
	d, err := value.Parse(typ, tag, settings)
	switch {
	case err != nil:
		return "", err
	case typ.ID == types.Bool && d.I != 0:
		return "true", nil
	case typ.ID == types.Bool:
		return "false", nil
	case typ.ID == types.Bpchar:
		return strings.TrimRight(d.S, " "), nil
	}
	return value.Text(typ, d, settings), nil
}

// seriesColumns returns the names of the columns in which a row of another series may differ although its key is equal.
// t is the target, or a later version of it, in which other requests may have added or marked tags.
func (p *plan) seriesColumns(t *schema.Table) (names []string) {
	switch {
	case p.key == nil || p.keyHas(point.SeriesColumn):
		return nil
	case !p.comparesTags():
		return []string{point.SeriesColumn}
	}
	for i := range t.Columns {
		c, sent := &t.Columns[i], column{}
		if at := slices.Index(p.Columns, c.Name); at >= 0 {
			sent = p.columns[at]
		}
		switch {
		case i < len(p.target.Columns) && p.isBuiltin(i):
		case slices.Contains(p.key, i):
			// Such a key may take two spellings for equal, like the numbers 1.0 and 1.00.
			if sent.isTag && sent.parsedAs != "" {
				names = append(names, c.Name)
			}
		// The stored row may have a tag that no point of this request has.
		case sent.isTag, !sent.isField && mayBeTag(t, i), strings.Contains(c.Comment, tagMark):
			names = append(names, c.Name)
		}
	}
	return names
}
