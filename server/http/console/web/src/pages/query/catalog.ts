import { useMemo } from "preact/hooks";
import { type Rows, useRows } from "../../hooks/useRows";
import type { TableName } from "../../lib/sql";

export interface Relation extends TableName {
  estimatedRows: number;
  isView?: boolean;
  columns: { name: string; type: string }[];
}

interface ColumnRow {
  schema: string;
  relation: string;
  name: string;
  type: string;
  reltuples: string;
  relkind: string;
}

const columnsSql = `
SELECT n.nspname AS schema, c.relname AS relation, a.attname AS name, t.typname AS type, c.reltuples, c.relkind
FROM pg_catalog.pg_class c
JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid
JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
WHERE c.relkind IN ('r', 'p', 'v', 'm') AND c.relpersistence <> 't' AND a.attnum > 0 AND NOT a.attisdropped
  AND has_schema_privilege(n.oid, 'USAGE') AND has_any_column_privilege(c.oid, 'SELECT')
ORDER BY n.nspname, c.relname, a.attnum`;

export function isSystemSchema(schema: string): boolean {
  return /^(pg_|_?timescaledb_|information_schema$|fasti$)/.test(schema);
}

function groupColumns(rows: ColumnRow[]): Relation[] {
  const relations: Relation[] = [];
  for (const { schema, relation, name, type, reltuples, relkind } of rows) {
    const last = relations.at(-1);
    if (last?.schema === schema && last.name === relation) last.columns.push({ name, type });
    else
      relations.push({
        schema,
        name: relation,
        estimatedRows: Number(reltuples),
        isView: relkind === "v",
        columns: [{ name, type }],
      });
  }
  return relations;
}

/** Loads the readable tables and views with their columns, for the sidebar and for completion. */
export function useCatalog(): Rows<Relation> {
  const { rows, error, reload } = useRows<ColumnRow>(columnsSql, { refreshMs: 60_000 });
  return { rows: useMemo(() => rows && groupColumns(rows), [rows]), error, reload };
}
