package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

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
	// FreezeBuckets keeps the stored buckets that differ from their raw rows for an unknown reason.
	FreezeBuckets bool
	// Jobs is the number of connections to each server, at least 1.
	Jobs int
	// PieceBytes is the size of a plain table's pieces on the source's disk.
	PieceBytes int64
	// Report receives the findings, and Progress a line every few seconds.
	Report, Progress io.Writer
}

type migration struct {
	Options
	// The first worker also does everything that is not parallel.
	workers []*worker
	// guard holds the locks on TimescaleDB's chunks. It is not connected for a plain PostgreSQL.
	guard   connection
	journal *journal
	plan    *plan
	// refreshSettings precede the query of a materialized view.
	refreshSettings string
	refused         int
	rows            int64
	differs         bool
}

// Run starts a migration, or resumes the one that the target database holds.
func Run(ctx context.Context, o Options) error {
	m := &migration{Options: o}
	defer func() {
		m.guard.close(ctx)
		for _, w := range m.workers {
			w.source.close(ctx)
			w.target.close(ctx)
		}
	}()
	if err := m.open(ctx); err != nil {
		return err
	}
	if err := m.check(ctx); err != nil {
		return err
	}
	if m.Check {
		m.printf("%d objects can move, and %d cannot", len(m.plan.steps)-m.refused, m.refused)
		return nil
	}
	// Once retention may have run, the rows can no longer be compared.
	if m.journal.has(verification()) {
		m.printf("note: an earlier run has copied and verified the rows, so later changes of the source are not copied")
	} else {
		if err := m.copyAndVerify(ctx); err != nil {
			return err
		}
		if err := m.journal.run(ctx, verification()); err != nil {
			return err
		}
	}
	if err := m.apply(ctx, afterVerification); err != nil {
		return err
	}
	if err := m.journal.drop(ctx); err != nil {
		return err
	}
	m.printf("the migration is complete; objects left out: %d", m.refused)
	return nil
}

// verification returns the journal's record that all rows have been copied and verified.
func verification() *step { return &step{label: "verification"} }

// open connects to both servers, and reads the journal and the plan.
func (m *migration) open(ctx context.Context) error {
	source, err := connstring.Parse(m.Source)
	if errors.Is(err, connstring.ErrOption) {
		return fmt.Errorf("source: %w", err)
	}
	if err != nil { // its text may quote a password
		return errors.New("the source's connection string is invalid, or names a file that cannot be read")
	}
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
		if w.source, err = connect(ctx, source, sourceSettings); err != nil {
			return fmt.Errorf("source: %w", err)
		}
	}
	first := m.workers[0]
	if shards, err := first.source.value(ctx, "SELECT to_regclass('fasti.shards')"); err != nil {
		return err
	} else if shards != "" {
		return errors.New("the source is Fasti; use fasti backup and fasti restore")
	}
	entries, err := m.takeSnapshot(ctx, source)
	if err != nil {
		return err
	}
	if m.plan, err = readPlan(ctx, first, entries, m.PieceBytes); err != nil {
		return err
	}
	for _, w := range m.workers {
		if err := w.target.exec(ctx, "SET search_path = "+m.plan.searchPath); err != nil {
			return fmt.Errorf("target: %w", err)
		}
	}
	return nil
}

// check lists the objects that will not move. It changes nothing.
func (m *migration) check(ctx context.Context) (err error) {
	if m.journal.isResumed {
		err = m.journal.resume(m.plan)
	} else {
		err = m.try(ctx)
	}
	if err == nil && !m.journal.has(verification()) {
		err = m.checkDerivedRows(ctx)
	}
	if err != nil {
		return err
	}
	for _, note := range m.plan.notes {
		m.printf("note: %s", note)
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
	if !m.journal.isResumed {
		if err := m.journal.create(ctx, m.plan); err != nil {
			return err
		}
	}
	if err := m.apply(ctx, beforeRows); err != nil {
		return err
	}
	m.plan.tables = slices.DeleteFunc(m.plan.tables, func(t *table) bool { return t.step.refusal != "" })
	if m.journal.isResumed {
		if err := m.reconcile(ctx); err != nil {
			return err
		}
	}
	if err := m.copyTables(ctx); err != nil {
		return err
	}
	fmt.Fprintln(m.Progress, "creating indexes, constraints and privileges")
	if err := m.apply(ctx, afterRows); err != nil {
		return err
	}
	for _, a := range m.plan.aggregates {
		if a.history.refusal != "" {
			continue
		}
		if err := m.workers[0].inSavepoint(ctx, func() error { return m.copyHistory(ctx, a) }); err != nil {
			return fmt.Errorf("failed to copy the %s: %w", a.history.label, err)
		}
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

func (m *migration) printRefusal(s *step) {
	if s.isOptional {
		m.printf("note: the %s are left out: %s", s.label, s.refusal)
		return
	}
	m.refused++
	m.printf("unsupported: %s: %s", s.label, s.refusal)
}
