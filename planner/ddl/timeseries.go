package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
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
	case t.TimeChoice == schema.TimeDeclared, t.FixedOrigin, t.Retention != 0, t.Width != defaultWidth, t.TimeUnit != 0,
		t.OrderSource == schema.OrderFromSegmentBy:
		return true
	case t.TimeChoice == schema.TimeGuessed:
		return false
	// Earlier releases did not record the choice, but timeColumn never guesses the following.
	case len(t.Key) > 0:
		return !slices.Contains(t.Key, t.Time)
	}
	return t.Columns[t.Time].Type.ID == types.Date
}

// recordTimeChoice notes who has chosen the time column of t.
func (b *binder) recordTimeChoice(t *schema.Table, declared bool) {
	switch {
	case !t.Sliced() || b.Options.Level != 0 && b.Options.Level < cluster.LevelTimeChoice:
		t.TimeChoice = schema.TimeUnrecorded
	case declared:
		t.TimeChoice = schema.TimeDeclared
	default:
		t.TimeChoice = schema.TimeGuessed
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
	return b.RequireLevel(cluster.LevelTimeChoice, "declaring the time column of an existing table")
}
