package ddl

import (
	"strings"
	"unicode"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// maxPlaceBytes bounds the option archive.
const maxPlaceBytes = 800

// CheckArchivable returns an error unless t can have an archive.
func CheckArchivable(t *schema.Table) error {
	switch {
	case t.RollupID() != 0 || t.Materialized != nil:
		return sqlerr.NotSupported("an archive of a materialized view")
	case t.Temporary != 0 || t.Partitioning != nil || t.PartitionOf != nil || HasTimeFunction(t):
		return sqlerr.NotSupported("an archive of a temporary table, of declarative partitions or with a time partitioning function")
	case !t.Sliced():
		return sqlerr.New(sqlerr.InvalidParameterValue, "an archive requires a time column, and \"%s\" has none", t.Name)
	}
	return nil
}

// archive applies the option that dumps write. Any owner may set it, because the option alone only keeps
// slices from being dropped: nothing opens the place until a superuser has called archive_slices.
func (b *binder) archive(t *schema.Table, v *option) error {
	if err := b.RequireLevel(cluster.LevelArchives, "an archive"); err != nil {
		return err
	}
	if v.text == "" || len(v.text) > maxPlaceBytes || strings.ContainsFunc(v.text, unicode.IsControl) {
		return sqlerr.New(sqlerr.InvalidParameterValue, "invalid value for option \"archive\"").WithHint("Call fasti.archive_slices.").At(v.pos)
	}
	t.Archive = v.text
	return CheckArchivable(t)
}

// archiveSlices binds the part of archive_slices that changes the catalog. The session claims the place first.
func (b *binder) archiveSlices(c *Call) (*bound.Statement, error) {
	t, err := b.ownTable(c, "relation")
	if err != nil {
		return nil, err
	}
	change := bound.NewChange(b.View())
	if err := b.archive(change.Table(t), c.option("place")); err != nil {
		return nil, err
	}
	return c.answer(change, vector.NullDatum), nil
}
