package migrate

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dejaq/fasti/cmd/internal/connstring"
)

// Options describes a migration.
type Options struct {
	// Source is a connection string, because pg_dump needs it too.
	Source string
	Target *pgconn.Config
	// PgDump is the name or the path of that program.
	PgDump string
	// Check only reports what would not move.
	Check           bool
	SkipUnsupported bool
	// Follow copies the source and then applies its changes until the context ends. Finish completes
	// such a migration, Verify compares all its rows again, and Abort removes its traces on the source.
	Follow, Finish, Verify, Abort bool
	// FreezeBuckets keeps the stored buckets that differ from their raw rows for an unknown reason.
	FreezeBuckets bool
	// Jobs is the number of connections to each server, at least 1.
	Jobs int
	// PieceBytes is the size of a plain table's pieces on the source's disk.
	PieceBytes int64
	// Report receives the findings, and Progress a line every few seconds.
	Report, Progress io.Writer
}

func (o Options) usesStream() bool { return o.Follow || o.Finish || o.Verify }

type migration struct {
	Options
	source *pgconn.Config
	// The first worker also does everything that is not parallel.
	workers []*worker
	// guard holds the locks on TimescaleDB's chunks. It is not connected for a plain PostgreSQL.
	guard   connection
	journal *journal
	entries []entry
	plan    *plan
	// refreshSettings precede the query of a materialized view.
	refreshSettings string
	refused         int
	rows            int64
	differs         bool
	// noted holds the notes and refusals that have been printed.
	noted map[string]bool

	// Only a migration that follows its source has the remaining fields.
	// control changes the publication and the slot. It is in no long transaction.
	control connection
	// state is nil until the journal exists.
	state *followState
	// If usesSlot is set, a stream that ends at snapshotEnd has exactly the transactions of the snapshot.
	usesSlot, usesTemporarySlot bool
	snapshotEnd                 streamEnd
	hasPostponed                atomic.Bool
}

// Run starts a migration, or resumes the one that the target database holds.
func Run(ctx context.Context, o Options) error {
	source, err := connstring.Parse(o.Source)
	if errors.Is(err, connstring.ErrOption) {
		return fmt.Errorf("source: %w", err)
	}
	if err != nil { // its text may quote a password
		return errors.New("the source's connection string is invalid, or names a file that cannot be read")
	}
	source.RuntimeParams["application_name"] = applicationName + " " + rand.Text()[:8]
	switch {
	case o.Abort:
		return abort(ctx, source, o.Report)
	case o.usesStream():
		return follow(ctx, o, source)
	}
	noted := map[string]bool{}
	return o.retry(ctx, isSnapshotConflict, func() error {
		m := &migration{Options: o, source: source, noted: noted}
		defer m.close(ctx)
		if err := m.open(ctx); err != nil {
			return err
		}
		return m.givingWay(ctx, m.moveSnapshot)
	})
}

// moveSnapshot does a whole migration that does not follow its source.
func (m *migration) moveSnapshot(ctx context.Context) error {
	if err := m.enter(ctx); err != nil {
		return err
	}
	if err := m.readSource(ctx); err != nil {
		return err
	}
	if err := m.check(ctx); err != nil {
		return err
	}
	if m.Check {
		m.printf("%d objects can move, and %d cannot", len(m.plan.steps)-m.refused, m.refused)
		return nil
	}
	if err := m.copyAndVerify(ctx); err != nil {
		return err
	}
	if err := m.createLastObjects(ctx); err != nil {
		return err
	}
	if err := m.journal.drop(ctx); err != nil {
		return err
	}
	m.reportWithdrawals()
	m.printf("the migration is complete; objects left out: %d", m.refused)
	return nil
}

// enter checks that the journal fits the command and the source, and takes an unfinished completion back.
func (m *migration) enter(ctx context.Context) error {
	if err := m.journal.stage().admit(m.Options); err != nil || !m.journal.isResumed {
		return err
	}
	identity, err := m.workers[0].source.value(ctx, identityQuery)
	if err != nil {
		return err
	}
	if !m.journal.has(&step{label: identity}) {
		return errOtherSource
	}
	if m.usesStream() {
		m.state, err = readFollowState(ctx, m.journal)
	}
	if err != nil || m.Check {
		return err
	}
	return m.reopen(ctx)
}

// createLastObjects releases the snapshot, and runs the last phase.
func (m *migration) createLastObjects(ctx context.Context) error {
	if err := m.releaseLocks(ctx); err != nil {
		return err
	}
	if err := m.journal.mark(ctx, completion()); err != nil {
		return err
	}
	return m.apply(ctx, afterVerification)
}

// open connects to both servers, and reads the journal.
func (m *migration) open(ctx context.Context) (err error) {
	for i := range m.Jobs {
		w := &worker{}
		m.workers = append(m.workers, w)
		if w.target, err = connect(ctx, m.Target, targetSettings); err != nil {
			return fmt.Errorf("target: %w", err)
		}
		if i == 0 {
			m.journal, err = openJournal(ctx, w.target)
		} else {
			err = w.target.exec(ctx, "SELECT pg_advisory_lock_shared("+lockKey+")")
		}
		if err != nil {
			return err
		}
		if w.source, err = connect(ctx, m.source, sourceSettings); err != nil {
			return fmt.Errorf("source: %w", err)
		}
	}
	if shards, err := m.workers[0].source.value(ctx, "SELECT to_regclass('fasti.shards')"); err != nil {
		return err
	} else if shards != "" {
		return errors.New("the source is Fasti; use fasti backup and fasti restore")
	}
	return nil
}

func (m *migration) close(ctx context.Context) {
	m.guard.close(ctx)
	m.control.close(ctx)
	for _, w := range m.workers {
		w.source.close(ctx)
		w.target.close(ctx)
	}
}

// readSource takes the snapshot, and reads the plan.
func (m *migration) readSource(ctx context.Context) (err error) {
	if m.entries, err = m.takeSnapshot(ctx); err != nil {
		return err
	}
	return m.makePlan(ctx)
}

func (m *migration) makePlan(ctx context.Context) error {
	first := m.workers[0]
	err := first.inSavepoint(ctx, func() (err error) {
		m.plan, err = readPlan(ctx, first, m.journal, m.entries, m.PieceBytes)
		return err
	})
	// The source prints the present names, so a plan that was read during DDL may mix two schemas.
	if renamed := first.failIfAnyTable(ctx, "("+isRenamed+" OR "+hasRenamedColumn+")"); err == nil || errors.Is(renamed, errTableReplaced) {
		err = renamed
	}
	if err != nil {
		return err
	}
	for _, w := range m.workers {
		if err := w.target.exec(ctx, "SET search_path = "+m.plan.searchPath); err != nil {
			return fmt.Errorf("target: %w", err)
		}
	}
	return nil
}

// check lists the objects that will not move. Unless those stop it, a resumed run also removes the outdated ones.
func (m *migration) check(ctx context.Context) error {
	err := m.checkObjects(ctx)
	if err == nil && m.journal.isResumed && !m.Check {
		if err = m.reportPlan(); err == nil {
			err = m.undoOutdated(ctx)
		}
	}
	if err == nil {
		err = m.checkDerivedRows(ctx)
	}
	if err != nil {
		return err
	}
	return m.reportPlan()
}

// checkObjects finds out which steps the target refuses.
func (m *migration) checkObjects(ctx context.Context) error {
	if m.journal.isResumed {
		return m.journal.resume(m.plan)
	}
	return m.try(ctx)
}

// reportPlan prints the notes and the refusals, and fails if those lack the user's consent.
func (m *migration) reportPlan() error {
	m.refused = 0
	for _, note := range m.plan.notes {
		m.printOnce("note: %s", note)
	}
	for _, s := range m.plan.steps {
		if s.inheritRefusal(); s.refusal != "" {
			m.printRefusal(s)
		}
	}
	if m.refused > 0 && !m.SkipUnsupported {
		return fmt.Errorf("%d of the source's objects cannot move, so nothing was changed; --skip-unsupported leaves them out", m.refused)
	}
	return nil
}

// checkDerivedRows finds the stored results that the target would compute differently.
func (m *migration) checkDerivedRows(ctx context.Context) error {
	for _, a := range m.plan.aggregates {
		if a.history.inheritRefusal(); a.history.refusal != "" {
			continue
		}
		fmt.Fprintln(m.Progress, "looking for", a.history.label)
		if err := m.workers[0].inSavepoint(ctx, func() error { return m.judgeBuckets(ctx, a) }); err != nil {
			return fmt.Errorf("failed to find the %s: %w", a.history.label, err)
		}
	}
	return m.checkMaterializedViews(ctx)
}

func (m *migration) copyAndVerify(ctx context.Context) error {
	var err error
	if m.journal.isResumed {
		err = m.reconcile(ctx)
	} else {
		err = m.journal.create(ctx, m.plan, "")
	}
	if err != nil {
		return err
	}
	if err := m.apply(ctx, beforeRows); err != nil {
		return err
	}
	m.plan.tables = slices.DeleteFunc(m.plan.tables, func(t *table) bool { return t.step.refusal != "" })
	if err := m.copyTables(ctx); err != nil {
		return err
	}
	fmt.Fprintln(m.Progress, "creating indexes, constraints and privileges")
	if err := m.apply(ctx, afterRows); err != nil {
		return err
	}
	if err := m.copyHistories(ctx); err != nil {
		return err
	}
	if err := m.fillOthers(ctx); err != nil {
		return err
	}
	if err := m.verifyTables(ctx); err != nil {
		return err
	}
	if m.differs {
		return errors.New("the copy differs from the source, so its policies, jobs and triggers were not created; do not use it")
	}
	m.printf("verified %d rows", m.rows)
	return nil
}

func (m *migration) printf(format string, args ...any) { fmt.Fprintf(m.Report, format+"\n", args...) }

// printOnce keeps a migration that reads the source again and again from repeating itself.
func (m *migration) printOnce(format string, args ...any) {
	if line := fmt.Sprintf(format, args...); !m.noted[line] {
		m.noted[line] = true
		m.printf("%s", line)
	}
}

func (m *migration) printRefusal(s *step) {
	if s.isPart && s.needs[0].refusal != "" {
		return
	}
	if s.isOptional {
		m.printOnce("note: the %s are left out: %s", s.label, s.refusal)
		return
	}
	m.refused++
	m.printOnce("unsupported: %s: %s", s.label, s.refusal)
}
