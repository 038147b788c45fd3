import { type Field, numberField, textField, timeField } from "../../components/DataTable";
import { RowList } from "../../components/RowList";
import { Card } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { formatDuration, formatInterval } from "../../lib/format";
import { type TableName, tableLabel } from "../../lib/sql";
import { JobState, type JobStatus } from "./JobState";

/** A job. The schema and name are those of its table, or else of its procedure. */
interface Job extends JobStatus, TableName {
  job_id: string;
  title: string;
  config: string | null;
  schedule_interval: string;
  last_run_started_at: string | null;
  next_start: string | null;
  ms: string | null;
  total_runs: string;
  total_failures: string;
  /** The error of the last run. Only the job's owner sees it. */
  error: string | null;
}

const jobsSql = `
SELECT job_id, application_name AS title, coalesce(j.hypertable_schema, proc_schema) AS schema,
       coalesce(j.hypertable_name, proc_name) AS name, config, schedule_interval, job_status, last_run_status,
       last_run_started_at, s.next_start, date_part('epoch', last_run_duration) * 1000 AS ms, total_runs, total_failures,
       CASE WHEN last_run_status = 'Failed' THEN (SELECT err_message FROM timescaledb_information.job_errors e
                                                  WHERE e.job_id = j.job_id ORDER BY start_time DESC LIMIT 1) END AS error
FROM timescaledb_information.jobs j JOIN timescaledb_information.job_stats s USING (job_id)
ORDER BY last_run_status IS DISTINCT FROM 'Failed', job_id`;

const jobFields: Field<Job>[] = [
  {
    title: "Job",
    class: "prose",
    sortKey: tableLabel,
    cell: (job) => (
      <div title={job.config ?? undefined}>
        {tableLabel(job)} <div class="muted">{job.title}</div>
        {job.error && <div class="bad">{job.error}</div>}
      </div>
    ),
  },
  { title: "State", cell: (job) => <JobState job={job} /> },
  { title: "Every", cell: (job) => formatInterval(job.schedule_interval) },
  timeField("Last start", (job) => job.last_run_started_at),
  timeField("Next start", (job) => job.next_start),
  numberField("Duration", (job) => job.ms, formatDuration),
  numberField("Runs", (job) => job.total_runs),
  numberField("Failures", (job) => job.total_failures),
];

export function Jobs() {
  const jobs = useRows<Job>(jobsSql, { refreshMs: 5000 });
  return (
    <Card title="Scheduled jobs" note="In this database, failing jobs first. Times are in UTC.">
      <RowList
        from={jobs}
        fields={jobFields}
        rowKey={(job) => job.job_id}
        pageSize={10}
        empty="None. A retention, a policy or add_job creates one."
      />
    </Card>
  );
}

interface FailedRun extends TableName {
  title: string;
  start_time: string;
  sqlerrcode: string;
  err_message: string;
}

const failuresSql = `
SELECT application_name AS title, coalesce(j.hypertable_schema, j.proc_schema) AS schema,
       coalesce(j.hypertable_name, j.proc_name) AS name, start_time, sqlerrcode, err_message
FROM timescaledb_information.job_errors JOIN timescaledb_information.jobs j USING (job_id)
ORDER BY start_time DESC LIMIT 100`;

const failureFields: Field<FailedRun>[] = [
  {
    title: "Job",
    class: "prose",
    sortKey: tableLabel,
    cell: (run) => (
      <div>
        {tableLabel(run)} <div class="muted">{run.title}</div>
      </div>
    ),
  },
  timeField("Started", (run) => run.start_time),
  textField("SQLSTATE", (run) => run.sqlerrcode),
  { title: "Error", class: "prose", cell: (run) => run.err_message },
];

export function FailedRuns() {
  const runs = useRows<FailedRun>(failuresSql, { refreshMs: 5000 });
  return (
    <Card title="Failed runs" note="The latest failures of the jobs that your role owns.">
      <RowList
        from={runs}
        fields={failureFields}
        rowKey={(run) => `${run.title}/${run.start_time}`}
        pageSize={5}
        empty="None."
      />
    </Card>
  );
}
