package migrate

import (
	"context"
	"fmt"
)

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
		c, err := newComparison(ctx, w.source, view, view)
		if err != nil {
			return err
		}
		// The query runs as in a refresh: as the view's owner, if the current role may become that role.
		rows, err := w.source.query(ctx, `SELECT CASE WHEN pg_has_role(relowner, 'MEMBER') THEN format('SET LOCAL ROLE %s;', relowner::regrole) END,
			rtrim(pg_get_viewdef(oid), ';') FROM pg_class WHERE oid = `+literal(view)+"::regclass")
		if err != nil || len(rows) == 0 {
			return err
		}
		script := rows[0][0] + "SELECT bool_and(is_equal) IS NOT FALSE FROM (" + c.query("0", view, "("+rows[0][1]+")") + ") compared"
		results, err := w.source.Exec(ctx, settings+script).ReadAll()
		isEqual = err == nil && string(results[len(results)-1].Rows[0][0]) == "t"
		return err
	})
	return isEqual, err
}
