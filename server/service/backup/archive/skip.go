package archive

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// path returns the name by which --skip-rows identifies the table.
func (t *Table) path() string { return t.Database + "." + t.Schema + "." + t.Name }

// skipRows removes the rows of the tables with the given paths.
func skipRows(tables []Table, paths []string) error {
	for _, path := range paths {
		matches := func(t Table) bool { return t.path() == path }
		i := slices.IndexFunc(tables, matches)
		// Names may contain dots, so two tables can have the same path.
		if i < 0 || slices.ContainsFunc(tables[i+1:], matches) {
			return fmt.Errorf("--skip-rows %q does not name exactly one table; write DATABASE.SCHEMA.TABLE without SQL's quotes", path)
		}
		skipWithPartitions(tables, &tables[i])
	}
	return nil
}

func skipWithPartitions(tables []Table, t *Table) {
	t.Chunks, t.RowsSkipped = nil, true
	for i := range tables {
		if child := &tables[i]; child.Parent != 0 && child.Parent == t.ID && !child.RowsSkipped {
			skipWithPartitions(tables, child)
		}
	}
}

func (t *Table) skippedNote() string {
	return fmt.Sprintf("the rows of %q were left out by --skip-rows; foreign keys to them may not hold", t.path())
}

// describeFailure adds the table to an error. If the table's own values have caused the error, it
// also says how to copy the other tables.
func (t *Table) describeFailure(err error) error {
	refusal, isRefused := errors.AsType[*pgconn.PgError](err)
	inClass := func(class string) bool { return strings.HasPrefix(refusal.Code, class) }
	// The classes are data exception, integrity constraint violation and program limit exceeded.
	if isRefused && slices.ContainsFunc([]string{"22", "23", "54"}, inClass) {
		return fmt.Errorf("table %s: %w; to copy everything else, pass --skip-rows with the name %q", t, err, t.path())
	}
	return fmt.Errorf("table %s: %w", t, err)
}
