import { DataTable, type Field } from "../../components/DataTable";
import { Icon } from "../../components/Icon";
import { Empty, Loaded } from "../../components/states";
import { Card, Stats } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { formatBytes, formatCount, formatInterval } from "../../lib/format";
import { previewSql, type TableName, tableLabel } from "../../lib/sql";
import { openInEditor } from "../query/editorRequests";
import { Definition } from "./Definition";
import { DueHistogram } from "./DueHistogram";
import { Indexes } from "./Indexes";
import { Partitions } from "./Partitions";
import { QueueParts } from "./Queues";
import { Shards } from "./Shards";
import { type TableRow, tablesSql } from "./tableRows";

interface ColumnRow {
  name: string;
  type: string;
  not_null: string;
}

const columnsSql = `
SELECT attname AS name, pg_catalog.format_type(atttypid, atttypmod) AS type, attnotnull AS not_null
FROM pg_catalog.pg_attribute
WHERE attrelid = $1::oid AND attnum > 0 AND NOT attisdropped
ORDER BY attnum`;

const columnFields: Field<ColumnRow>[] = [
  { title: "Name", cell: (column) => <code>{column.name}</code> },
  { title: "Type", cell: (column) => column.type },
  { title: "Nullable", cell: (column) => (column.not_null === "t" ? "no" : "yes") },
];

const optionNames = [
  "time_column",
  "slice",
  "primary_key",
  "order_by",
  "partitions",
  "partition_by",
  "retention",
  "due_column",
  "due_by",
  "due_unit",
  "ttl_column",
] as const;

export function TablePage({ table }: { table: TableName }) {
  const details = useRows<TableRow>(`${tablesSql} WHERE table_schema = $1 AND table_name = $2`, {
    params: [table.schema, table.name],
    refreshMs: 5000,
  });
  return (
    <div class="page">
      <div class="page-title">
        <h1>
          <a href="#/tables">Tables</a> <Icon name="chevron" /> {tableLabel(table)}
        </h1>
        {details.rows?.[0]?.may_read === "t" && (
          <button type="button" onClick={() => openInEditor(previewSql(table), { run: true })}>
            <Icon name="run" /> Show rows
          </button>
        )}
      </div>
      <Loaded from={details}>
        {([row]) =>
          row ? (
            <TableDetails table={row} />
          ) : (
            <Empty icon="tables" title="This table does not exist">
              It may have been dropped or renamed.
            </Empty>
          )
        }
      </Loaded>
    </div>
  );
}

function TableDetails({ table }: { table: TableRow }) {
  const columns = useRows<ColumnRow>(columnsSql, { params: [table.oid], refreshMs: 10_000 });
  const options = optionNames.flatMap((name) => {
    const value = table[name];
    if (value === null) return [];
    return { name, value: name === "slice" || name === "retention" ? formatInterval(value) : value };
  });
  return (
    <>
      {table.relkind === "p" ? <Partitions oid={table.oid} /> : <StoredRows table={table} />}
      <div class="side-by-side">
        <Card title="Columns">
          <Loaded from={columns}>
            {(rows) => <DataTable rows={rows} fields={columnFields} rowKey={(c) => c.name} />}
          </Loaded>
        </Card>
        {table.relkind !== "p" && (
          <Card title="Options">
            <DataTable
              rows={options}
              rowKey={(option) => option.name}
              fields={[
                { title: "Option", cell: (option) => <code>{option.name}</code> },
                { title: "Value", cell: (option) => option.value },
              ]}
            />
          </Card>
        )}
      </div>
      <Indexes oid={table.oid} />
      <Definition oid={table.oid} />
    </>
  );
}

function quota({ max_size, raw_bytes }: TableRow): [string, string][] {
  return max_size === null ? [] : [["Quota", `${formatBytes(raw_bytes)} of ${formatBytes(max_size)}`]];
}

function StoredRows({ table }: { table: TableRow }) {
  return (
    <>
      <Stats
        items={[
          ["Rows", formatCount(table.rows)],
          ["Size", formatBytes(table.bytes)],
          ...quota(table),
          ["Shards", formatCount(table.shards)],
          table.slice ? ["Slice", formatInterval(table.slice)] : ["Partitions", table.partitions],
        ]}
      />
      {table.due_column !== null && table.may_read === "t" && (
        <DueHistogram table={table} column={table.due_column} unit={table.due_unit} />
      )}
      {table.due_by !== null && <QueueParts table={table} column={table.due_by} />}
      <Shards table={table} />
    </>
  );
}
