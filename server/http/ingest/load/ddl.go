package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/protocol/point"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// ddlTables is the number of tables that one transaction creates or alters. A catalog change must
// fit into one etcd request.
const ddlTables = 100

var (
	errTooManyTables = fmt.Errorf("the table is not created, because the database has %d tables", MaxTables)
	errNameTaken     = errors.New("the name belongs to a view, index or other object")
)

// prepareTables creates the tables and columns that the points need, rejects the points that do
// not fit, and returns the plans for the others.
func (l *loader) prepareTables(ctx context.Context, tables []*point.Table) ([]*plan, error) {
	plans := make([]*plan, len(tables))
	for i, t := range tables {
		plans[i] = &plan{Table: t}
		if target := l.findTable(l.view(), plans[i]); target != nil && target.Sliced() {
			var err error
			if plans[i].checkTime, err = l.session.CheckTimes(ctx, target); err != nil {
				return nil, err
			}
		}
	}
	// The login has brought this node's catalog up to date.
	for attempt, pending := 0, l.needDDL(plans); len(pending) > 0; attempt++ {
		if l.isAtomic && slices.ContainsFunc(plans, func(p *plan) bool { return len(p.accepted) < len(p.Points) }) {
			break // nothing will be stored
		}
		if attempt == maxAttempts {
			return nil, errTableChanged
		}
		for group := range slices.Chunk(pending, ddlTables) {
			// Concurrent requests often bring the same new tables, and may have created them by now.
			if err := l.runDDL(ctx, l.needDDL(group), attempt); err != nil {
				return nil, err
			}
		}
		if err := l.db.CatchUp(ctx); err != nil {
			return nil, err
		}
		pending = l.needDDL(pending)
	}
	for _, p := range plans {
		if refused := len(p.Points) - len(p.accepted); refused > 0 {
			l.reject(p.Name, refused, p.refusal)
			l.listRefused(p)
		}
	}
	return slices.DeleteFunc(plans, func(p *plan) bool { return len(p.accepted) == 0 }), nil
}

// listRefused lists the lines of the points that do not fit their table.
func (l *loader) listRefused(p *plan) {
	accepted := p.accepted
	for i := 0; i < len(p.Points) && l.batch.WantsLines(); i++ {
		if len(accepted) > 0 && int(accepted[0]) == i {
			accepted = accepted[1:]
		} else {
			l.batch.ListLine(int(p.Points[i].Line), describe(cmp.Or(p.refusals[i], p.refusal)))
		}
	}
}

// needDDL matches plans with the current catalog, and returns those that need a table, a column or a tagMark.
func (l *loader) needDDL(plans []*plan) (pending []*plan) {
	view := l.view()
	room := MaxTables - len(view.Tables())
	for _, p := range plans {
		target := l.findTable(view, p)
		if target == nil && p.ddlFailure == nil {
			if view.Relation(l.namespace, p.Name) != 0 || view.TableByKeyName(l.namespace, p.Name) != nil {
				p.ddlFailure = errNameTaken
			} else if room--; room < 0 {
				p.ddlFailure = errTooManyTables
			}
		}
		if p.match(l.batch, target); p.missing > 0 || len(p.unmarked) > 0 {
			pending = append(pending, p)
		}
	}
	return pending
}

// runDDL tries once to create what plans need. It sets ddlFailure where that can never succeed.
func (l *loader) runDDL(ctx context.Context, plans []*plan, attempt int) error {
	if len(plans) == 0 {
		return nil
	}
	statements := make([]string, len(plans))
	for i, p := range plans {
		statements[i] = l.ddl(p)
	}
	err := l.session.Exec(ctx, strings.Join(statements, "; "))
	switch {
	case isConflict(err), sqlerr.Code(err) == sqlerr.UndefinedTable, sqlerr.Code(err) == sqlerr.DuplicateTable && attempt < maxAttempts/2:
		return backOff(ctx, attempt)
	case !isPermanent(err):
		return err
	case len(plans) == 1:
		plans[0].ddlFailure = err
		return nil
	}
	if err := l.runDDL(ctx, plans[:len(plans)/2], attempt); err != nil {
		return err
	}
	return l.runDDL(ctx, plans[len(plans)/2:], attempt)
}

// ddl returns the statements that create a plan's table, or its missing columns and marks.
func (l *loader) ddl(p *plan) string {
	var columns []string
	for _, fields := range []bool{false, true} {
		for _, c := range p.columns {
			if c.used && !c.exists && c.isField == fields {
				columns = append(columns, quote(c.name)+" "+types.Of(c.typ).String())
			}
		}
	}
	if p.target != nil {
		var statements []string
		if len(columns) > 0 {
			const add = "ADD COLUMN IF NOT EXISTS "
			statements = append(statements, "ALTER TABLE "+l.qualified(p.Name)+" "+add+strings.Join(columns, ", "+add))
		}
		for _, c := range p.unmarked {
			statements = append(statements, l.markTag(p, c))
		}
		return strings.Join(statements, "; ")
	}
	// A metric has few series compared with a measurement, and there are thousands of metrics. Wider
	// slices keep the number of shards down.
	rest := `PRIMARY KEY (series_id, "time")) WITH (slice = '2 hours')`
	if l.batch.Nanoseconds {
		rest = `time_ns smallint NOT NULL DEFAULT 0, PRIMARY KEY (series_id, "time", time_ns)) WITH (time_column = 'time')`
	}
	table := l.qualified(p.Name) + ` ("time" timestamptz NOT NULL, ` + strings.Join(columns, ", ") + ", series_id bigint NOT NULL, " + rest
	if l.origin == "" {
		return "CREATE TABLE IF NOT EXISTS " + table
	}
	// The comment must not land on the table of a concurrent request.
	return "CREATE TABLE " + table + "; " + l.recordOrigin(p)
}
