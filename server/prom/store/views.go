package store

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/protocol/point"
	"github.com/dejaq/fasti/server/session"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/value/json"
)

// Each metric has an ordinary view, so that tools list it, and users can grant it and build on it.
// The views are derived from the series, and a failure to create them never fails a write.

const (
	// defaultMaxViews is the number of views in a database at which no more are created, unless
	// prometheus.max_views is set. Without a limit, a sender that puts IDs into the names of its
	// metrics would fill the catalog, whose size adds to the time of every DDL statement.
	defaultMaxViews = 10_000
	// maxLabelColumns bounds the labels of a view, and maxLabelName the bytes of their names.
	maxLabelColumns, maxLabelName = 250, 62
	// scriptBytes bounds the DDL of one catalog change, which must fit into an etcd request.
	scriptBytes, minViewBytes = 96 << 10, 300
	// A request with at most promptSeries new series creates their views before it is answered.
	promptSeries  = 100
	promptTimeout = 5 * time.Second
	// fixedColumns counts the columns before the labels.
	fixedColumns = 3
)

// mayCreateViews reports whether the schema of the views is usable. A user's schema with tables is
// not, because the other write routes may need the names of metrics for tables there.
func (s *Store) mayCreateViews(db *database) bool {
	view := s.opts.Engine.Catalog.View().In(db.id)
	namespace, samples := view.Object(schema.NamespaceObject, "", viewSchema), view.Table(tableSchema, "samples")
	ok := namespace != nil && samples != nil
	if ok {
		have, _ := privilege.Rights(view, cmp.Or(samples.Owner, schema.BootstrapRole), privilege.Object(namespace))
		ok = have&schema.Create != 0 &&
			(HasCreated(view, viewSchema) || !slices.ContainsFunc(view.Tables(), func(t *schema.Table) bool { return t.Namespace == viewSchema }))
	}
	if wasBlocked := db.views.isBlocked.Swap(!ok); !ok && !wasBlocked {
		s.opts.Logger.Warn("failed to create the views of metrics: the schema metrics is missing, has other tables, or does not grant CREATE")
	}
	return ok
}

// announceSeries follows the commit of count new series with consecutive IDs.
func (s *Store) announceSeries(ctx context.Context, db *database, first, count int64) {
	db.views.markPending(first)
	if count <= promptSeries && s.mayCreateViews(db) && db.views.allowPrompt(time.Now()) {
		ctx, cancel := context.WithTimeout(ctx, promptTimeout)
		defer cancel()
		_ = s.updateViews(ctx, db, first) // MaintainViews tries again and logs the failure
	}
}

func (s *Store) maintainViews(ctx context.Context, db *database) error {
	if !s.mayCreateViews(db) {
		return nil
	}
	// Only a catalog change can raise the limit or drop views.
	if db.views.shouldCheckRoom(s.opts.Engine.Catalog.View().Rev()) {
		err := s.asOwner(ctx, db, func(ctx context.Context, conn *session.Direct) error {
			room, err := roomForViews(ctx, conn)
			if room > 0 {
				db.views.retrySkipped()
			}
			return err
		})
		if err != nil {
			db.views.retrySkipped()
			return err
		}
	}
	from, isDue := db.views.takePending(time.Now())
	if !isDue {
		return nil
	}
	err := s.updateViews(ctx, db, from)
	if err != nil {
		db.views.markPending(from)
	}
	return err
}

// metricView is the view that a metric should have.
type metricView struct {
	metric string
	// labels are in the order of their columns. The first stored ones exist already.
	labels  []string
	stored  int
	exists  bool
	options []string
	// text is the query of the view that exists.
	text string
}

// updateViews creates the views and columns for the series with an ID of at least from.
func (s *Store) updateViews(ctx context.Context, db *database, from int64) error {
	return s.asOwner(ctx, db, func(ctx context.Context, conn *session.Direct) error {
		views, skipped, err := planViews(ctx, conn, from)
		if err != nil {
			return err
		}
		if skipped != "" && db.views.markSkipped(time.Now()) {
			s.opts.Logger.Warn("failed to create the views of new metrics, because the database has reached its limit of views; "+
				"raise prometheus.max_views with ALTER DATABASE", slog.String("metric", point.Shorten(skipped)), slog.Uint64("database", uint64(db.id)))
		}
		var script []string
		for _, metric := range slices.Sorted(maps.Keys(views)) {
			if v := views[metric]; v != nil && (!v.exists || len(v.labels) > v.stored && v.isUnedited()) {
				script = append(script, v.definition())
			}
		}
		if err = s.defineViews(ctx, conn, script); err == nil && len(script) > 0 {
			db.views.countUpdate(time.Now())
		}
		return err
	})
}

// roomForViews returns how many more views the database may get.
func roomForViews(ctx context.Context, conn *session.Direct) (int64, error) {
	rows, err := conn.Rows(ctx, "SELECT coalesce(pg_catalog.current_setting('prometheus.max_views', true)::int4, $1::int8)", vector.IntDatum(defaultMaxViews))
	if err != nil {
		return 0, fmt.Errorf("prometheus.max_views: %w", err)
	}
	return rows[0][0].I - int64(len(conn.View().Objects(schema.ViewObject))), nil
}

// planViews returns the views by metric. A view is nil if its name belongs to something else.
// skipped is one of the metrics for which the limit leaves no room, if there are any.
func planViews(ctx context.Context, conn *session.Direct, from int64) (views map[string]*metricView, skipped string, err error) {
	current, views := conn.View(), map[string]*metricView{}
	room, err := roomForViews(ctx, conn)
	if err != nil {
		return nil, "", err
	}
	const query = "SELECT labels FROM prometheus.series WHERE id >= $1::int8"
	err = (&Reader{conn: conn}).scan(ctx, query, []vector.Datum{vector.IntDatum(from)}, func(c []*vector.Vector, row int) error {
		labels := Labels(c[0].Bytes(row))
		metric := labels.Get([]byte(sample.NameLabel))
		v, isPlanned := views[string(metric)]
		if !isPlanned {
			if v = findView(current, string(metric)); v != nil && !v.exists {
				if room--; room < 0 {
					skipped = v.metric
					return nil
				}
			}
			views[string(metric)] = v
		}
		for name := range labels.All() {
			if v != nil && len(v.labels) < maxLabelColumns && len(name) <= maxLabelName &&
				string(name) != sample.NameLabel && !slices.Contains(v.labels, string(name)) {
				v.labels = append(v.labels, string(name))
			}
		}
		return nil
	})
	return views, skipped, err
}

func findView(current *catalog.View, metric string) *metricView {
	v, name := &metricView{metric: metric}, point.Shorten(metric)
	if current.Relation(viewSchema, name) == 0 {
		return v
	}
	o := current.Object(schema.ViewObject, viewSchema, name)
	if o == nil || len(o.View.Columns) < fixedColumns {
		return nil
	}
	for _, c := range o.View.Columns[fixedColumns:] {
		if isReserved(c.Name) {
			c.Name = strings.TrimSuffix(c.Name, "_")
		}
		v.labels = append(v.labels, c.Name)
	}
	v.exists, v.stored, v.options, v.text = true, len(v.labels), o.View.Options, o.View.Text
	return v
}

// isReserved reports whether the column of a label gets an underscore appended.
func isReserved(label string) bool {
	return slices.Contains([]string{"time", "value", "series_id"}, strings.TrimRight(label, "_"))
}

// isUnedited reports whether the stored text of a view is still the generated one. Replacing a view
// that a user has edited could remove a condition that hides rows.
func (v *metricView) isUnedited() bool {
	original := metricView{metric: v.metric, labels: v.labels[:v.stored]}
	generated, err := parse.Parse(original.query(), parse.Options{})
	existing, storedErr := parse.Parse(v.text, parse.Options{})
	// A dump adds parentheses.
	plain := strings.NewReplacer("(", "", ")", "")
	return err == nil && storedErr == nil && plain.Replace(format.Stmt(generated[0].AST)) == plain.Replace(format.Stmt(existing[0].AST))
}

// query spells out everything that the planner adds to the stored text of a view. It is part of the
// layout: views that were generated with another text get no new columns.
func (v *metricView) query() string {
	escape := strings.NewReplacer(`\`, `\\`, "'", "''").Replace
	var sql strings.Builder
	sql.WriteString(`SELECT p."time", p.value, p.series_id`)
	for _, label := range v.labels {
		column := label
		if isReserved(label) {
			column += "_"
		}
		fmt.Fprintf(&sql, ", s.labels ->> E'%s'::text AS %s", escape(label), format.Ident(column))
	}
	having := fmt.Sprintf("{%q: %s}", sample.NameLabel, json.AppendQuoted(nil, []byte(v.metric)))
	fmt.Fprintf(&sql, " FROM prometheus.samples p JOIN prometheus.series s ON s.id = p.series_id WHERE s.labels @> E'%s'::jsonb AND p.value IS NOT NULL", escape(having))
	return sql.String()
}

func (v *metricView) definition() string {
	options := v.options // replacing a view would reset security_invoker, for example
	if !hasBarrierOption(options) {
		options = append(slices.Clone(options), barrierOption+"=true")
	}
	head := "CREATE OR REPLACE VIEW " + viewSchema + "." + format.Ident(point.Shorten(v.metric)) + " WITH (" + strings.Join(options, ", ") + ")"
	slices.Sort(v.labels[v.stored:])
	return head + " AS " + v.query() + ";"
}

// defineViews runs definitions in as few transactions as the size of a catalog change allows.
func (s *Store) defineViews(ctx context.Context, conn *session.Direct, script []string) error {
	first, size := 0, 0
	for i, definition := range script {
		// Even a short ALTER VIEW stores the whole view.
		if size += max(len(definition), minViewBytes); size > scriptBytes || i == len(script)-1 {
			if err := s.defineTogether(ctx, conn, script[first:i+1]); err != nil {
				return err
			}
			first, size = i+1, 0
		}
	}
	return nil
}

// defineTogether runs definitions in one transaction, and leaves out those whose name is taken.
func (s *Store) defineTogether(ctx context.Context, conn *session.Direct, script []string) error {
	err := conn.Exec(ctx, strings.Join(script, ""))
	switch code := sqlerr.Code(err); {
	case !slices.Contains([]string{sqlerr.DuplicateTable, sqlerr.DuplicateObject, sqlerr.WrongObjectType, sqlerr.InsufficientPrivilege, sqlerr.ProgramLimitExceeded}, code):
		return err
	case len(script) == 1:
		s.opts.Logger.Warn("failed to create the view of a metric", slog.Any("error", err))
		return nil
	}
	if err := s.defineTogether(ctx, conn, script[:len(script)/2]); err != nil {
		return err
	}
	return s.defineTogether(ctx, conn, script[len(script)/2:])
}
