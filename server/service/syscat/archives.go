package syscat

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/server/service/slicearchive/shelf"
)

// Archives is the part of slicearchive.Service that the views use.
type Archives interface {
	// States returns the folder of each table, and the reason why its slices wait. Either may be "".
	States(ctx context.Context, tables []*schema.Table) (folders, failures []string, _ error)
	// Files lists the files of a table whose rows have been dropped.
	Files(ctx context.Context, t *schema.Table) ([]shelf.File, error)
}

func archiveViews() []fastiTable {
	return []fastiTable{
		{name{catalog.Fasti, "archives"}, (*Reader).archiveRows, "table_schema text, table_name text, place text, folder text, error text"},
		{
			name{catalog.Fasti, "archived_files"},
			(*Reader).archivedFileRows,
			"table_schema text, table_name text, first_time timestamptz, last_time timestamptz, rows int8, bytes int8, file text",
		},
	}
}

// archivedTables returns the tables with an archive. Only superusers see any, because the views show the
// server's paths, and count rows regardless of row security.
func (r *Reader) archivedTables() (tables []*schema.Table) {
	if me := r.roleNamed(r.q.Session.User); r.Archives == nil || !me.ok() || !me.bool("rolsuper") {
		return nil
	}
	for _, t := range r.view.Tables() {
		if t.Archive != "" {
			tables = append(tables, t)
		}
	}
	return tables
}

func (r *Reader) archiveRows(schema.Timestamp) (rows [][]vector.Datum, _ error) {
	tables := r.archivedTables()
	if len(tables) == 0 {
		return nil, nil
	}
	folders, failures, err := r.Archives.States(r.q.Go, tables)
	for i := range folders {
		t := tables[i]
		rows = append(rows, []vector.Datum{
			text(t.Namespace), text(t.Name), text(t.Archive), orNull(folders[i] == "", text(folders[i])), orNull(failures[i] == "", text(failures[i])),
		})
	}
	return rows, err
}

func (r *Reader) archivedFileRows(schema.Timestamp) (rows [][]vector.Datum, _ error) {
	for _, t := range r.archivedTables() {
		files, err := r.Archives.Files(r.q.Go, t)
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			rows = append(rows, []vector.Datum{
				text(t.Namespace), text(t.Name), archivedTime(f.First), archivedTime(f.Last), number(f.Rows), number(f.Bytes), text(f.Name),
			})
		}
	}
	return rows, nil
}

// archivedTime converts µs since 1970, or one of the infinities.
func archivedTime(us int64) vector.Datum {
	if us == vector.TimeInfinity || us == vector.TimeNegInfinity {
		return vector.IntDatum(us)
	}
	return vector.IntDatum(us - vector.EpochUnixMicro)
}

// readsArchive reports whether a view calls read_parquet, itself or through what it depends on and is not in seen.
func (r *Reader) readsArchive(id schema.ObjectID, seen map[schema.ObjectID]bool) bool {
	o := r.view.ObjectByID(id)
	if t := r.view.TableByID(schema.TableID(id)); t != nil && t.Materialized != nil {
		o = bind.AsView(t)
	}
	if o == nil || seen[id] {
		return false
	}
	if seen[id] = true; o.View != nil {
		if uses, err := (bind.Analyzer{Options: r.storedOptions()}).Analyze(stored.OfView(o)); err == nil && uses.ReadsArchive {
			return true
		}
	}
	return slices.ContainsFunc(o.Depends, func(d schema.Dependency) bool { return r.readsArchive(d.ID, seen) })
}
