import type { TableName } from "../../lib/sql";

/** A row of fasti.tables. */
export interface TableRow extends TableName {
  rows: string;
  bytes: string;
  shards: string;
  time_column: string | null;
  slice: string | null;
  partitions: string;
  partition_by: string | null;
  order_by: string | null;
  primary_key: string | null;
  retention: string | null;
  due_column: string | null;
  due_by: string | null;
  due_unit: string | null;
  ttl_column: string | null;
}

export const tablesSql = `
SELECT table_schema AS schema, table_name AS name, rows, bytes, shards, time_column, slice, partitions, partition_by,
       order_by, primary_key, retention, due_column, due_by, due_unit, ttl_column
FROM fasti.tables`;

/** Spells out the clock part of an interval: "00:15:00" becomes "15 min". */
export function formatInterval(interval: string): string {
  return interval.replace(/(\d+):(\d\d):(\d\d(?:\.\d+)?)$/, (_, ...parts: string[]) =>
    ["h", "min", "s"].flatMap((unit, i) => (Number(parts[i]) > 0 ? `${Number(parts[i])} ${unit}` : [])).join(" "),
  );
}
