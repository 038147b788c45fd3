import { type Field, numberField, textField, timeField } from "../../components/DataTable";
import { RowList } from "../../components/RowList";
import { Card } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { formatBytes } from "../../lib/format";
import { quoteTable, type TableName, tableLabel } from "../../lib/sql";
import { StatementText } from "../statements/StatementText";
import { JobState, type JobStatus } from "./JobState";

interface Aggregate extends TableName, JobStatus {
  source_schema: string;
  source_name: string;
  view_definition: string;
  last_successful_finish: string | null;
  rows: string | null;
  bytes: string | null;
}

const aggregatesSql = `
SELECT view_schema AS schema, view_name AS name, a.hypertable_schema AS source_schema, a.hypertable_name AS source_name,
       view_definition, job_status, last_run_status, last_successful_finish,
       CASE WHEN has_table_privilege(c.oid, 'SELECT') THEN approximate_row_count(c.oid::regclass) END AS rows,
       CASE WHEN has_table_privilege(c.oid, 'SELECT') THEN hypertable_size(c.oid::regclass) END AS bytes
FROM timescaledb_information.continuous_aggregates a
JOIN pg_namespace n ON n.nspname = view_schema
JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = view_name
JOIN timescaledb_information.jobs j
  ON j.hypertable_schema = view_schema AND j.hypertable_name = view_name AND proc_name = 'refresh_rollup'
JOIN timescaledb_information.job_stats USING (job_id)
ORDER BY 1, 2`;

const fields: Field<Aggregate>[] = [
  textField<Aggregate>("View", tableLabel),
  textField("Source", (a) => tableLabel({ schema: a.source_schema, name: a.source_name })),
  { title: "Query", class: "prose", cell: (a) => <StatementText sql={a.view_definition} /> },
  { title: "Refresh", cell: (a) => <JobState job={a} /> },
  timeField("Last refresh", (a) => a.last_successful_finish),
  numberField("Stored rows", (a) => a.rows),
  numberField("Size", (a) => a.bytes, formatBytes),
];

export function Aggregates() {
  const aggregates = useRows<Aggregate>(aggregatesSql, { refreshMs: 10_000 });
  return (
    <Card title="Continuous aggregates" note="Reads are always current. A refresh only makes them faster.">
      <RowList from={aggregates} fields={fields} rowKey={quoteTable} pageSize={10} empty="None in this database." />
    </Card>
  );
}
