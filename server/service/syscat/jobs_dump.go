package syscat

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
)

// A dump carries the jobs of add_job as it carries FrozenRows: while there are any, the catalogs list
// the extension DumpedJobs with a configuration table of the same name.
const (
	DumpedJobs = "fasti_jobs"

	// The columns are named like the parameters of add_job and alter_job.
	dumpedJobColumns = "proc text, owner text, schedule_interval interval, config jsonb, initial_start timestamptz, scheduled bool, " +
		"fixed_schedule bool, timezone text, job_name text, max_runtime interval, max_retries int4, retry_period interval"
)

func (t *Tables) addDumpedJobs() {
	def := define(pgCatalog, DumpedJobs, dumpedJobColumns)
	def.ID = oidDumpedJobs
	t.relations[name{pgCatalog, DumpedJobs}] = &relation{kind: 'r', def: def, source: source{rows: (*Reader).dumpedJobRows}}
}

func (r *Reader) hasProcedureJobs() bool { return len(r.view.Objects(schema.JobObject)) > 0 }

func (r *Reader) dumpedJobRows(e *emitter) error {
	for _, j := range policy.Procedures(r.view) {
		e.add(j.RoutineName(), r.roleName(owner(j.Owner())), policy.IntervalDatum(j.Every), textOrNil(j.Config), policy.InstantDatum(j.InitialStart),
			!j.Paused && j.NextStart != vector.TimeInfinity, j.Fixed, textOrNil(j.Timezone), textOrNil(j.Name),
			policy.IntervalDatum(j.MaxRuntime), j.MaxRetries, policy.IntervalDatum(j.RetryPeriod))
	}
	return nil
}
