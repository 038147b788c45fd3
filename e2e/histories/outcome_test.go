package histories

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// outcome is a server's answer to a statement.
type outcome struct {
	// lines are the sorted rows and the command tag.
	lines []string
	// code is an SQLSTATE, or "" after success. A broken connection counts as an internal error.
	code, message string
	// context says where the error arose.
	context string
}

func ask(ctx context.Context, conn *pgconn.PgConn, sql string) (o outcome) {
	results, err := conn.Exec(ctx, sql).ReadAll()
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return outcome{code: refusal.Code, context: refusal.Where, message: strings.Join(strings.Fields(refusal.Message+" "+refusal.Detail), " ")}
	} else if err != nil {
		return outcome{code: "XX000", message: err.Error()}
	}
	for _, result := range results {
		for _, row := range result.Rows {
			for i := range row {
				if row[i] == nil {
					row[i] = []byte("NULL")
				}
			}
			o.lines = append(o.lines, string(bytes.Join(row, []byte("|"))))
		}
		o.lines = append(o.lines, result.CommandTag.String())
	}
	slices.Sort(o.lines)
	return o
}

func (o outcome) failed() bool   { return o.code != "" }
func (o outcome) internal() bool { return strings.HasPrefix(o.code, "XX") }

// beyond describes what o has and other lacks.
func (o outcome) beyond(other outcome) string {
	if o.failed() {
		return o.code + " " + o.message
	}
	lines := slices.Clone(o.lines)
	for _, line := range other.lines {
		if i := slices.Index(lines, line); i >= 0 {
			lines = slices.Delete(lines, i, i+1)
		}
	}
	return fmt.Sprintf("%q", lines)
}

// documented matches the refusals that the manual lists as differences from PostgreSQL. PostgreSQL
// skips such a statement, so that both servers keep the same state.
var documented = regexp.MustCompile(strings.Join([]string{
	// From docs/stored-sql.md.
	`^0A000 .* CASCADE to column`,
	`^0A000 a policy of a permanent table that reads a temporary one`,
	// From docs/compatibility.md.
	`^0A000 writing through view .* which has a subquery`,
	// From docs/tables.md and docs/hypertables.md.
	`^0A000 (drop_chunks|retention) of a table with the unique index`,
	// From docs/retention.md.
	`^42702 (drop_chunks|retention) requires the option`,
	// From docs/rollups.md and docs/security.md.
	`^0A000 .*continuous aggregate.* row level security`,
	`^0A000 row level security on a table that continuous aggregate`,
	`^0A000 invalid continuous aggregate query.*emporary`,
	// From "Functions in indexes" in docs/functions.md.
	`^2BP01 cannot (change|rename or move) function`,
}, "|"))

func (o outcome) documented() bool { return documented.MatchString(o.code + " " + o.message) }
