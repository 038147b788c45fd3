import { useState } from "preact/hooks";
import { DataTable, type Field, numberField } from "../../components/DataTable";
import { Empty, Loaded } from "../../components/states";
import { Badge, Card, Meter, matchesSearch, Search, Stats } from "../../components/widgets";
import { tableHref } from "../../hooks/useRoute";
import { useRows } from "../../hooks/useRows";
import { formatBytes, formatCount, formatInterval, largest, sum } from "../../lib/format";
import { quoteTable, tableLabel } from "../../lib/sql";
import { openInEditor } from "../query/editorRequests";
import { Queues } from "./Queues";
import { addUpPartitions, readableTablesSql, type TableRow } from "./tableRows";

const exampleTable = "CREATE TABLE cpu (ts timestamptz NOT NULL, host text, usage float8);";

function TableKind({ table }: { table: TableRow }) {
  if (table.relkind === "p") return <Badge tone="info">partitioned</Badge>;
  if (table.relkind === "m") return <Badge>materialized view</Badge>;
  return (
    <span class="badges">
      {table.time_column ? <Badge tone="info">time series</Badge> : <Badge>regular</Badge>}
      {table.parent && <Badge>partition</Badge>}
      {table.due_column && <Badge tone="good">queue</Badge>}
    </span>
  );
}

function fields(maxBytes: number): Field<TableRow>[] {
  return [
    { title: "Table", sortKey: tableLabel, cell: (t) => <a href={tableHref(t)}>{tableLabel(t)}</a> },
    { title: "Kind", class: "wide-only", cell: (t) => <TableKind table={t} /> },
    { title: "Slice", class: "wide-only", cell: (t) => formatInterval(t.slice ?? "–") },
    { title: "Retention", class: "wide-only", cell: (t) => formatInterval(t.retention ?? "–") },
    { ...numberField("Shards", (t) => t.shards), class: "number wide-only" },
    numberField("Rows", (t) => t.rows),
    numberField(
      "Size",
      (t) => t.bytes,
      (bytes) => <Meter share={Number(bytes) / maxBytes}>{formatBytes(bytes)}</Meter>,
    ),
  ];
}

export function TablesPage() {
  const tables = useRows<TableRow>(`${readableTablesSql} ORDER BY 1, 2`, { refreshMs: 5000 });
  return (
    <div class="page">
      <h1>Tables</h1>
      <Loaded from={tables}>{(rows) => (rows.length > 0 ? <TableList tables={rows} /> : <NoTables />)}</Loaded>
    </div>
  );
}

function NoTables() {
  return (
    <div class="card">
      <Empty icon="tables" title="No tables yet">
        <p>Create one in the editor, or load a file with fasti import.</p>
        <button type="button" onClick={() => openInEditor(exampleTable)}>
          Open an example in the editor
        </button>
      </Empty>
    </div>
  );
}

function TableList({ tables }: { tables: TableRow[] }) {
  const [search, setSearch] = useState("");
  const totals = addUpPartitions(tables).sort((a, b) => Number(b.bytes) - Number(a.bytes));
  const listed = new Set<string | null>(tables.map((table) => table.oid));
  // Partitions would crowd out the other tables, so only a search lists them.
  const found = totals.filter((table) =>
    search ? matchesSearch(tableLabel(table), search) : !listed.has(table.parent),
  );
  return (
    <>
      <Stats
        items={[
          ["Tables", formatCount(tables.length)],
          ["Rows", formatCount(sum(tables, (t) => t.rows))],
          ["Size", formatBytes(sum(tables, (t) => t.bytes))],
          ["Shards", formatCount(sum(tables, (t) => t.shards))],
        ]}
      />
      <Card
        title="All tables"
        note="Sizes count one copy of the data."
        actions={<Search label="Find a table" value={search} onChange={setSearch} />}
      >
        {found.length > 0 ? (
          <DataTable rows={found} fields={fields(largest(totals, (t) => t.bytes))} rowKey={quoteTable} />
        ) : (
          <Empty icon="tables" title="No table matches" />
        )}
      </Card>
      {tables.some((table) => table.due_column) && <Queues />}
    </>
  );
}
