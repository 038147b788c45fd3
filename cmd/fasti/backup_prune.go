package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/backup/archive"
	"github.com/dejaq/fasti/server/service/backup/place"
	"github.com/dejaq/fasti/server/service/backup/schedule"
)

// pruneFlags are the flags of fasti backup --prune.
type pruneFlags struct {
	enabled, dryRun bool
	keep, thinAfter *time.Duration
}

func (f *pruneFlags) define(set *flag.FlagSet) {
	set.BoolVar(&f.enabled, "prune", false, "only remove the backups that are older than --keep, except for each cluster's last good one")
	set.BoolVar(&f.dryRun, "dry-run", false, "only show what --prune would remove")
	set.Func("keep", "the `age` up to which --prune keeps backups, such as 36h, 30d or 8w", ageFlag(&f.keep))
	set.Func("thin-after", "the `age` from which --prune keeps only the last backup of each day, such as 6h", ageFlag(&f.thinAfter))
}

// ageFlag returns the parser of a flag for an age. Minutes are written min, because m may be meant as months.
func ageFlag(age **time.Duration) func(string) error {
	return func(text string) error {
		if strings.HasSuffix(text, "m") && !strings.Contains(text, "h") {
			return errors.New("m is unclear; write 6min for six minutes, and 180d for six months")
		}
		d, err := model.ParseDuration(strings.Replace(text, "min", "m", 1))
		*age = new(time.Duration(d))
		return err
	}
}

func (f *pruneFlags) run(p place.Place) int {
	before, age := time.Now().Add(-*f.keep), schedule.Spell(schema.Interval{Micros: f.keep.Microseconds()})
	fmt.Fprintf(os.Stdout, "keeping the backups of the last %s, since %s\n", age, before.UTC().Format(time.RFC3339))
	if *f.keep < schedule.ShortKeep {
		fmt.Fprintf(os.Stderr, "warning: --keep is only %s, which leaves little time to notice a loss\n", age)
	}
	o := archive.PruneOptions{Before: before, DryRun: f.dryRun, Clock: time.Now}
	if f.thinAfter != nil {
		o.ThinBefore = time.Now().Add(-*f.thinAfter)
		fmt.Fprintf(os.Stdout, "keeping only the last backup of each day before %s\n", o.ThinBefore.UTC().Format(time.RFC3339))
	}
	pruned, err := archive.Prune(context.Background(), p, o)
	verb := "removed"
	if f.dryRun {
		verb = "would remove"
	}
	for _, id := range pruned.Removed {
		fmt.Fprintf(os.Stdout, "%s backup %s\n", verb, id)
	}
	if err != nil {
		return fail(exitFailure, err)
	}
	fmt.Fprintf(os.Stdout, "%s %d of %d backups and %s of files\n", verb, len(pruned.Removed), len(pruned.Removed)+pruned.Kept, formatBytes(pruned.Bytes))
	if pruned.KeepsVersions {
		fmt.Fprintln(os.Stderr, "warning:", archive.VersionsWarning)
	}
	return 0
}
