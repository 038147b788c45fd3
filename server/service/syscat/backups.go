package syscat

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/server/service/backup/schedule"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// This file has the views and functions of scheduled backups. A rollback undoes none of the functions.

func backupViews() []fastiTable {
	return []fastiTable{
		{
			name{catalog.Fasti, "backup_schedule"}, ofSchedule((*Reader).backupScheduleRows), "place text, schedule_interval interval, keep interval, " +
				"initial_start timestamptz, timezone text, state text, next_start timestamptz, last_backup_id text, last_backup_time timestamptz, " +
				"last_error text, total_successes int8, total_failures int8, thin_after interval",
		},
		{
			name{catalog.Fasti, "backup_runs"}, ofSchedule((*Reader).backupRunRows), "run_id int8, started timestamptz, finished timestamptz, node_id int4, " +
				"succeeded bool, backup_id text, tables int4, rows int8, bytes int8, bytes_added int8, backups_removed int4, error text",
		},
	}
}

// ofSchedule adapts a view that has rows only for superusers, because it shows paths, and errors that
// name the tables of any database.
func ofSchedule(rows func(*Reader, *schedule.Schedule) [][]vector.Datum) rowsFunc {
	return func(r *Reader, _ schema.Timestamp) ([][]vector.Datum, error) {
		if me := r.roleNamed(r.q.Session.User); r.Backups == nil || !me.ok() || !me.bool("rolsuper") {
			return nil, nil
		}
		s, err := r.Backups.Load(r.q.Go)
		if s == nil {
			return nil, err
		}
		return rows(r, s), nil
	}
}

func (r *Reader) backupScheduleRows(s *schedule.Schedule) [][]vector.Datum {
	state, next := "scheduled", s.NextStart(r.zones)
	if s.Status.Running != 0 {
		state, next = "running", 0
	} else if s.Status.FailedInARow > 0 {
		state = "failing"
	}
	last, _ := s.Status.Last()
	thinAfter := vector.NullDatum
	if s.ThinAfter != nil {
		thinAfter = policy.IntervalDatum(*s.ThinAfter)
	}
	return [][]vector.Datum{{
		text(s.Place), policy.IntervalDatum(s.Every), policy.IntervalDatum(s.Keep), policy.InstantDatum(s.InitialStart),
		orNull(s.Timezone == "", text(s.Timezone)), text(state), policy.InstantDatum(next),
		orNull(s.LastGood.ID == "", text(s.LastGood.ID)), policy.InstantDatum(s.LastGood.Time),
		orNull(last.Code == "", text(last.Message)), number(s.Status.Successes), number(s.Status.Failures), thinAfter,
	}}
}

func (*Reader) backupRunRows(s *schedule.Schedule) (rows [][]vector.Datum) {
	for _, run := range s.Status.History {
		o := s.Outcomes[run.Number]
		b, none := o.Backup, o.Backup.ID == ""
		rows = append(rows, []vector.Datum{
			number(run.Number), policy.InstantDatum(run.Start), policy.InstantDatum(run.Finish), number(o.Node), vector.BoolDatum(run.Code == ""),
			orNull(none, text(b.ID)), orNull(none, number(b.Tables)), orNull(none, number(b.Rows)), orNull(none, number(b.Bytes)), orNull(none, number(b.Added)),
			number(o.Removed), orNull(run.Code == "", text(run.Message)),
		})
	}
	return rows
}

// controlBackups is schedule_backups, unschedule_backups and request_backup.
func (c *call) controlBackups() (vector.Datum, error) {
	err := c.checkOperator()
	switch {
	case err != nil:
	case c.Backups == nil:
		err = sqlerr.New(sqlerr.FeatureNotSupported, "%s needs a node", c.sig.Name)
	case c.sig.Name == "unschedule_backups":
		err = c.Backups.Remove(c.q.Go)
	case c.sig.Name == "request_backup":
		err = c.Backups.Request(c.q.Go)
	default:
		err = c.scheduleBackups()
	}
	return text(""), err
}

// scheduleBackups is schedule_backups(place, schedule_interval, keep, initial_start, timezone, thin_after).
func (c *call) scheduleBackups() error {
	for i, arg := range c.args[:3] {
		if arg.Null {
			return sqlerr.New(sqlerr.NullValueNotAllowed, "%s must not be NULL", c.sig.Names[i])
		}
	}
	interval := func(d vector.Datum) schema.Interval {
		iv := vector.IntervalOf(d.W)
		return schema.Interval{Months: iv.Months, Days: iv.Days, Micros: iv.Micros}
	}
	keep := c.args[2]
	if c.sig.Args[2] == types.Text { // a literal arrives as text, so that its unit can be checked
		var err error
		if keep, err = value.Parse(types.Of(types.Interval), c.text(2), c.q.Values); err != nil {
			return err
		}
		if err := policy.CheckUnit("keep", c.text(2)); err != nil {
			return err
		}
	}
	s := schedule.Settings{Place: c.text(0), Every: interval(c.args[1]), Keep: interval(keep)}
	if start := c.args[3]; !start.Null {
		if start.I < -vector.EpochUnixMicro || start.I >= vector.TimeInfinity-vector.EpochUnixMicro {
			return sqlerr.New(sqlerr.InvalidParameterValue, "initial_start must be finite and not before 1970")
		}
		s.InitialStart = max(1, start.I+vector.EpochUnixMicro) // 0 would mean none
	}
	if !c.args[4].Null {
		s.Timezone = c.text(4)
	}
	if !c.args[5].Null {
		s.ThinAfter = new(interval(c.args[5]))
	}
	if err := c.Backups.Set(c.q.Go, s); err != nil {
		return err
	}
	meaning, warnings := c.Backups.Review(s)
	c.q.Note(sqlerr.SuccessfulCompletion, "%s", meaning)
	for _, warning := range warnings {
		c.warn("%s", warning)
	}
	return nil
}
