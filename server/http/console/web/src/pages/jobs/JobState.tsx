import { Badge } from "../../components/widgets";

/** Columns of timescaledb_information.job_stats. */
export interface JobStatus {
  job_status: string | null;
  last_run_status: string | null;
}

export function JobState({ job }: { job: JobStatus }) {
  if (job.job_status === "Running") return <Badge tone="info">running</Badge>;
  if (job.job_status === "Paused") return <Badge tone="warn">paused</Badge>;
  if (job.last_run_status === "Failed") return <Badge tone="bad">failing</Badge>;
  return <Badge tone="good">scheduled</Badge>;
}
