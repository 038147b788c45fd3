package migrate

import (
	"context"
	"fmt"
)

// roundedColumns is an aggregate over pg_attribute. It returns a select list that hides the noise
// in sums of floats.
const roundedColumns = `string_agg(format(CASE atttypid WHEN 'float8'::regtype THEN 'to_char(%I, ''9.999999999EEEE'')' ELSE '%I' END, attname), ', ' ORDER BY attnum)`

// comparisonQuery returns a script that tells whether a materialized view equals its query. The
// query runs as in a refresh: as the view's owner, if the current role may become that role.
const comparisonQuery = `SELECT format('%s
		SELECT count(DISTINCT h) = 1 FROM (
			SELECT coalesce(sum(hashtextextended(ROW(%2$s)::text, 0)), 0) FROM %3$s UNION ALL
			SELECT coalesce(sum(hashtextextended(ROW(%2$s)::text, 0)), 0) FROM (%4$s) q %5$s) hashes (h)',
		CASE WHEN pg_has_role(relowner, 'MEMBER') THEN format('SET LOCAL ROLE %s;', relowner::regrole) END,
		rounded, oid::regclass, rtrim(pg_get_viewdef(oid), ';'), '(' || columns || ')')
	FROM pg_class c, LATERAL (SELECT ` + roundedColumns + ` AS rounded, string_agg(quote_ident(attname), ', ' ORDER BY attnum) AS columns
		FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0) a
	WHERE oid = `

// checkMaterializedViews refuses the rows of the materialized views that a refresh would change.
// The target can fill such a view only by refreshing it.
func (m *migration) checkMaterializedViews(ctx context.Context) error {
	if len(m.plan.materialized) == 0 {
		return nil
	}
	if err := m.chooseRefreshSettings(ctx); err != nil {
		return err
	}
	for _, s := range m.plan.steps {
		name := m.plan.materialized[s]
		if name == "" || s.refusal != "" {
			continue
		}
		isCurrent, err := equalsItsQuery(ctx, m.workers[0], name, m.refreshSettings)
		difference := "they differ from the result of its query"
		if refusal := refusalOf(err); refusal != "" {
			difference = "its query fails on the source (" + refusal + ")"
		} else if err != nil {
			return fmt.Errorf("failed to compare %s with its query: %w", s.label, err)
		}
		if !isCurrent {
			m.plan.refuse("stored rows of "+s.label, difference+"; refresh it on the source, or the target will show other rows")
		}
	}
	return nil
}

// chooseRefreshSettings makes both servers run the views' queries as a user's session on the source
// would. A view that groups by day, for example, has other rows in another time zone.
func (m *migration) chooseRefreshSettings(ctx context.Context) error {
	w := m.workers[0]
	zone, err := w.source.value(ctx, "SELECT reset_val FROM pg_settings WHERE name = 'TimeZone'")
	if err != nil {
		return err
	}
	m.refreshSettings = "SET LOCAL search_path = " + m.plan.searchPath + "; SET LOCAL row_security = on;"
	withZone := m.refreshSettings + "SET LOCAL TimeZone = " + literal(zone) + ";"
	if err = w.target.exec(ctx, withZone); err == nil {
		m.refreshSettings = withZone
	} else if refusalOf(err) == "" { // with a zone that the target does not know, both use UTC
		return err
	}
	return nil
}

func equalsItsQuery(ctx context.Context, w *worker, view, settings string) (isEqual bool, err error) {
	err = w.inSavepoint(ctx, func() error {
		script, err := w.source.value(ctx, comparisonQuery+literal(view)+"::regclass")
		if err != nil {
			return err
		}
		results, err := w.source.Exec(ctx, settings+script).ReadAll()
		isEqual = err == nil && string(results[len(results)-1].Rows[0][0]) == "t"
		return err
	})
	return isEqual, err
}
