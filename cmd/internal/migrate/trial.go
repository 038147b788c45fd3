package migrate

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// sampleRows is how many rows of a table the trial stores, and sampleBytes bounds them.
const sampleRows, sampleBytes = 20, 1 << 20

// try runs the steps in a transaction that it rolls back, and notes which ones the target refuses.
//
// The target looks at the body of a function only when it runs. So the trial also stores a few rows in
// each table whose constraints or generated columns call a function of the source.
func (m *migration) try(ctx context.Context) error {
	target := m.workers[0].target
	if err := target.exec(ctx, "BEGIN"); err != nil {
		return err
	}
	hasTriedTables := false
	for _, s := range m.plan.steps {
		if s.phase != beforeRows && !hasTriedTables { // all that a function may name exists by now
			if err := m.tryTables(ctx); err != nil {
				return err
			}
			hasTriedTables = true
		}
		if s.inheritRefusal(); s.refusal != "" {
			continue
		}
		err := target.attempt(ctx, s.sql)
		if s.refusal = refusalOf(err); s.refusal == "" && err != nil {
			return fmt.Errorf("failed to try %s: %w", s.label, err)
		}
	}
	if !hasTriedTables {
		if err := m.tryTables(ctx); err != nil {
			return err
		}
	}
	return target.exec(ctx, "ROLLBACK")
}

// callsFunction reports whether the step needs a function of the source, also through a domain. It passes
// over functions that take advisory locks, because those can wait for others and outlast the rollback.
func (s *step) callsFunction() bool {
	return slices.ContainsFunc(s.needs, func(x *step) bool {
		return x.isFunction && !strings.Contains(x.sql, "_advisory_") || x.isDomain && x.callsFunction()
	})
}

func (m *migration) tryTables(ctx context.Context) (err error) {
	for _, t := range m.plan.tables {
		if t.step.refusal == "" && t.step.callsFunction() {
			if t.step.refusal, err = m.tryRows(ctx, t); err != nil {
				return fmt.Errorf("failed to try the rows of %s: %w", t.name, err)
			}
		}
	}
	return nil
}

// tryRows stores the first rows of a table and takes them back. It returns a refusal if that needs
// something that the target lacks. Other objections may be due to the rows that are missing.
func (m *migration) tryRows(ctx context.Context, t *table) (refusal string, err error) {
	w := m.workers[0]
	var rows []byte
	err = w.inSavepoint(ctx, func() error {
		return w.source.eachRow(ctx, fmt.Sprintf("SELECT %s%s LIMIT %d", t.columns, t.rowsIn(span{noStart, noEnd}), sampleRows), func(line []byte) error {
			if len(rows) < sampleBytes {
				rows = append(rows, line...)
			}
			return nil
		})
	})
	if err != nil || len(rows) == 0 {
		return "", err
	}
	if err := w.target.exec(ctx, "SAVEPOINT sample;"+ignoreForeignKeys); err != nil {
		return "", err
	}
	if _, err := w.target.CopyFrom(ctx, bytes.NewReader(rows), t.copyStatement()); hasState(err, "0A", "3F", "42") {
		refusal = "a function that it calls fails: " + cmp.Or(refusalOf(err), err.Error())
	}
	return refusal, w.target.exec(ctx, "ROLLBACK TO sample; RELEASE sample")
}
