import { DataTable, type Field, numberField } from "../../components/DataTable";
import { Loaded } from "../../components/states";
import { Card, Stats } from "../../components/widgets";
import { tableHref } from "../../hooks/useRoute";
import { useRows } from "../../hooks/useRows";
import { formatBytes, formatCount, sum } from "../../lib/format";
import { tableLabel } from "../../lib/sql";
import { addUpPartitions, type TableRow, tablesSql } from "./tableRows";

const treeSql = `${tablesSql} WHERE c.oid IN (SELECT relid::oid FROM pg_partition_tree($1::oid::regclass)) ORDER BY 1, 2`;

const fields: Field<TableRow>[] = [
  { title: "Partition", sortKey: tableLabel, cell: (t) => <a href={tableHref(t)}>{tableLabel(t)}</a> },
  { title: "Bounds", class: "prose", cell: (t) => <code>{t.bounds}</code> },
  numberField("Rows", (t) => t.rows),
  numberField("Size", (t) => t.bytes, formatBytes),
];

/** Shows the totals and the partitions of a partitioned table, which has no shards of its own. */
export function Partitions({ oid }: { oid: string }) {
  const tree = useRows<TableRow>(treeSql, { params: [oid], refreshMs: 5000 });
  return (
    <Loaded from={tree}>
      {(rows) => {
        const partitions = addUpPartitions(rows).filter((table) => table.parent === oid);
        return (
          <>
            <Stats
              items={[
                ["Rows", formatCount(sum(rows, (t) => t.rows))],
                ["Size", formatBytes(sum(rows, (t) => t.bytes))],
                ["Shards", formatCount(sum(rows, (t) => t.shards))],
                ["Partitions", formatCount(partitions.length)],
              ]}
            />
            <Card title="Partitions">
              <DataTable rows={partitions} fields={fields} rowKey={(t) => t.oid} pageSize={12} />
            </Card>
          </>
        );
      }}
    </Loaded>
  );
}
