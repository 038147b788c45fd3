package ddl

import (
	"math"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/value"
)

// guessedOption says that the other options of CREATE TABLE only repeat what Fasti has chosen. With
// it, a dump can name a time column without making its table a time series.
const guessedOption = "time_column_guessed"

// IsTimeSeries reports whether the user has declared t a time series, by create_hypertable or by an
// option about time. Scripts drop the old chunks of all such tables, so the answer in doubt is no.
func IsTimeSeries(t *schema.Table) bool {
	switch {
	case !t.Sliced():
		return false
	case t.TimeChoice == schema.TimeDeclared, t.FixedOrigin, t.Retention != 0, t.TimeUnit != 0, t.OrderSource == schema.OrderFromSegmentBy,
		t.Width != defaultWidth && t.TimeChoice != schema.TimeAndWidthGuessed:
		return true
	case t.TimeChoice == schema.TimeGuessed, t.TimeChoice == schema.TimeAndWidthGuessed:
		return false
	// Earlier releases did not record the choice, but timeColumn never guesses the following.
	case len(t.Key) > 0:
		return !slices.Contains(t.Key, t.Time)
	}
	return t.Columns[t.Time].Type.ID == types.Date
}

// rivalTimeColumn returns another column that the user may take for the time of the rows of t, or "". A
// column of the primary key has rivals only there, because retention could not go by any other.
func rivalTimeColumn(t *schema.Table) string {
	due, isQueue := t.Due()
	ttl, expires := t.TTL()
	for i, c := range t.Columns {
		isKey := slices.Contains(t.Key, i)
		isTime := c.Type.ID == types.Timestamp || c.Type.ID == types.Timestamptz || c.Type.ID == types.Date && isKey
		if isTime && i != t.Time && (isKey || !slices.Contains(t.Key, t.Time)) && (!isQueue || i != due.Column) && (!expires || i != ttl.Column) {
			return c.Name
		}
	}
	return ""
}

// CheckTimeChosen refuses to delete by a time column that Fasti has guessed among several. what names the action.
func CheckTimeChosen(t *schema.Table, what string) error {
	isChosen := t.TimeChoice == schema.TimeDeclared || t.TimeUnit != 0 || t.RollupID() != 0 || t.TimeChoice == schema.TimeUnrecorded && t.FixedOrigin
	if !t.Sliced() || isChosen || rivalTimeColumn(t) == "" {
		return nil
	}
	column := format.Ident(t.Columns[t.Time].Name)
	return sqlerr.New(sqlerr.AmbiguousColumn, "%s requires the option \"time_column\", because table \"%s\" has several times", what, t.Name).
		WithDetail("Rows would be dropped by column %s, and not by %s.", column, format.Ident(rivalTimeColumn(t))).
		WithHint("Confirm that with the option time_column = %s. create_hypertable gives an existing table another time column.", format.String(column))
}

// recordTimeChoice notes who has chosen the time column of t.
func (b *binder) recordTimeChoice(t *schema.Table, declared bool) {
	switch {
	case !t.Sliced():
		t.TimeChoice = schema.TimeUnrecorded
	case declared:
		t.TimeChoice = schema.TimeDeclared
	case t.Width != defaultWidth: // a dump of a partition
		t.TimeChoice = schema.TimeAndWidthGuessed
	default:
		t.TimeChoice = schema.TimeGuessed
	}
}

// maxPartitionWidth bounds the slices of a partition, so that its older rows can be packed while it is being written.
const maxPartitionWidth = 7 * day

// widenSlices makes the slices of a new partition as wide as its range of times, unless its user has said
// anything about them. Every search without the time would otherwise visit 96 slices for each day.
func (b *binder) widenSlices(t, parent *schema.Table) {
	by, bound := parent.Partitioning, t.PartitionOf
	if t.TimeChoice != schema.TimeGuessed || IsTimeSeries(t) || by.Strategy != schema.ByRange || bound.IsDefault || by.Keys[0].Column == 0 ||
		parent.Columns[parent.ColumnByID(by.Keys[0].Column)].Name != t.Columns[t.Time].Name {
		return
	}
	// The ends are in microseconds. MINVALUE and MAXVALUE do not parse, and leave the width at its greatest.
	ends := [2]float64{math.Inf(-1), math.Inf(1)}
	typ := t.Columns[t.Time].Type.Base()
	for i := range ends {
		d, err := value.Parse(typ, strings.Trim(bound.Values[i*len(by.Keys)], "'"), value.Default())
		if err != nil {
			continue
		}
		if ends[i] = float64(d.I); typ.ID == types.Date {
			ends[i] *= float64(day)
		}
	}
	if width := int64(min(ends[1]-ends[0], float64(maxPartitionWidth))); width > t.Width {
		t.Width, t.TimeChoice = width, schema.TimeAndWidthGuessed
	}
}

// declareTimeColumn binds the option time_column of ALTER TABLE, which can only confirm the column
// that t has.
func (b *binder) declareTimeColumn(t *schema.Table, w ast.Option) error {
	v, err := optionValue(w)
	if err != nil {
		return err
	}
	if v == nil || !t.Sliced() || t.Columns[t.Time].Name != resolve.Identifier(v.text) {
		return sqlerr.NotSupported("changing option \"%s\" of an existing table", w.Name).At(w.Pos)
	}
	b.recordTimeChoice(t, true)
	return nil
}
