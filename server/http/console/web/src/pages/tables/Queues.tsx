import { DataTable, type Field, numberField } from "../../components/DataTable";
import { Card } from "../../components/widgets";
import { tableHref } from "../../hooks/useRoute";
import { useRows } from "../../hooks/useRows";
import { formatCount } from "../../lib/format";
import { quoteTable, type TableName, tableLabel } from "../../lib/sql";
import { formatTimestamp } from "../../lib/time";

/** A row of fasti.queues. */
interface QueueRow extends TableName {
  due_by: string | null;
  length: string | null;
  is_exact: string;
  oldest_due: string | null;
}

const queuesSql =
  "SELECT table_schema AS schema, table_name AS name, due_by, length, is_exact, oldest_due FROM fasti.queues";

const backlogFields: Field<QueueRow>[] = [
  {
    ...numberField<QueueRow>("Length", (q) => q.length),
    cell: (q) => (q.length === null ? "–" : `${q.is_exact === "t" ? "" : "≥ "}${formatCount(q.length)}`),
  },
  { title: "Oldest due time (UTC)", cell: (q) => formatTimestamp(q.oldest_due) },
];

/** Lists the tables that have a due_column, if there are any. */
export function Queues() {
  const { rows } = useRows<QueueRow>(`${queuesSql} WHERE is_total ORDER BY oldest_due, 1, 2`, { refreshMs: 10_000 });
  if (!rows?.length) return null;
  const name: Field<QueueRow> = { title: "Queue", cell: (q) => <a href={tableHref(q)}>{tableLabel(q)}</a> };
  return (
    <Card title="Queues">
      <DataTable rows={rows} fields={[name, ...backlogFields]} rowKey={quoteTable} />
    </Card>
  );
}

/** Lists the due_by values of a table that have waited longest. */
export function QueueParts({ table, column }: { table: TableName; column: string }) {
  const { rows } = useRows<QueueRow>(
    `${queuesSql} WHERE NOT is_total AND table_schema = $1 AND table_name = $2 ORDER BY oldest_due, due_by LIMIT 50`,
    { params: [table.schema, table.name], refreshMs: 10_000 },
  );
  if (!rows?.length) return null;
  const value: Field<QueueRow> = { title: "Value", cell: (q) => q.due_by ?? "NULL" };
  return (
    <Card title="Backlog" note={`By ${column}, the 50 oldest`}>
      <DataTable rows={rows} fields={[value, ...backlogFields]} rowKey={(q) => JSON.stringify(q.due_by)} />
    </Card>
  );
}
