package logical

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// ArchiveOf returns the Table of a virtual Scan that reads the archive of t in a folder. It has no keys, slices or
// constraints, because no rule may rely on them for old rows. Only a column's role tells which one is the time.
func ArchiveOf(t *schema.Table, folder string) *schema.Table {
	archive := &schema.Table{
		ID: t.ID, Namespace: t.Namespace, Name: t.Name, Owner: t.Owner, RowSecurity: t.RowSecurity, Archive: folder, Time: -1, TimeUnit: t.TimeUnit,
	}
	for _, c := range t.Columns {
		archive.Columns = append(archive.Columns, schema.Column{ID: c.ID, Name: c.Name, Type: c.Type, Collation: c.Collation, Conversions: c.Conversions, ArchiveKey: c.ArchiveKey})
	}
	archive.Columns[t.Time].Role = schema.TimeRole
	return archive
}

// ReadsArchive reports whether the Table of n is a result of ArchiveOf.
func (n *Scan) ReadsArchive() bool { return n.Virtual && n.Table.Archive != "" }

// WithArchivedTime returns a copy of such a scan whose Table has its Time.
func (n *Scan) WithArchivedTime() *Scan {
	timed := *n
	timed.Table = new(*n.Table)
	timed.Table.Time = slices.IndexFunc(n.Table.Columns, func(c schema.Column) bool { return c.Role == schema.TimeRole })
	return &timed
}
