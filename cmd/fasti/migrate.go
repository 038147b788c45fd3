package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dejaq/fasti/cmd/internal/migrate"
)

func newMigrateCommand() *cobra.Command {
	set := flag.NewFlagSet("fasti migrate", flag.ContinueOnError)
	dsn := dsnFlag(set)
	o := migrate.Options{Jobs: 4, Report: os.Stdout, Progress: os.Stderr}
	pieceMiB := 64
	set.StringVar(&o.Source, "from", "", "connection `string` of the source (default: FASTI_SOURCE_URL)")
	set.BoolVar(&o.Check, "check", false, "only list the objects that cannot move")
	set.BoolVar(&o.Follow, "follow", false, "copy while the source's writers run, and apply their changes until interrupted")
	set.BoolVar(&o.Finish, "finish", false, "complete a migration that --follow began, after the writers have stopped")
	set.BoolVar(&o.Verify, "verify", false, "compare all rows of such a migration again")
	set.BoolVar(&o.Abort, "abort", false, "remove the replication slot and the publication of --follow from the source")
	set.BoolVar(&o.SkipUnsupported, "skip-unsupported", false, "leave out the objects that cannot move")
	set.BoolVar(&o.FreezeBuckets, "freeze-buckets", false, "keep the stored buckets of continuous aggregates that differ from their raw rows")
	set.StringVar(&o.PgDump, "pg-dump", "pg_dump", "the program `file` that reads the schema; at least as new as the source")
	numberFlag(set, &o.Jobs, "jobs", "the `number` of pieces to copy at once (default 4)", 1, 32)
	numberFlag(set, &pieceMiB, "piece-size", "the size of a plain table's pieces in `MiB` (default 64)", 1, 1<<20)
	cmd := newCommand("migrate", "Copy a database from PostgreSQL or TimescaleDB", set, func([]string) int {
		if o.Source = cmp.Or(o.Source, os.Getenv("FASTI_SOURCE_URL")); o.Source == "" {
			return fail(exitUsage, errors.New("name the source with --from or FASTI_SOURCE_URL"))
		}
		switch {
		case o.Abort && (o.Follow || o.Finish || o.Verify || o.Check):
			return fail(exitUsage, errors.New("--abort cannot be combined with --follow, --finish, --verify or --check"))
		case o.Finish && o.Follow:
			return fail(exitUsage, errors.New("run --follow first, and --finish after you have stopped the writers"))
		case o.Check && (o.Finish || o.Verify):
			return fail(exitUsage, errors.New("--check cannot be combined with --finish or --verify"))
		}
		client, err := newSQLClient(*dsn)
		if err != nil { // its text may quote a password
			return fail(exitUsage, errors.New("the target's connection string is invalid, or names a file that cannot be read"))
		}
		o.Target, o.PieceBytes = client.config, int64(pieceMiB)<<20
		return runMigration(o)
	})
	cmd.Long = `Copy one database from PostgreSQL or TimescaleDB into an empty database of Fasti, at one snapshot,
and compare the count and checksum of each table. The source is only read.
Run the same command again to resume an interrupted migration.

With --follow, the source's writers may keep running. The command then creates a publication and
a replication slot on the source, which stay until --finish or --abort removes them.`
	return cmd
}

func runMigration(o migrate.Options) int {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(transferMemoryLimit)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	context.AfterFunc(ctx, stop)
	err := migrate.Run(ctx, o)
	if err == nil {
		return 0
	}
	if ctx.Err() != nil {
		err = errors.New("interrupted; run the same command again to resume")
	}
	printTransferError(err)
	return exitFailure
}
