package migrate

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// The key of batches makes it impossible to commit the same rows of a piece twice.
const createJournal = `CREATE SCHEMA fasti_migration;
CREATE TABLE fasti_migration.steps (key text PRIMARY KEY, label text, refusal text);
CREATE TABLE fasti_migration.batches (relation text, piece_from int8, piece_to int8, first_row int8, row_count int8, checksum int8,
	PRIMARY KEY (relation, piece_from, piece_to, first_row));`

// lockKey is the advisory lock that all target connections of a run share.
const lockKey = "7377304443425352041"

var (
	errTargetBusy  = errors.New("another migration is connected to the target database")
	errOtherSource = errors.New("the target database has an unfinished migration from another source")
)

// The journal records a migration's progress on the target, until the migration is complete.
type journal struct {
	target connection
	// isResumed means that an earlier run has created the journal.
	isResumed bool
	// steps holds the steps that are done or refused, by key.
	steps map[string]step
}

// openJournal checks that the target can take a migration, and reads what earlier runs have done.
// It waits for their connections to end, because a killed run may still have a commit under way.
func openJournal(ctx context.Context, target connection) (*journal, error) {
	rows, err := target.query(ctx, `SELECT to_regclass('fasti.shards') IS NOT NULL, current_setting('is_superuser')`)
	switch {
	case err != nil:
		return nil, err
	case rows[0][0] != "t":
		return nil, errors.New("the target is not Fasti; --from names the source, and --dsn the target")
	case rows[0][1] != "on":
		return nil, errors.New("a migration needs a superuser on the target")
	}
	err = target.exec(ctx, fmt.Sprintf(`SET lock_timeout = '15s'; SELECT pg_advisory_lock(%[1]s); SELECT pg_advisory_lock_shared(%[1]s);
		SELECT pg_advisory_unlock(%[1]s); SET lock_timeout = 0`, lockKey))
	if hasState(err, sqlerr.LockNotAvailable) {
		return nil, errTargetBusy
	} else if err != nil {
		return nil, err
	}
	j := &journal{target: target, steps: map[string]step{}}
	rows, err = target.query(ctx, "SELECT key, label, refusal FROM fasti_migration.steps")
	if hasState(err, sqlerr.UndefinedTable, sqlerr.InvalidSchemaName) {
		return j, checkEmpty(ctx, target)
	}
	j.isResumed = true
	for _, row := range rows {
		j.steps[row[0]] = step{label: row[1], refusal: row[2]}
	}
	return j, err
}

func checkEmpty(ctx context.Context, target connection) error {
	name, err := target.value(ctx, `SELECT format('%I.%I', nspname, relname) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE relkind IN ('r', 'p', 'v', 'm', 'S') AND c.oid >= 16384 AND nspname !~ '^pg_' ORDER BY 1 LIMIT 1`)
	if name != "" {
		return fmt.Errorf("the target database is not empty: it has %s; create a new database for the migration", name)
	}
	return err
}

func recordOf(s *step) string {
	return fmt.Sprintf("INSERT INTO fasti_migration.steps VALUES (%s, %s, %s) ON CONFLICT DO NOTHING;", literal(s.key()), literal(s.label), literal(s.refusal))
}

// create stores the source's identity and the result of the trial, together with further statements.
func (j *journal) create(ctx context.Context, p *plan, further string) error {
	statements := []string{createJournal, further, recordOf(p.identity)}
	for _, s := range p.steps {
		if s.refusal != "" {
			statements = append(statements, recordOf(s))
		}
	}
	return j.target.exec(ctx, strings.Join(statements, ""))
}

// resume checks that the target's objects still match the source, and recalls the trial's result.
func (j *journal) resume(p *plan) error {
	if !j.has(p.identity) {
		return errOtherSource
	}
	planned := map[string]bool{}
	for _, s := range p.steps {
		planned[s.key()] = true
		if j.has(s) {
			s.refusal = j.steps[s.key()].refusal
		}
	}
	for key, s := range j.steps {
		if strings.HasPrefix(key, definitionPrefix) && s.refusal == "" && !planned[key] {
			return fmt.Errorf("the source has changed or dropped %s since the migration began; start again with a new target database", s.label)
		}
	}
	return nil
}

func (j *journal) has(s *step) bool {
	_, ok := j.steps[s.key()]
	return ok
}

// run commits a step together with its record.
func (j *journal) run(ctx context.Context, s *step) error {
	return retryConflicts(func() error { return j.target.exec(ctx, s.sql+"\n;"+recordOf(s)) })
}

// undo reverts a step of an earlier run, so that it runs again in its phase.
func (j *journal) undo(ctx context.Context, s *step) error {
	delete(j.steps, s.key())
	return j.target.exec(ctx, s.undo+";DELETE FROM fasti_migration.steps WHERE key = "+literal(s.key()))
}

func (j *journal) drop(ctx context.Context) error {
	return j.target.exec(ctx, "DROP SCHEMA fasti_migration CASCADE")
}

// retryConflicts repeats a transaction that has certainly been rolled back.
func retryConflicts(transaction func() error) error {
	const maxAttempts = 5
	for attempt := 1; ; attempt++ {
		if err := transaction(); attempt == maxAttempts || !hasState(err, sqlerr.SerializationFailure, sqlerr.DeadlockDetected) {
			return err
		}
	}
}
