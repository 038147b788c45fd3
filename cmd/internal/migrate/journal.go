package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// The key of batches makes it impossible to commit the same rows of a piece twice.
const createJournal = `CREATE SCHEMA fasti_migration;
CREATE TABLE fasti_migration.steps (key text PRIMARY KEY, label text, refusal text, details text);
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
	steps map[string]record
}

// A record is a row of the journal's table steps. Its exported fields are stored as JSON in the column details.
type record struct {
	key, label, refusal string
	// Reversal is nil for a refusal and for a mark of progress.
	Reversal *reversal `json:",omitempty"`
	// Amendment is the digest of the step's amendment.
	Amendment string `json:",omitempty"`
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
	j := &journal{target: target, steps: map[string]record{}}
	rows, err = target.query(ctx, "SELECT key, label, refusal, details FROM fasti_migration.steps")
	if hasState(err, sqlerr.UndefinedColumn) {
		return nil, errors.New("an earlier release of fasti migrate has begun this migration; finish it with that release, or start again in a new database")
	}
	if hasState(err, sqlerr.UndefinedTable, sqlerr.InvalidSchemaName) {
		return j, checkEmpty(ctx, target)
	}
	j.isResumed = true
	for _, row := range rows {
		r := record{key: row[0], label: row[1], refusal: row[2]}
		if row[3] != "" {
			if err := json.Unmarshal([]byte(row[3]), &r); err != nil {
				return nil, fmt.Errorf("fasti_migration.steps has invalid details for %s: %w", r.label, err)
			}
		}
		j.steps[r.key] = r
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

// recordOf returns the statement that stores a refusal or a mark of progress.
func recordOf(s *step) string {
	return record{key: s.key(), label: s.label, refusal: s.refusal}.upsert()
}

func (r record) upsert() string {
	details, _ := json.Marshal(r) // it has only strings and booleans
	return fmt.Sprintf("INSERT INTO fasti_migration.steps VALUES (%s, %s, %s, %s) ON CONFLICT (key) DO UPDATE SET details = excluded.details;",
		literal(r.key), literal(r.label), literal(r.refusal), literal(string(details)))
}

// create stores the source's identity and the result of the trial, together with further statements.
func (j *journal) create(ctx context.Context, p *plan, further string) error {
	statements := []string{createJournal, further, recordOf(p.identity)}
	for _, s := range p.steps {
		if s.refusal != "" {
			statements = append(statements, recordOf(s))
		}
	}
	for _, s := range p.marks {
		statements = append(statements, recordOf(s))
	}
	return j.target.exec(ctx, strings.Join(statements, ""))
}

// resume recalls the trial's result, and checks that the target can be brought to the plan.
func (j *journal) resume(p *plan) error {
	for _, s := range p.steps {
		if j.has(s) {
			s.refusal = j.steps[s.key()].refusal
		}
	}
	_, err := j.outdated(p)
	return err
}

// refresh stores the current reversals of the steps that are done, because an object can gain dependencies.
func (j *journal) refresh(ctx context.Context, p *plan) error {
	for _, s := range p.steps {
		if r, ok := j.steps[s.key()]; ok && r.refusal == "" && !reflect.DeepEqual(r.Reversal, s.reversal()) {
			r.Reversal = s.reversal()
			if err := j.commit(ctx, j.forget(r.key), r); err != nil {
				return err
			}
		}
	}
	return j.mark(ctx, p.marks...)
}

func (j *journal) has(s *step) bool {
	_, ok := j.steps[s.key()]
	return ok
}

// run commits a step together with its record.
func (j *journal) run(ctx context.Context, s *step) error { return j.commit(ctx, s.sql, s.done()) }

// amend brings the object of an earlier run up to date.
func (j *journal) amend(ctx context.Context, s *step) error {
	if s.amendment == "" || j.steps[s.key()].Amendment == digest(s.amendment) {
		return nil
	}
	return j.commit(ctx, s.amendment, s.done())
}

func (s *step) done() record {
	return record{key: s.key(), label: s.label, Reversal: s.reversal(), Amendment: digest(s.amendment)}
}

// mark stores records that stand for no object.
func (j *journal) mark(ctx context.Context, marks ...*step) error {
	for _, s := range marks {
		if !j.has(s) {
			if err := j.commit(ctx, "", record{key: s.key(), label: s.label}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (j *journal) commit(ctx context.Context, sql string, r record) error {
	err := retryConflicts(func() error { return j.target.exec(ctx, sql+"\n;"+r.upsert()) })
	if err == nil {
		j.steps[r.key] = r
	}
	return err
}

// forget removes a record from memory, and returns the statement that deletes it. The caller must
// commit that statement, or stop using the journal.
func (j *journal) forget(key string) string {
	delete(j.steps, key)
	return "DELETE FROM fasti_migration.steps WHERE key = " + literal(key) + ";"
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
