package syscat

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/jobs"
)

// jobViews are TimescaleDB's views about background jobs.
func jobViews() []fastiTable {
	return []fastiTable{
		{
			name{catalog.Timescale, "jobs"}, perJob((*Reader).jobSettings), "job_id int4, application_name name, schedule_interval interval, " +
				"max_runtime interval, max_retries int4, retry_period interval, proc_schema name, proc_name name, owner regrole, scheduled bool, " +
				"fixed_schedule bool, config jsonb, next_start timestamptz, initial_start timestamptz, hypertable_schema name, " +
				"hypertable_name name, check_schema name, check_name name",
		},
		{
			name{catalog.Timescale, "job_stats"}, perJob((*Reader).jobStats), "hypertable_schema name, hypertable_name name, job_id int4, " +
				"last_run_started_at timestamptz, last_successful_finish timestamptz, last_run_status text, job_status text, " +
				"last_run_duration interval, next_start timestamptz, total_runs int8, total_successes int8, total_failures int8",
		},
		{
			name{catalog.Timescale, "job_errors"}, perJob((*Reader).jobErrors), "job_id int4, proc_schema text, proc_name text, pid int4, " +
				"start_time timestamptz, finish_time timestamptz, sqlerrcode text, err_message text",
		},
		{
			name{catalog.Timescale, "job_history"}, perJob((*Reader).jobHistory), "id int8, job_id int4, succeeded bool, proc_schema text, " +
				"proc_name text, pid int4, start_time timestamptz, finish_time timestamptz, config jsonb, sqlerrcode text, err_message text",
		},
	}
}

// perJob makes a view of the rows that f returns for each job.
func perJob(f func(*Reader, *policy.Job, *jobs.Status) ([][]vector.Datum, error)) rowsFunc {
	return func(r *Reader, _ schema.Timestamp) (rows [][]vector.Datum, err error) {
		statuses, err := jobs.Load(r.q.Go, r.statuses)
		if err != nil {
			return nil, err
		}
		var all []policy.Job
		for _, t := range r.view.Tables() {
			all = append(all, policy.Of(t)...)
		}
		for _, j := range append(all, policy.Procedures(r.view)...) {
			status := statuses[j.ID]
			more, err := f(r, &j, &status)
			if err != nil {
				return nil, err
			}
			rows = append(rows, more...)
		}
		return rows, nil
	}
}

// nextStart is NULL for a job that is paused, or that the scheduler has not seen yet.
func (r *Reader) nextStart(j *policy.Job, s *jobs.Status) vector.Datum {
	return orNull(j.Paused, policy.InstantDatum(jobs.NextStart(&j.Policy, s, r.zones)))
}

func (r *Reader) jobSettings(j *policy.Job, s *jobs.Status) ([][]vector.Datum, error) {
	config, err := j.Configuration()
	namespace, procedure, check := j.Procedure()
	of := j.Subject(r.view)
	return [][]vector.Datum{{
		number(j.ID), text(j.Title()), policy.IntervalDatum(j.Every), policy.IntervalDatum(j.TimeLimit()), number(j.MaxRetries),
		policy.IntervalDatum(j.RetryPeriod), text(namespace), text(procedure), number(owner(of.Owner)), vector.BoolDatum(!j.Paused),
		vector.BoolDatum(j.Fixed), config, r.nextStart(j, s), policy.InstantDatum(j.InitialStart),
		orNull(j.Table == nil, text(of.Namespace)), orNull(j.Table == nil, text(of.Name)),
		orNull(check == "", text(namespace)), orNull(check == "", text(check)),
	}}, err
}

func (r *Reader) jobStats(j *policy.Job, s *jobs.Status) ([][]vector.Datum, error) {
	last, ran := s.Last()
	started, outcome, state := last.Start, "Success", "Scheduled"
	if last.Code != "" {
		outcome = "Failed"
	}
	switch {
	case s.Running != 0:
		started, state = s.Running, "Running"
	case j.Paused:
		state = "Paused"
	}
	of := j.Subject(r.view)
	return [][]vector.Datum{{
		orNull(j.Table == nil, text(of.Namespace)), orNull(j.Table == nil, text(of.Name)),
		number(j.ID), policy.InstantDatum(started), policy.InstantDatum(s.LastSuccess),
		orNull(!ran, text(outcome)), text(state), orNull(!ran || s.Running != 0, micros(last.Finish-last.Start)), r.nextStart(j, s),
		number(s.Successes + s.Failures), number(s.Successes), number(s.Failures),
	}}, nil
}

// visibleRuns returns a job's history if the user owns its table, because an error may quote rows.
func (r *Reader) visibleRuns(j *policy.Job, s *jobs.Status) []jobs.Run {
	role := r.view.Object(schema.RoleObject, "", r.user)
	if r.user != "" && (role == nil || !privilege.Owns(r.view, role.ID, j.Subject(r.view).Owner)) {
		return nil
	}
	return s.History
}

func (r *Reader) jobErrors(j *policy.Job, s *jobs.Status) (rows [][]vector.Datum, _ error) {
	namespace, procedure, _ := j.Procedure()
	for _, run := range r.visibleRuns(j, s) {
		if run.Code != "" {
			rows = append(rows, []vector.Datum{
				number(j.ID), text(namespace), text(procedure), vector.NullDatum,
				policy.InstantDatum(run.Start), policy.InstantDatum(run.Finish), text(run.Code), text(run.Message),
			})
		}
	}
	return rows, nil
}

func (r *Reader) jobHistory(j *policy.Job, s *jobs.Status) (rows [][]vector.Datum, _ error) {
	config, err := j.Configuration()
	namespace, procedure, _ := j.Procedure()
	for _, run := range r.visibleRuns(j, s) {
		ok := run.Code == ""
		rows = append(rows, []vector.Datum{
			number(int64(j.ID)<<32 + run.Number), number(j.ID), vector.BoolDatum(ok), text(namespace), text(procedure), vector.NullDatum,
			policy.InstantDatum(run.Start), policy.InstantDatum(run.Finish), config, orNull(ok, text(run.Code)), orNull(ok, text(run.Message)),
		})
	}
	return rows, err
}
