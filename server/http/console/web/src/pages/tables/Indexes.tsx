import { type Field, numberField, textField } from "../../components/DataTable";
import { RowList } from "../../components/RowList";
import { Badge, Card } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { formatBytes } from "../../lib/format";

interface Index {
  name: string;
  kind: string;
  valid: string;
  definition: string;
}

const indexesSql = `
SELECT relname AS name, CASE WHEN indisprimary THEN 'primary key' WHEN indisunique THEN 'unique' ELSE amname::text END AS kind,
       indisvalid AS valid, pg_get_indexdef(indexrelid) AS definition
FROM pg_index JOIN pg_class c ON c.oid = indexrelid LEFT JOIN pg_am a ON a.oid = relam
WHERE indrelid = $1::oid ORDER BY NOT indisprimary, 1`;

// The sizes have their own query, because it fails while a group has no leader.
const sizesSql = `
SELECT relname AS name, pg_relation_size(indexrelid) AS bytes
FROM pg_index JOIN pg_class c ON c.oid = indexrelid WHERE indrelid = $1::oid AND relkind = 'i'`;

const fields = (bytes: Map<string, string | null>): Field<Index>[] => [
  textField("Name", (index) => index.name),
  {
    title: "Kind",
    cell: (index) => (
      <span class="badges">
        <Badge>{index.kind}</Badge>
        {index.valid !== "t" && <Badge tone="warn">not valid</Badge>}
      </span>
    ),
  },
  numberField("Size", (index) => bytes.get(index.name) ?? null, formatBytes),
  { title: "Definition", class: "prose", cell: (index) => <code>{index.definition}</code> },
];

export function Indexes({ oid }: { oid: string }) {
  const indexes = useRows<Index>(indexesSql, { params: [oid], refreshMs: 10_000 });
  const sizes = useRows<{ name: string; bytes: string | null }>(sizesSql, { params: [oid], refreshMs: 30_000 });
  const bytes = new Map(sizes.rows?.map((row) => [row.name, row.bytes]));
  return (
    <Card title="Indexes">
      <RowList from={indexes} fields={fields(bytes)} rowKey={(index) => index.name} empty="None." />
    </Card>
  );
}
