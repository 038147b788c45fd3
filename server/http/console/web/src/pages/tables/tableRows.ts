import type { TableName } from "../../lib/sql";

/** A row of fasti.tables, with columns of pg_class. */
export interface TableRow extends TableName {
  oid: string;
  relkind: string;
  may_read: string;
  /** The OID of the table that this one is a partition of. */
  parent: string | null;
  bounds: string | null;
  rows: string;
  bytes: string;
  raw_bytes: string;
  max_size: string | null;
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
       order_by, primary_key, retention, due_column, due_by, due_unit, ttl_column, raw_bytes, max_size,
       table_id::oid AS oid, relkind, inhparent AS parent, pg_get_expr(relpartbound, c.oid) AS bounds,
       has_any_column_privilege(c.oid, 'SELECT') AS may_read
FROM fasti.tables LEFT JOIN pg_class c ON c.oid = table_id::oid LEFT JOIN pg_inherits ON inhrelid = c.oid`;

/** Keeps the tables that the role may read or monitor, with the partitions that count towards their totals. */
export const readableTablesSql = `${tablesSql}
WHERE has_schema_privilege(relnamespace, 'USAGE') AND has_any_column_privilege(c.oid, 'SELECT')
   OR relispartition AND has_any_column_privilege(pg_partition_root(c.oid)::oid, 'SELECT')
   OR pg_has_role('pg_read_all_stats', 'USAGE') AND c.oid IS NOT NULL`;

/** Gives each partitioned table the rows, bytes and shards of its partitions at all levels. */
export function addUpPartitions(tables: TableRow[]): TableRow[] {
  const totals = new Map<string | null, TableRow>(tables.map((table) => [table.oid, { ...table }]));
  for (const table of tables) {
    for (let above = totals.get(table.parent); above; above = totals.get(above.parent)) {
      for (const key of ["rows", "bytes", "shards"] as const)
        above[key] = String(Number(above[key]) + Number(table[key]));
    }
  }
  return [...totals.values()];
}
