// The statements behind the histogram of due times.
import { quoteName, quoteTable, type TableName } from "../../lib/sql";

export interface DueColumn {
  table: TableName;
  column: string;
  /** The unit of an integer column, or null for a timestamp. */
  unit: string | null;
}

/** How far the histogram looks ahead, and the width of its buckets, in seconds. */
export const windows = {
  "1 min": { length: 60, bucket: 1 },
  "15 min": { length: 900, bucket: 15 },
  "1 hour": { length: 3600, bucket: 60 },
  "1 day": { length: 86_400, bucket: 1800 },
  "30 days": { length: 30 * 86_400, bucket: 43_200 },
};
export type WindowName = keyof typeof windows;
export const windowNames = Object.keys(windows) as WindowName[];

const unitsPerSecond: Record<string, number> = { s: 1, ms: 1e3, us: 1e6, ns: 1e9 };

/** Returns a subquery whose column "wait" is the number of seconds until a row falls due. */
function waits({ table, column, unit }: DueColumn): string {
  const name = quoteName(column);
  const seconds = unit === null ? `date_part('epoch', ${name})` : `${name}::float8 / ${unitsPerSecond[unit] ?? 1}`;
  // TABLESAMPLE fails on a view. The owner could otherwise replace the table with one while the page is
  // open, and so have their functions run with the visitor's privileges.
  const source = `${quoteTable(table)} TABLESAMPLE SYSTEM (100)`;
  return `(SELECT ${seconds} - date_part('epoch', now()) AS wait FROM ${source} WHERE ${name} IS NOT NULL) AS waits`;
}

/** Counts the waiting rows, in all and within each window. */
export function windowCountsSql(due: DueColumn): string {
  const counts = windowNames.map(
    (name) => `count(*) FILTER (WHERE wait <= ${windows[name].length}) AS ${quoteName(name)}`,
  );
  return `SELECT count(*) AS waiting, ${counts.join(", ")} FROM ${waits(due)} WHERE wait > 0`;
}

export type WindowCounts = Record<WindowName | "waiting", string>;

/** Returns the shortest window that holds nine in ten of the waiting rows, so that outliers do not decide. */
export function bestWindow(counts: WindowCounts): WindowName {
  return windowNames.find((name) => Number(counts[name]) >= 0.9 * Number(counts.waiting)) ?? "30 days";
}

export interface Bucket {
  /** Is -1 for the rows that are due already, and the number of buckets for those beyond the window. */
  bucket: string;
  rows: string;
  min_wait: string;
  now: string;
}

export function bucketsSql(due: DueColumn, window: WindowName): string {
  const { length, bucket } = windows[window];
  return `
SELECT CASE WHEN wait <= 0 THEN -1 ELSE floor(least(wait, ${length}) / ${bucket}) END AS bucket,
       count(*) AS rows, min(wait) AS min_wait, date_part('epoch', now()) AS now
FROM ${waits(due)} GROUP BY 1 ORDER BY 1`;
}
