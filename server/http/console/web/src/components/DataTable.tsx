import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { formatCount } from "../lib/format";
import { nextOrder, type SortKey, type SortOrder, sortBy } from "../lib/sort";
import { formatTimestamp, parseTime } from "../lib/time";

export interface Field<Row> {
  title: string;
  cell: (row: Row) => ComponentChildren;
  /** Makes the column sortable. */
  sortKey?: (row: Row) => SortKey;
  class?: string;
}

/** Describes a right-aligned, sortable column of numbers. */
export function numberField<Row>(
  title: string,
  value: (row: Row) => string | null,
  format: (value: string, row: Row) => ComponentChildren = formatCount,
): Field<Row> {
  return {
    title,
    class: "number",
    sortKey: (row) => (value(row) === null ? null : Number(value(row))),
    cell: (row) => {
      const text = value(row);
      return text === null ? "–" : format(text, row);
    },
  };
}

export function textField<Row>(title: string, value: (row: Row) => string | null): Field<Row> {
  return { title, sortKey: value, cell: (row) => value(row) || "–" };
}

export function timeField<Row>(title: string, value: (row: Row) => string | null): Field<Row> {
  return { title, sortKey: (row) => parseTime(value(row)), cell: (row) => formatTimestamp(value(row)) };
}

export function ariaSort(order: SortOrder | null, column: number) {
  if (order?.column !== column) return undefined;
  return order.descending ? "descending" : "ascending";
}

interface Props<Row> {
  rows: Row[];
  fields: Field<Row>[];
  /** Identifies a row across refreshes, so that a button stays with its row. */
  rowKey: (row: Row) => string;
  pageSize?: number;
}

/** A sortable table for the console's own lists. It starts with one page of rows. */
export function DataTable<Row>({ rows, fields, rowKey, pageSize = 50 }: Props<Row>) {
  const [order, setOrder] = useState<SortOrder | null>(null);
  const [limit, setLimit] = useState(pageSize);
  const sortKey = order && fields[order.column]?.sortKey;
  const sorted = sortKey ? sortBy(rows, sortKey, order.descending) : rows;
  return (
    <div class="data-table">
      <table>
        <thead>
          <tr>
            {fields.map((field, i) => (
              <th key={field.title} class={field.class} aria-sort={ariaSort(order, i)}>
                {field.sortKey ? (
                  <button type="button" onClick={() => setOrder(nextOrder(order, i))}>
                    {field.title}
                  </button>
                ) : (
                  field.title
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {sorted.slice(0, limit).map((row) => (
            <tr key={rowKey(row)}>
              {fields.map((field) => (
                <td key={field.title} class={field.class}>
                  {field.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > limit && (
        <button type="button" class="more" onClick={() => setLimit(limit + 100)}>
          Show more ({formatCount(rows.length - limit)} left)
        </button>
      )}
    </div>
  );
}
