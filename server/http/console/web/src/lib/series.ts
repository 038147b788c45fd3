// Turns the rows of a result into the lines of a time-series chart.
import type { Column, Result } from "../api/types";
import { findGaps, guessWidths, type Point } from "./gaps";
import { isIntegerType, isNumericType, isTimeType } from "./sql";
import { parseTime } from "./time";

export const maxSeries = 20;

/** The positions of the columns that give a chart its time, its values and the labels of its lines. */
export interface ChartColumns {
  time: number;
  values: number[];
  labels: number[];
}

export interface Series {
  /** The position of the value column. */
  column: number;
  /** The values of the label columns, or "" if there are no label columns. */
  label: string;
  /** One point for each time. A NULL value and a missing bucket interrupt the line. */
  points: Point[];
}

export interface ChartData {
  times: number[];
  series: Series[];
  /** The number of distinct labels, of which the first maxSeries are drawn. */
  labelCount: number;
  /** The number of rows that a later row with the same time and label has replaced. */
  duplicates: number;
}

export function columnsWhere(columns: Column[], test: (type: string) => boolean): number[] {
  return columns.flatMap((column, i) => (test(column.type) ? [i] : []));
}

/** Chooses the first time column, all numbers as values and the rest as labels. Returns null if nothing can be drawn. */
export function defaultChartColumns(columns: Column[]): ChartColumns | null {
  const [time] = columnsWhere(columns, isTimeType);
  const values = columnsWhere(columns, isNumericType);
  const labels = columnsWhere(columns, (type) => !isTimeType(type) && !isNumericType(type));
  return time === undefined || values.length === 0 ? null : { time, values, labels };
}

/** Turns the integers that tell the rows of one time apart, such as a device's number, from values into labels. */
export function withIntegerLabels({ columns, rows }: Result, initial: ChartColumns): ChartColumns {
  const distinct = (key: number[]) => new Set(rows.map((row) => JSON.stringify(key.map((i) => row[i])))).size;
  let chosen = initial;
  for (const column of columnsWhere(columns, isIntegerType)) {
    const key = [chosen.time, ...chosen.labels];
    const separates = distinct([...key, column]) > distinct(key) || /(^|_)id$/i.test(columns[column]?.name ?? "");
    // A column with a new value in every row is a measurement, or at least no use as a label.
    if (chosen.values.length > 1 && separates && distinct([column]) < rows.length) {
      const labels = [...chosen.labels, column].sort((a, b) => a - b);
      chosen = { ...chosen, values: chosen.values.filter((other) => other !== column), labels };
    }
  }
  return chosen;
}

export function buildSeries(rows: Result["rows"], columns: ChartColumns, isoTimes?: Result["times"]): ChartData {
  const groups = new Map<string, { label: string; rowAt: Map<number, Result["rows"][number]> }>();
  let duplicates = 0;
  for (const row of rows) {
    const time = parseTime(isoTimes?.[row[columns.time] ?? ""] ?? row[columns.time]);
    if (time === null) continue;
    const labels = columns.labels.map((i) => row[i]);
    const key = JSON.stringify(labels);
    const group = groups.get(key) ?? { label: labels.map((l) => (l ?? "NULL") || '""').join(" · "), rowAt: new Map() };
    groups.set(key, group);
    if (group.rowAt.has(time)) duplicates++;
    group.rowAt.set(time, row);
  }

  const drawn = [...groups.values()].slice(0, maxSeries);
  const ownTimes = drawn.map((group) => [...group.rowAt.keys()].sort((a, b) => a - b));
  const gaps = guessWidths(ownTimes).map((width, i) => findGaps(ownTimes[i] ?? [], width));
  // A gap needs a time for its null. It gets a new one only if no other line has a row there.
  const rowTimes = [...new Set(ownTimes.flat())].sort((a, b) => a - b);
  const times = rowTimes.flatMap((time, k) => {
    const next = rowTimes[k + 1] ?? Infinity;
    const missing = gaps.find((own, i) => own.has(time) && drawn[i]?.rowAt.has(next))?.get(time);
    return missing === undefined ? [time] : [time, missing];
  });
  const series = columns.values.flatMap((column) =>
    drawn.map(({ label, rowAt }, i) => {
      let inGap = false;
      const points = times.map((time) => {
        const row = rowAt.get(time);
        if (!row) return inGap ? null : undefined;
        inGap = gaps[i]?.has(time) ?? false;
        return toPoint(row[column]);
      });
      return { column, label, points };
    }),
  );
  return { times, series, labelCount: groups.size, duplicates };
}

function toPoint(value: string | null | undefined): Point {
  if (value === null || value === undefined) return value;
  return Number.isFinite(Number(value)) ? Number(value) : null;
}
