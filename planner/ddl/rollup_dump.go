package ddl

import (
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// RollupOptions returns the options, as name=value, that create the continuous aggregate o with its
// table rows again.
func RollupOptions(o *schema.Object, rows, source *schema.Table) []string {
	list := []string{"timescaledb.continuous=true"}
	if o.Rollup().MaterializedOnly {
		list = append(list, "timescaledb.materialized_only=true")
	}
	for _, option := range TableOptions(rows) {
		if name, _, _ := strings.Cut(option, "="); optionNamed(name).ofRollups {
			list = append(list, option)
		}
	}
	if rows.History == 0 && source.History != 0 {
		list = append(list, "gc_ttl=0") // Otherwise the copy would inherit the source's.
	}
	return list
}

// dumpedRollup returns the continuous aggregate that CREATE VIEW stands for, or nil for an ordinary
// view. The catalogs list a continuous aggregate as a view, so that is how pg_dump writes it.
func dumpedRollup(s *ast.CreateView) *ast.CreateMaterializedView {
	m := &ast.CreateMaterializedView{Pos: s.Pos, Name: s.Name, Replace: s.Replace, Cols: s.Cols, Options: s.Options, Query: s.Query, Source: s.Source}
	if s.Temp || s.Recursive || s.Check != "" || !isContinuous(m) {
		return nil
	}
	return m
}
