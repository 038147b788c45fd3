package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dejaq/fasti/cmd/internal/unarchive"
	"github.com/dejaq/fasti/server/service/backup/archive"
	"github.com/dejaq/fasti/server/service/backup/place"
	"github.com/dejaq/fasti/server/service/slicearchive/shelf"
)

// archiveFlags are the flags of fasti restore that concern the archive of a table.
type archiveFlags struct {
	isChosen bool
	// since and until are µs since 1970.
	since, until int64
}

func (f *archiveFlags) define(set *flag.FlagSet) {
	f.since, f.until = math.MinInt64, math.MaxInt64
	set.BoolVar(&f.isChosen, "archive", false, "take --table from its archive, although the place also has backups")
	bound := func(target *int64, name, usage string) {
		set.Func(name, usage, func(s string) error {
			at, err := parseMoment(s, time.Now())
			*target, f.isChosen = at.UnixMicro(), true
			return err
		})
	}
	bound(&f.since, "since", "restore the archived rows from this `time` on (default zone: UTC)")
	bound(&f.until, "until", "restore the archived rows before this `time`")
}

// applies reports whether the command restores from an archive: by its flags, or because the place has nothing else.
func (f *archiveFlags) applies(p place.Place) (bool, error) {
	if f.isChosen {
		return true, nil
	}
	hasBackups, err := archive.HasBackups(context.Background(), p)
	if hasBackups || err != nil {
		return false, err
	}
	labels, err := p.List(context.Background(), shelf.LabelFolder)
	return len(labels) > 0, err
}

func (f *archiveFlags) restore(dsn string, p place.Place, selection archive.Selection, o archive.RestoreOptions) int {
	switch {
	case o.Table.Table == "":
		return fail(exitUsage, errors.New("restoring from an archive needs --table"))
	case selection != archive.Selection{} || o.Overwrite || len(o.SkipRows) > 0:
		return fail(exitUsage, errors.New("--backup, --cluster, --at, --overwrite and --skip-rows do not apply to an archive; choose rows with --since and --until"))
	case f.since >= f.until:
		return fail(exitUsage, errors.New("--since must be before --until"))
	}
	var bar phases
	var done unarchive.Result
	err := withConnection(dsn, "fasti restore", func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		done, err = unarchive.Restore(ctx, conn, p, unarchive.Options{
			Table: o.Table, As: o.As, Database: o.Database, Since: f.since, Until: f.until, DryRun: o.DryRun, Progress: bar.begin,
		})
		return err
	})
	switch bar.clear(); {
	case err != nil:
		printTransferError(err)
		return exitFailure
	case o.DryRun:
		fmt.Fprintf(os.Stdout, "the archive %s is intact (files checked: %d); nothing was changed\n", done.Folder, done.Files)
	default:
		fmt.Fprintf(os.Stdout, "restored %s from the archive %s\n", countRows(done.Rows), done.Folder)
	}
	return 0
}
