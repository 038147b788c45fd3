package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/cmd/internal/load"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/server/node/datadir"
	protocol "github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/backup/archive"
	"github.com/dejaq/fasti/server/service/backup/place"
)

// placeFlags are the flags that backup and restore share.
type placeFlags struct {
	location     string
	selection    archive.Selection
	s3           place.S3Options
	list, verify bool
	skipRows     []string
}

func (f *placeFlags) define(set *flag.FlagSet, locationFlag string) {
	set.StringVar(&f.location, locationFlag, "", "the `directory` on this machine, or s3://BUCKET/PREFIX, that holds the backups")
	set.StringVar(&f.selection.ID, "backup", "", "the `ID` of a backup, or its beginning (default: the latest)")
	set.StringVar(&f.selection.Cluster, "cluster", "", "take the latest backup of the cluster whose `ID` begins like this; --list shows them")
	set.Func("at", "take the latest backup at or before this `time`, such as '2027-01-05 14:31+00' or -20m (default zone: UTC)", func(s string) (err error) {
		f.selection.At, err = parseMoment(s, time.Now())
		return err
	})
	set.BoolVar(&f.list, "list", false, "only list the backups")
	set.BoolVar(&f.verify, "verify", false, "only check that a backup is complete and undamaged, and plan its restore")
	set.Func("skip-rows", "leave out the rows of the table `DATABASE.SCHEMA.TABLE`; may be repeated", func(path string) error {
		f.skipRows = append(f.skipRows, path)
		return nil
	})
	set.StringVar(&f.s3.Endpoint, "s3-endpoint", "", "the `URL` of the S3 service (default: AWS_ENDPOINT_URL_S3, else AWS_ENDPOINT_URL, else Amazon's)")
	set.StringVar(&f.s3.Region, "s3-region", "", "the bucket's `region` (default: AWS_REGION, else the service is asked)")
}

// run opens the place, and calls work unless --list or --verify is given.
func (f *placeFlags) run(work func(place.Place) int) int {
	if f.list && f.verify {
		return fail(exitUsage, errors.New("use either --list or --verify"))
	}
	if !f.selection.At.IsZero() && (f.list || f.selection.ID != "") {
		return fail(exitUsage, errors.New("--at does not combine with --backup or --list"))
	}
	if (f.list || f.verify) && len(f.skipRows) > 0 {
		return fail(exitUsage, errors.New("--skip-rows does not apply to --list and --verify"))
	}
	p, err := place.Open(context.Background(), f.location, f.s3)
	if err != nil {
		return fail(exitUsage, err)
	}
	defer p.Close()
	switch {
	case f.list:
		return listBackups(p)
	case f.verify:
		return verifyBackup(p, f.selection)
	}
	return work(p)
}

// maxBackupJobs keeps the buffers of a backup within transferMemoryLimit.
const maxBackupJobs = 8

func newBackupCommand() *cobra.Command {
	set := flag.NewFlagSet("fasti backup", flag.ContinueOnError)
	dsn := dsnFlag(set)
	var where placeFlags
	where.define(set, "to")
	full := set.Bool("full", false, "read and write all rows, even those that an earlier backup has")
	jobs := set.Int("jobs", 1, "`number` of connections that read tables and time ranges concurrently")
	var prune pruneFlags
	prune.define(set)
	cmd := newCommand("backup", "Back up a running node or cluster", set, func([]string) int {
		switch {
		case where.location == "":
			return fail(exitUsage, errors.New("--to is required"))
		case *jobs < 1 || *jobs > maxBackupJobs:
			return fail(exitUsage, fmt.Errorf("--jobs must be between 1 and %d", maxBackupJobs))
		case where.selection != archive.Selection{} && !where.verify:
			return fail(exitUsage, errors.New("--backup, --cluster or --at chooses the backup for --verify"))
		case prune.enabled != (prune.keep != nil), (prune.dryRun || prune.thinAfter != nil) && !prune.enabled:
			return fail(exitUsage, errors.New("to remove old backups, pass both --prune and --keep"))
		case prune.enabled && (*full || where.list || where.verify || len(where.skipRows) > 0):
			return fail(exitUsage, errors.New("--prune does not combine with --full, --list, --verify or --skip-rows"))
		case prune.enabled:
			return where.run(prune.run)
		}
		if warning := datadir.WarnAboutBackups(where.location); warning != "" && !where.list && !where.verify {
			fmt.Fprintln(os.Stderr, "warning:", warning)
		}
		return where.run(func(p place.Place) int { return writeBackup(*dsn, p, *full, where.skipRows, *jobs) })
	})
	cmd.Long = `Write a consistent backup of the rows, schema, roles and sequences of a running node or cluster.
Only what has changed since the last backup in the same place is copied. Run the command again to
resume an interrupted backup. With --prune, the command takes no backup and removes old ones.`
	return cmd
}

func writeBackup(dsn string, p place.Place, full bool, skipRows []string, jobs int) int {
	var bar phases
	o := archive.Options{Full: full, SkipRows: skipRows, Progress: bar.begin, Note: bar.note}
	var r archive.Result
	var work func(context.Context, *pgconn.PgConn) error
	work = func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		if jobs > 1 && len(o.Helpers) < jobs { // each call keeps one connection open
			o.Helpers = append(o.Helpers, conn)
			return withConnection(dsn, "fasti backup", work)
		}
		r, err = archive.Write(ctx, conn, p, o)
		return err
	}
	err := withConnection(dsn, "fasti backup", work)
	bar.clear()
	if err != nil {
		printTransferError(err)
		return exitFailure
	}
	fmt.Fprintf(os.Stdout, "wrote backup %s: %s; read %s and added %s\n", r.ID, describeBackup(r.Manifest), countRows(r.CopiedRows), formatBytes(r.Added))
	return 0
}

func newRestoreCommand() *cobra.Command {
	set := flag.NewFlagSet("fasti restore", flag.ContinueOnError)
	dsn := dsnFlag(set)
	var where placeFlags
	where.define(set, "from")
	var archived archiveFlags
	archived.define(set)
	var o archive.RestoreOptions
	set.Func("table", "restore only this `table`, as SQL writes it", func(s string) (err error) {
		o.Table.Schema, o.Table.Table, err = load.SplitTable(s)
		return err
	})
	// An empty name, as from a shell variable that is not set, must not widen what is overwritten.
	nameFlag := func(target *string, name, usage string) {
		set.Func(name, usage, func(s string) error {
			if *target = s; s == "" {
				return errors.New("the name is empty")
			}
			return nil
		})
	}
	var newName string
	nameFlag(&o.Database, "database", "restore only this `database`, or take --table from it")
	nameFlag(&newName, "as", "the new `name` of that table or database")
	set.BoolVar(&o.DryRun, "dry-run", false, "only list what would be replaced")
	set.BoolVar(&o.Overwrite, "overwrite", false, "replace the tables, roles and other objects that exist")
	set.IntVar(&o.Jobs, "jobs", 1, "`number` of transactions in which the server writes each table concurrently")
	cmd := newCommand("restore", "Restore a backup, or one database or table of it", set, func([]string) int {
		switch {
		case where.location == "":
			return fail(exitUsage, errors.New("--from is required"))
		case o.Jobs < 1 || o.Jobs > txn.MaxFillJobs:
			return fail(exitUsage, fmt.Errorf("--jobs must be between 1 and %d", txn.MaxFillJobs))
		case archived.isChosen && (where.list || where.verify):
			return fail(exitUsage, errors.New("--list and --verify are for backups; --dry-run checks an archive"))
		case newName == "":
		case o.Table.Table != "":
			var err error
			if o.As.Schema, o.As.Table, err = load.SplitTable(newName); err != nil {
				return fail(exitUsage, fmt.Errorf("--as: %w", err))
			}
		case o.Database != "":
			o.AsDatabase = newName
		default:
			return fail(exitUsage, errors.New("--as needs --table or --database"))
		}
		o.SkipRows = where.skipRows
		return where.run(func(p place.Place) int {
			switch isArchive, err := archived.applies(p); {
			case err != nil:
				return fail(exitFailure, err)
			case isArchive:
				return archived.restore(*dsn, p, where.selection, o)
			}
			return restoreBackup(*dsn, p, where.selection, o)
		})
	})
	cmd.Long = `Restore a backup into a running node or cluster of any size. The backup is checked first, and
nothing that exists is replaced without --overwrite. From the place of fasti.archive_slices, the
command restores the archived rows of --table as a new table.`
	return cmd
}

func restoreBackup(dsn string, p place.Place, selection archive.Selection, o archive.RestoreOptions) int {
	var bar phases
	o.Progress = bar.begin
	if o.Overwrite || o.DryRun {
		o.Announce = announceReplaced
	}
	var m archive.Choice
	var done archive.Restored
	err := withConnection(dsn, "fasti restore", func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		if m, err = archive.Choose(ctx, p, selection); err != nil {
			return err
		}
		if err := m.Ambiguity(); err != nil {
			return err
		}
		reportAge(m.Manifest, selection.At)
		done, err = archive.Restore(ctx, conn, p, m.Manifest, o)
		return err
	})
	bar.clear()
	for _, note := range done.Notes {
		fmt.Fprintln(os.Stderr, "note:", note)
	}
	if err == nil && o.DryRun {
		fmt.Fprintf(os.Stdout, "backup %s can be restored; nothing was changed\n", m.ID)
		return 0
	}
	if err == nil {
		fmt.Fprintf(os.Stdout, "restored %s with %s from backup %s\n", countTables(done.Tables), countRows(done.Rows), m.ID)
		return 0
	}
	printTransferError(err)
	refused, isRefused := errors.AsType[*pgconn.PgError](err)
	if isRefused && refused.Hint != "" {
		fmt.Fprintln(os.Stderr, "fasti:", refused.Hint)
	}
	switch {
	case done.Unknown:
		return fail(exitFailure, errors.New("the commit was not confirmed; check whether the tables exist"))
	case done.Changed:
		return fail(exitFailure, fmt.Errorf("only %s restored, and the schema %s marks that; run the command again with --overwrite",
			countTables(done.Tables), protocol.IncompleteSchema))
	}
	return fail(exitFailure, errors.New("nothing was restored"))
}

func announceReplaced(replaced []string) {
	if len(replaced) == 0 {
		fmt.Fprintln(os.Stderr, "the restore will replace nothing")
		return
	}
	fmt.Fprintln(os.Stderr, "the restore will replace these objects, and erase their changes since the backup:")
	for _, name := range replaced {
		fmt.Fprintln(os.Stderr, " ", name)
	}
}

func listBackups(p place.Place) int {
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(out, "ID\tSTATE\tTABLES\tROWS\tSIZE\tADDED\tCLUSTER")
	err := archive.List(context.Background(), p, func(id string, m *archive.Manifest, err error) {
		switch {
		case err != nil:
			fmt.Fprintln(os.Stderr, "fasti:", err)
			fmt.Fprintf(out, "%s\tunreadable\t\t\t\t\t\n", id)
		case m.Complete:
			fmt.Fprintf(out, "%s\tcomplete\t%d\t%d\t%s\t%s\t%.8s\n", id, len(m.Tables), m.Rows(), formatBytes(m.Size()), formatBytes(m.Added), m.Cluster)
		default:
			fmt.Fprintf(out, "%s\tincomplete\t\t\t\t\t%.8s\n", id, m.Cluster)
		}
	})
	if err == nil {
		err = out.Flush()
	}
	if err != nil {
		return fail(exitFailure, err)
	}
	return 0
}

func verifyBackup(p place.Place, selection archive.Selection) int {
	var bar phases
	m, err := archive.Choose(context.Background(), p, selection)
	if ambiguity := m.Ambiguity(); ambiguity != nil {
		fmt.Fprintf(os.Stderr, "warning: only the latest of all backups is verified, because %v\n", ambiguity)
	}
	if err == nil {
		reportAge(m.Manifest, selection.At)
		err = archive.Verify(context.Background(), p, m.Manifest, bar.begin, bar.note)
	}
	bar.clear()
	if err != nil {
		return fail(exitFailure, err)
	}
	fmt.Fprintf(os.Stdout, "backup %s is intact: %s\n", m.ID, describeBackup(m.Manifest))
	return 0
}

func describeBackup(m *archive.Manifest) string {
	return fmt.Sprintf("%s, %s, %s", countTables(len(m.Tables)), countRows(m.Rows()), formatBytes(m.Size()))
}

func countTables(n int) string {
	if n == 1 {
		return "1 table"
	}
	return fmt.Sprintf("%d tables", n)
}

func formatBytes(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }

// phases shows the progress of a backup or a restore: as a bar on a terminal, and otherwise as a line
// every few seconds, for the logs of scheduled jobs.
type phases struct{ progress }

const progressLineInterval = 5 * time.Second

func (p *phases) note(text string) {
	p.clear()
	fmt.Fprintln(os.Stderr, "note:", text)
}

// begin is a archive.Progress.
func (p *phases) begin(label string, total int64) func(bytes int64) {
	if advance := p.start(label, total); advance != nil {
		return func(bytes int64) { advance(int(bytes)) }
	}
	var mu sync.Mutex
	var done int64
	var next time.Time
	return func(bytes int64) {
		mu.Lock()
		defer mu.Unlock()
		if done += bytes; time.Now().After(next) {
			next = time.Now().Add(progressLineInterval)
			fmt.Fprintf(os.Stderr, "%s: %d%% of %s\n", label, 100*done/max(total, 1), formatBytes(total))
		}
	}
}
