package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/protocol/point"
	"github.com/dejaq/fasti/server/session"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// This file repairs the views of metrics that exist. An earlier release has created them without
// security_barrier, and they come back that way from its backups and dumps. And a view follows its
// tables when a user renames them, so it would go on showing the old samples beside new tables.

// barrierOption keeps a reader's conditions from seeing the samples of other metrics.
const barrierOption = "security_barrier"

// repairViews looks at the views of all databases after each change of the catalog. It does not wait
// for a write, because the views are read without one.
func (s *Store) repairViews(ctx context.Context) (err error) {
	all := s.opts.Engine.Catalog.View()
	if all.TablesRev() == s.repairedAt {
		return nil
	}
	reported := map[schema.ObjectID]bool{}
	for _, named := range all.Objects(schema.DatabaseObject) {
		if named.Options.RefusesConnections {
			continue // allowing them again is a change of the catalog
		}
		view := all.In(named.ID)
		// Each view is repaired by its owner, who need not own the tables.
		scripts := map[schema.ObjectID][]string{}
		for _, o := range view.Objects(schema.ViewObject) {
			statement, staysOutdated := planRepair(view, o)
			if staysOutdated {
				if reported[o.ID] = true; !s.reportedViews[o.ID] {
					s.opts.Logger.Warn("the edited view of a metric reads tables that get no new samples; replace it, or drop it",
						slog.String("view", o.Name), slog.String("database", named.Name))
				}
			}
			if owner := cmp.Or(o.Owner, schema.BootstrapRole); statement != "" {
				scripts[owner] = append(scripts[owner], statement)
			}
		}
		for owner, script := range scripts {
			if role := view.ObjectByID(owner); role != nil {
				err = errors.Join(err, s.inBackground(ctx, role.Name, named.Name, func(ctx context.Context, conn *session.Direct) error {
					return s.defineViews(ctx, conn, script)
				}))
			}
		}
	}
	if s.reportedViews = reported; err == nil {
		s.repairedAt = all.TablesRev()
	}
	return err
}

// planRepair returns the statement that repairs a view, or "". staysOutdated means that the view
// reads old tables, and that replacing it would undo the changes of a user.
func planRepair(view *catalog.View, o *schema.Object) (statement string, staysOutdated bool) {
	// These tests are cheap, and pass for hardly any view that was not generated.
	if len(o.View.Refs) < 2 || o.View.Rollup != nil || schema.TemporaryNamespace(o.Namespace) || !strings.Contains(o.View.Text, "s.id = p.series_id") {
		return "", false
	}
	isOutdated := o.Namespace == viewSchema && readsOldTables(view, o)
	if !isOutdated && hasBarrierOption(o.View.Options) {
		return "", false
	}
	metric := metricOf(o.View.Text)
	if metric == "" {
		return "", false
	}
	if isOutdated && o.Name == point.Shorten(metric) {
		if v := findView(view, metric); v != nil && v.isUnedited() {
			return v.definition(), false
		}
	}
	if !hasBarrierOption(o.View.Options) {
		statement = "ALTER VIEW " + format.Ident(o.Namespace) + "." + format.Ident(o.Name) + " SET (" + barrierOption + " = true);"
	}
	return statement, isOutdated
}

// hasBarrierOption is also true if a user has turned the barrier off.
func hasBarrierOption(options []string) bool {
	return slices.ContainsFunc(options, func(option string) bool { return strings.HasPrefix(option, barrierOption) })
}

// readsOldTables reports whether the endpoint has tables, and a view does not read both of them.
func readsOldTables(view *catalog.View, o *schema.Object) bool {
	samples, series := view.Table(tableSchema, "samples"), view.Table(tableSchema, "series")
	reads := func(t *schema.Table) bool {
		return slices.ContainsFunc(o.View.Refs, func(ref schema.ViewRef) bool { return ref.ID == schema.ObjectID(t.ID) })
	}
	return samples != nil && series != nil && (!reads(samples) || !reads(series))
}

// metricOf returns the metric that the query of a generated view selects, or "".
func metricOf(query string) string {
	for _, token := range lex.Open(query).Toks {
		var having map[string]string
		if token.Kind == lex.String && json.Unmarshal([]byte(token.Text), &having) == nil && having[sample.NameLabel] != "" {
			return having[sample.NameLabel]
		}
	}
	return ""
}
